# SPDX-License-Identifier: GPL-2.0-or-later
"""How accepted warnings are stored: one nvpair each, among the cluster options.

    <nvpair name="ha-accepted-5f0c1e2d3a4b" value="node-standby:n2 by=root at=1800000000 subjects=n2"/>

So an acceptance is replicated, survives a restart and is in a backup. Pacemaker and earlier releases ignore the pair.
It configures nothing, so an export leaves it out, and neither `ha apply` nor a rollback changes it. The value only
gains fields, and a reader skips those that it does not know.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from urllib.parse import quote, unquote

from msgspec import Struct

PREFIX = "ha-accepted-"
_MAX_TIME_DIGITS = 11


class Acceptance(Struct, frozen=True):
    """One stored acceptance. Times are in seconds since the epoch."""

    id: str
    """The warning's id."""
    subjects: tuple[str, ...]
    """The warning's subjects when it was accepted."""
    user: str
    accepted_at_s: int
    expires_at_s: int | None = None
    causes: tuple[str, ...] = ()
    """Digests of what an agent reported when its warning was accepted. Empty if the acceptance covers any cause."""

    def is_expired(self, now_s: int) -> bool:
        return self.expires_at_s is not None and now_s >= self.expires_at_s


def is_acceptance(name: str | None) -> bool:
    """Return True for the name of a pair that holds an acceptance, and not an option."""
    return name is not None and name.startswith(PREFIX)


def pair_name(problem_id: str) -> str:
    return PREFIX + hashlib.sha256(problem_id.encode()).hexdigest()[:12]


def pair_value(acceptance: Acceptance) -> str:
    until = "" if acceptance.expires_at_s is None else f" until={acceptance.expires_at_s}"
    subjects = ",".join(map(quoted, acceptance.subjects))
    causes = f" causes={','.join(acceptance.causes)}" if acceptance.causes else ""
    made = f"by={quoted(acceptance.user)} at={acceptance.accepted_at_s}{until}"
    return f"{acceptance.id} {made} subjects={subjects}{causes}"


def accepted_id(value: str) -> str:
    """Return the id of the warning that a pair's value is about."""
    return value.partition(" ")[0]


def quoted(name: str) -> str:
    """Return a name without the characters that separate fields and subjects."""
    return quote(name, safe="/:@", errors="backslashreplace")


def acceptances_in(options: Mapping[str, str], now_s: int) -> dict[str, Acceptance]:
    """Return the acceptances that have not expired, by the names of their pairs. A damaged one accepts nothing."""
    found = {name: _parsed(value) for name, value in options.items() if is_acceptance(name)}
    return {name: each for name, each in found.items() if each is not None and not each.is_expired(now_s)}


def _parsed(value: str) -> Acceptance | None:
    problem_id = accepted_id(value)
    fields = {key: text for key, _, text in (word.partition("=") for word in value.split()[1:])}
    at, until = fields.get("at", ""), fields.get("until")
    if not problem_id or not _is_time(at) or not (until is None or _is_time(until)):
        return None
    subjects = tuple(unquote(each) for each in fields.get("subjects", "").split(",") if each)
    user, causes = unquote(fields.get("by", "")), tuple(filter(None, fields.get("causes", "").split(",")))
    return Acceptance(problem_id, subjects, user, int(at), int(until) if until else None, causes)


def _is_time(text: str) -> bool:
    return text.isascii() and text.isdigit() and len(text) <= _MAX_TIME_DIGITS
