# SPDX-License-Identifier: GPL-2.0-or-later
"""The one record of a problem that the status, a check, a rehearsal or an alert reports.

Programs, and our own code too, recognise a problem by its code and its subjects, so its text is free to change.
docs/reference/problems.md lists the codes. A code never changes.
"""

from __future__ import annotations

import hashlib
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

P = TypeVar("P", bound="Problem")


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
    """Made of the code and the subjects. It is the same on every node, for as long as the problem lasts."""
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


def problem(severity: Severity, code: str, subjects: Iterable[str], text: str, remedy: str = "") -> Problem:
    """Return a problem with its id, which is one word for the shell, such as "resource-failed:web,n1"."""
    assert code and not isinstance(subjects, str)
    names = tuple(dict.fromkeys(filter(None, subjects)))
    return Problem(severity, text, remedy, code, names, _id(code, names))


def error(code: str, subjects: Iterable[str], text: str, remedy: str = "") -> Problem:
    """Return a problem that stops or endangers a service."""
    return problem("error", code, subjects, text, remedy)


def warning(code: str, subjects: Iterable[str], text: str, remedy: str = "") -> Problem:
    """Return a problem with which the services still run as the operator asked."""
    return problem("warning", code, subjects, text, remedy)


def distinct(problems: Iterable[Problem]) -> list[Problem]:
    """Return the first problem of each id, but never a warning in place of an error."""
    by_id: dict[str, Problem] = {}
    for each in problems:
        if by_id.setdefault(each.id, each).severity == "warning" and each.severity == "error":
            by_id[each.id] = each
    return list(by_id.values())


def numbered(problems: Iterable[P]) -> Iterator[P]:
    """Yield problems whose subjects may not tell them apart, such as the mistakes that a parser finds in one file.

    The second with an id gets the further subject "2", and so on. An exact repetition is dropped.
    """
    seen: Counter[str] = Counter()
    for each in dict.fromkeys(problems):
        seen[each.id] += 1
        names = each.subjects if seen[each.id] == 1 else (*each.subjects, str(seen[each.id]))
        yield replace(each, subjects=names, id=_id(each.code, names))


def _id(code: str, names: Iterable[str]) -> str:
    listed = ",".join(quote(name, safe="/:@", errors="backslashreplace") for name in names)
    if len(listed) > MAX_ID_SUBJECTS:
        listed = hashlib.sha256(listed.encode()).hexdigest()[:16]
    return f"{code}:{listed}" if listed else code
