# SPDX-License-Identifier: GPL-2.0-or-later
"""The events of /v1/events: what has changed between two statuses, and the log from which a stream resumes. Pure."""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Iterator
from typing import Literal

import msgspec

from ha.client.status.model import Status

MAX_KEPT_EVENTS = 2_000
MAX_ID_DIGITS = 20


class Change(msgspec.Struct, frozen=True):
    """The data of a `change` event."""

    at_ms: int
    """When mgmtd noticed it, in Unix time."""
    kind: Literal["quorum", "dc", "node", "resource"]
    subject: str
    state: str
    nodes: tuple[str, ...] = ()
    promoted: tuple[str, ...] = ()


def changes(before: Status, after: Status, at_ms: int) -> Iterator[Change]:
    """Yield what differs between two statuses, causes first."""
    if before.quorum != after.quorum:
        yield Change(at_ms, "quorum", after.cluster, "gained" if after.quorum else "lost")
    if before.dc != after.dc:
        yield Change(at_ms, "dc", after.dc or "", "elected" if after.dc else "none")
    old, new = _states(before, at_ms), _states(after, at_ms)
    yield from (change for key, change in new.items() if old.get(key) != change)
    yield from (Change(at_ms, each.kind, each.subject, "removed") for key, each in old.items() if key not in new)


def _states(status: Status, at_ms: int) -> dict[tuple[str, str], Change]:
    nodes = [Change(at_ms, "node", each.name, each.state) for each in status.nodes]
    resources = [Change(at_ms, "resource", each.id, each.state, each.nodes, each.promoted) for each in status.resources]
    return {(change.kind, change.subject): change for change in (*nodes, *resources)}


def frame(name: str, data: bytes, event_id: str = "") -> bytes:
    """Return one server-sent event. `data` is JSON on one line."""
    assert b"\n" not in data
    head = f"id: {event_id}\n" if event_id else ""
    return f"{head}event: {name}\ndata: ".encode() + data + b"\n\n"


class EventLog:
    """The newest changes, numbered from 1. All streams read this one log, so a slow client needs no queue."""

    def __init__(self, incarnation: str, capacity: int = MAX_KEPT_EVENTS) -> None:
        self._incarnation = incarnation
        self._frames: deque[bytes] = deque(maxlen=capacity)
        self.newest = 0

    def id_of(self, position: int) -> str:
        """Return the event id of a position."""
        return f"{self._incarnation}-{position}"

    def extend(self, found: Iterable[Change]) -> None:
        """Append changes, and drop the oldest beyond the capacity."""
        for change in found:
            self.newest += 1
            self._frames.append(frame("change", msgspec.json.encode(change), self.id_of(self.newest)))

    def position(self, event_id: str) -> int:
        """Return the number in a Last-Event-ID, or the newest if the id is not from this log."""
        incarnation, _, number = event_id.rpartition("-")
        is_number = number.isascii() and number.isdigit() and len(number) <= MAX_ID_DIGITS
        return min(int(number), self.newest) if incarnation == self._incarnation and is_number else self.newest

    def after(self, position: int) -> list[bytes]:
        """Return the events after a position, or none if some of them are no longer kept."""
        missed = self.newest - position
        return list(self._frames)[-missed:] if 0 < missed <= len(self._frames) else []
