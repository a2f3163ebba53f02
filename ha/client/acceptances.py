# SPDX-License-Identifier: GPL-2.0-or-later
"""Accept a warning of the status, and reopen it. The changes are proposals: see `ha.client.proposals`.

`read_status` lists the problems with their ids, and the acceptances. All functions raise ClientError.
"""

from __future__ import annotations

import math
import os
import time
from collections.abc import Collection
from difflib import get_close_matches

from ha.cib.language.acceptances import Acceptance, acceptances_in, is_acceptance, pair_name, pair_value
from ha.cib.language.option_sets import cluster_options
from ha.client import changes
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.problems import Problem
from ha.client.proposals import Proposal, Proposer, proposes, readable_configuration
from ha.client.source.durations import DurationError, parse_duration
from ha.client.source.option_pairs import OptionPairs
from ha.client.status.accepted import causes_of, covers
from ha.client.status.reading import read_status
from ha.ipc.accounts import name_of
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

MAX_SUGGESTED = 3
MAX_COMPARED_CHARACTERS = 200
"""No id is longer, and comparing takes quadratic time."""
LIST_THEM = "to see the ids, run: ha problem list"


@proposes
def accept(root: Root, problem_id: str, *, lifetime: str | None = None) -> Proposal:
    """Propose that a warning no longer counts, until `reopen` or for `lifetime` (such as "2d").

    Accepting it again replaces the lifetime, also while the warning is absent. An error is refused (64), and so is an
    unknown id (105).
    """
    lifetime_s = _seconds(lifetime)
    stored = _Stored(root)
    earlier, problems = stored.by_id.get(problem_id), _problems(root)
    if (problem := problems.get(problem_id)) is None and earlier is None:
        raise _unknown(f"the status has no warning with the id {problem_id!r}", problem_id, {*problems, *stored.by_id})
    if problem is not None and problem.severity == "error":
        text = f"cannot accept {problem_id}, because it is an error and not a warning: {problem.text}"
        raise ClientError(Exit.USAGE, text, problem.remedy)
    is_lasting = earlier is not None and earlier.expires_at_s is None and (problem is None or covers(earlier, problem))
    if lifetime_s is not None or not is_lasting:
        subjects = dict.fromkeys((*(earlier.subjects if earlier else ()), *(problem.subjects if problem else ())))
        now_s = time.time()
        expires_at_s = None if lifetime_s is None else math.ceil(now_s + lifetime_s)
        causes = dict.fromkeys((*(earlier.causes if earlier else ()), *(causes_of(problem) if problem else ())))
        accepted = Acceptance(problem_id, tuple(subjects), _user(), int(now_s), expires_at_s, tuple(causes))
        stored.by_id[problem_id] = accepted
    return stored.propose()


@proposes
def reopen(root: Root, problem_id: str) -> Proposal:
    """Propose to end an acceptance. The proposal is empty for a problem that counts already."""
    stored = _Stored(root)
    if stored.by_id.pop(problem_id, None) is None and problem_id not in _problems(root):
        raise _unknown(f"no warning with the id {problem_id!r} is accepted", problem_id, stored.by_id)
    return stored.propose()


class _Stored:
    """The acceptances of the CIB that have not expired. Change `by_id`, and then call `propose`."""

    def __init__(self, root: Root) -> None:
        if changes.is_live() and haresources_mode(root):
            raise ClientError(Exit.UNIMPLEMENTED, "warnings cannot be accepted in haresources mode, which has no CIB")
        self._proposer, now_s = Proposer(root), int(time.time())
        options = cluster_options(readable_configuration(self._proposer.before), now_s)
        self._before = acceptances_in(options.others(), now_s)
        self.by_id = {each.id: each for each in self._before.values()}

    def propose(self) -> Proposal:
        """Plan the change. It also deletes the pairs that have expired or are damaged, unless it is empty."""
        wanted = {pair_name(each.id): each for each in self.by_id.values()}
        if wanted != self._before:
            pairs = OptionPairs(self._proposer.editor.cib)
            for name in {name for name in pairs.names() if is_acceptance(name)} - wanted.keys():
                pairs.unset(name)
            for name, each in wanted.items():
                if each != self._before.get(name):
                    pairs.set(name, pair_value(each))
        return self._proposer.propose()


def _problems(root: Root) -> dict[str, Problem]:
    """Return the problems of the status by their ids, whether they are accepted or not."""
    status = read_status(root)
    return {each.id: each for each in (*status.problems, *status.accepted_warnings)}


def _seconds(lifetime: str | None) -> float | None:
    with ClientError.wrapping(DurationError, Exit.USAGE, f"invalid duration {lifetime!r}: "):
        seconds = None if lifetime is None else parse_duration(lifetime)
    if seconds is not None and seconds < 1:
        raise ClientError(Exit.USAGE, f"invalid duration {lifetime!r}: expected at least one second")
    return seconds


def _user() -> str:
    """Return who makes the change: the client that mgmtd names, the user who has called sudo, or this user."""
    if changes.author() != changes.PROGRAM:
        return changes.author()
    return (os.getuid() == 0 and os.environ.get("SUDO_USER")) or name_of(os.getuid())


def _unknown(text: str, problem_id: str, known: Collection[str]) -> ClientError:
    """Return the error for an unknown id, which offers those with its code, or else the most similar ones."""
    code = problem_id.partition(":")[0]
    alike = [each for each in known if each.partition(":")[0] == code]
    word = problem_id[:MAX_COMPARED_CHARACTERS]
    near = get_close_matches(word, alike or known, MAX_SUGGESTED, cutoff=0 if alike else 0.6)
    return ClientError(Exit.NO_SUCH_OBJECT, text, f"did you mean {' or '.join(near)}?" if near else LIST_THEM)
