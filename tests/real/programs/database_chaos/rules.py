# SPDX-License-Identifier: GPL-2.0-or-later
"""The decisions of the checks, as pure functions."""

from __future__ import annotations

import enum
import random
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, NamedTuple, TypeVar

T = TypeVar("T")
Status = Mapping[str, Any]
"""The output of `ha status --output-as json`."""

SELF_HEALING_S = 40
"""A remedy for a database that is not healthy waits this long, because the cluster may need none."""
CANNOT_FAIL_OVER = frozenset({"no-failover", "resource-degraded"})
LASTING_WARNINGS = frozenset({"long-silence", "restart-loop"})
"""The injected faults cause these, and they outlast their cause. Until they are accepted, no verdict is "well"."""
ACCEPTED_WARNINGS = LASTING_WARNINGS | {"placed-by-hand"}
"""A pinned move has a warning too."""
CLEANUP = "ha resource cleanup"
OPEN_LAST_PRIMARY = "open the last primary by hand"
"""The manual's steps for PostgreSQL servers that wait for WAL from a primary, while the election waits for them."""
RECOVERY_S = 120
"""Those steps wait this long, because the status has the same words for a server that only needs time."""
COPY = re.compile(r"ha-(postgresql|mariadb) copy")
ELECTION_TIMEOUT_S = 180
"""A healthy set of servers must have a primary after this time, without any remedy."""
RESTART_S = 45
"""A server stays in the healthy set for this long after its last answer, so that a loop of restarts is no excuse."""


def shuffled_forever(items: Sequence[T], chance: random.Random) -> Iterator[T]:
    """Yield all items in a random order, again and again. So a run of few rounds leaves none out."""
    while items:
        yield from chance.sample(items, len(items))


class Write(NamedTuple):
    """An acknowledged write."""

    number: int
    target: str
    """The node or the address to which the client has connected."""
    began: float
    lacked: frozenset[int]
    """The writes that were acknowledged before this one began, and that its server did not have."""


def split_brain(writes: Sequence[Write]) -> str:
    """Describe the first write whose server lacked an earlier acknowledged write, or return "".

    Of two primaries that both acknowledge, one lacks the other's writes. So does a successor that has lost some.
    """
    targets = {each.number: each.target for each in writes}
    for write in writes:
        if write.lacked:
            earlier = min(write.lacked)
            return f"{write.target} acknowledged write {write.number} without write {earlier} of {targets[earlier]}"
    return ""


class Harm(enum.IntEnum):
    """The worst that a round has done to a node. Only the last justifies its fencing."""

    NONE = 0
    DATABASE = 1
    NODE = 2


def harm_by_partition(nodes: Sequence[str], isolated: str) -> list[str]:
    """Return the nodes that a partition may get fenced. Of two nodes, either may lose the race."""
    return list(nodes) if len(nodes) == 2 else [isolated]


class Role(enum.Enum):
    """What a server says of itself."""

    PRIMARY = enum.auto()
    REPLICA = enum.auto()
    CRASHED_REPLICA = enum.auto()
    """It may have discarded acknowledged writes."""


class Vacancy(NamedTuple):
    """A time without a primary, after the end of the faults."""

    answers: Mapping[str, tuple[float, Role]] = {}
    """The time and the content of each server's latest answer."""
    healthy_since: float | None = None
    """Since when the servers have sufficed for a promotion. None if they do not suffice now."""

    def after(self, roles: Mapping[str, Role], node_count: int, at: float) -> Vacancy:
        """Return the state after a sample, which has the roles of the servers that answered.

        A healthy set is all servers, or a majority that has not crashed.
        """
        if Role.PRIMARY in roles.values():
            return Vacancy()
        answers = {node: each for node, each in self.answers.items() if at - each[0] < RESTART_S}
        answers |= {node: (at, role) for node, role in roles.items()}
        sound_count = sum(role is Role.REPLICA for _, role in answers.values())
        if len(answers) < node_count and 2 * sound_count <= node_count:
            return Vacancy(answers)
        return Vacancy(answers, at if self.healthy_since is None else self.healthy_since)

    @property
    def allows_remedies(self) -> bool:
        """A remedy would hide that the cluster leaves a healthy set of servers without a primary."""
        return self.healthy_since is None

    def is_overdue(self, at: float) -> bool:
        return self.healthy_since is not None and at - self.healthy_since > ELECTION_TIMEOUT_S


def has_recovered(status: Status, *, can_fail_over: bool) -> bool:
    """Return True if the status is as good as it can be. A database that cannot fail over keeps its warnings."""
    if can_fail_over:
        return status["verdict"] == "well"
    return is_idle(status) and all(each["code"] in CANNOT_FAIL_OVER for each in status["problems"])


def is_idle(status: Status) -> bool:
    """Return True if no node is missing and no action is running or due."""
    has_all_nodes = all(each["state"] in ("online", "standby") for each in status["nodes"])
    return has_all_nodes and not status["planned"] and not status["actions"]


def has_only_records(status: Status) -> bool:
    """Return True if all problems of an idle cluster concern the past."""
    codes = {each["code"] for each in status["problems"]}
    return is_idle(status) and bool(codes) and codes <= {"operation-failed", *ACCEPTED_WARNINGS}


class Remedy(NamedTuple):
    command: str
    node: str = ""
    """Empty if any node will do."""


def named_remedies(problems: Iterable[Mapping[str, Any]]) -> set[Remedy]:
    """Return those of the manual's remedies that the problems name."""
    found = set()
    for problem in problems:
        words = f"{problem['text']} {problem['remedy']}"
        node = problem["subjects"][-1] if problem["code"] in ("resource-degraded", "operation-failed") else ""
        if problem["code"] in ACCEPTED_WARNINGS:
            found.add(Remedy(f"ha problem accept {problem['id']}"))
        if CLEANUP in words:
            found.add(Remedy(CLEANUP))
        if node and (copy := COPY.search(words)):
            found.add(Remedy(copy[0], node))
        if problem["code"] == "not-promoted" and "the server is still recovering" in words:
            found.add(Remedy(OPEN_LAST_PRIMARY))
    return found


def due_remedies(named_for_s: Mapping[Remedy, float], *, is_healthy: bool) -> list[Remedy]:
    """Return the remedies to apply now, of those that the status has named for these times.

    A copy is never due for a healthy database. It includes a cleanup, which would otherwise hide the need for it.
    """
    if (opening := Remedy(OPEN_LAST_PRIMARY)) in named_for_s:
        return [opening] if named_for_s[opening] >= RECOVERY_S and not is_healthy else []
    if is_healthy:
        return sorted(each for each in named_for_s if not COPY.match(each.command))
    due = sorted(each for each, seconds in named_for_s.items() if seconds >= SELF_HEALING_S)
    return [each for each in due if COPY.match(each.command)] or due
