# SPDX-License-Identifier: GPL-2.0-or-later
"""The one record of a problem that the status, a check, a rehearsal or an alert reports.

Programs, and our own code too, recognise a problem by its code and its subjects, so its text is free to change.
The same holds for what was not checked. docs/reference/problems.md lists the codes. A code never changes.
"""

from __future__ import annotations

import hashlib
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Literal, TypeAlias, TypeVar
from urllib.parse import quote

from msgspec import Struct
from msgspec.structs import replace

Severity: TypeAlias = Literal["error", "warning"]
Check: TypeAlias = Literal["scheduler", "fencing", "monitors", "workers", "disks", "readiness"]
MAX_ID_SUBJECTS = 100
"""The most characters that the subjects take in an id. A longer list is replaced by its digest."""
_MISTAKES = ("file-invalid", "file-warning", "link-invalid", "worker", "environment")
"""The codes whose subjects name only a place, in which there can be any number of mistakes."""
_LINE_NUMBER = re.compile(r"(?<=:)\d+(?=:)|(?<=line )\d+")

P = TypeVar("P", bound="Problem | Unchecked")


class Problem(Struct, frozen=True, omit_defaults=True):
    """Something that needs the operator's attention. Make one with `error`, `warning` or `problem`."""

    severity: Severity
    text: str
    remedy: str
    code: str
    """The kind of problem, such as "node-offline"."""
    subjects: tuple[str, ...]
    """The nodes, resources, devices or settings that it is about."""
    id: str
    """Made of the code and the fixed subjects. It is the same on every node, for as long as the problem lasts."""
    checked_at_s: int | None = None
    """For the kept result of a slow check: when it was made, in seconds since the epoch."""
    check: Check | None = None
    """The condition of the verdict that it violates, if it was found by checking one."""

    # The attributes that `ha.client.check.examine` offers under earlier names:

    @property
    def weight(self) -> Severity:
        return self.severity

    @property
    def what(self) -> str:
        return self.text

    @property
    def checked_at(self) -> int:
        return self.checked_at_s or 0


class Unchecked(Struct, frozen=True):
    """Something that could not be checked. Make one with `not_checked`. Its fields mean the same as a problem's."""

    text: str
    code: str
    subjects: tuple[str, ...]
    id: str


def problem(
    severity: Severity, code: str, subjects: Iterable[str], text: str, remedy: str = "", *, among: Iterable[str] = ()
) -> Problem:
    """Return a problem with its id, which is one word for the shell, such as "resource-failed:web,n1".

    `among` are further subjects that may change while the problem lasts, such as a list of nodes. The id lacks them.
    """
    return Problem(severity, text, remedy, code, *_subjects_and_id(code, subjects, among))


def not_checked(code: str, subjects: Iterable[str], text: str, *, among: Iterable[str] = ()) -> Unchecked:
    """Return the record of a check that could not be made. `text` says what was not checked, and why."""
    return Unchecked(text, code, *_subjects_and_id(code, subjects, among))


def error(code: str, subjects: Iterable[str], text: str, remedy: str = "", *, among: Iterable[str] = ()) -> Problem:
    """Return a problem that stops or endangers a service."""
    return problem("error", code, subjects, text, remedy, among=among)


def warning(code: str, subjects: Iterable[str], text: str, remedy: str = "", *, among: Iterable[str] = ()) -> Problem:
    """Return a problem with which the services still run as the operator asked."""
    return problem("warning", code, subjects, text, remedy, among=among)


def distinct(problems: Iterable[Problem]) -> list[Problem]:
    """Return the first problem of each id, but never a warning in place of an error."""
    by_id: dict[str, Problem] = {}
    for each in problems:
        if by_id.setdefault(each.id, each).severity == "warning" and each.severity == "error":
            by_id[each.id] = each
    return list(by_id.values())


def told_apart(problems: Iterable[Problem]) -> Iterator[Problem]:
    """Yield lasting problems whose subjects may not tell them apart, such as the mistakes in one file.

    Each of those gets a digest of its sentence as its last subject, so that its id does not pass to another mistake
    when it is corrected. Line numbers do not count, because they shift. An exact repetition is dropped.
    """
    unique = list(dict.fromkeys(problems))
    counts = Counter(each.id for each in unique)
    return numbered(_with_digest(each) if counts[each.id] > 1 or each.code in _MISTAKES else each for each in unique)


def numbered(problems: Iterable[P]) -> Iterator[P]:
    """Yield the problems of one report, such as a rehearsal's reasons, each with an id of its own.

    The second with an id gets the further subject "2", and so on. An exact repetition is dropped.
    """
    seen: Counter[str] = Counter()
    for each in dict.fromkeys(problems):
        seen[each.id] += 1
        yield each if seen[each.id] == 1 else _with_subject(each, str(seen[each.id]))


def _subjects_and_id(code: str, subjects: Iterable[str], among: Iterable[str]) -> tuple[tuple[str, ...], str]:
    assert code and not isinstance(subjects, str) and not isinstance(among, str)
    names = tuple(dict.fromkeys(filter(None, subjects)))
    return (*names, *sorted(set(among))), _id(code, names)


def _with_digest(found: Problem) -> Problem:
    sentence = _LINE_NUMBER.sub("", found.text).encode(errors="backslashreplace")
    digest = hashlib.sha256(sentence).hexdigest()[:6]
    return found if digest in found.subjects else _with_subject(found, digest)


def _with_subject(found: P, name: str) -> P:
    subjects = (*found.subjects, name)
    return replace(found, subjects=subjects, id=_id(found.code, subjects))


def _id(code: str, names: Iterable[str]) -> str:
    """Return a word that needs no quoting in a shell or in a URL's path, where servers decode "/" and "%" too early."""
    listed = ",".join(quote(name, safe="/:@", errors="backslashreplace") for name in names)
    listed = listed.replace("/", "+").replace("%", "=")
    if len(listed) > MAX_ID_SUBJECTS:
        listed = hashlib.sha256(listed.encode()).hexdigest()[:16]
    return f"{code}:{listed}" if listed else code
