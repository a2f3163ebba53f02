# SPDX-License-Identifier: GPL-2.0-or-later
"""This node's copy of the cluster's fencing history, which is saved on disk."""

from __future__ import annotations

from collections.abc import Callable

from ha.lib.machine import Outbox, Persist
from ha.stonith.model.records import HISTORY, History, RecordError, decode, encode
from ha.stonith.msg import FenceEvent

MAX_EVENTS = 500
"""The length of the history. The oldest events are dropped first."""


class FenceLog:
    def __init__(self, outbox: Outbox, on_added: Callable[[FenceEvent], None]) -> None:
        self._outbox, self._on_added = outbox, on_added
        self._events: list[FenceEvent] = []

    def restore(self, data: bytes | None) -> None:
        if data is None:
            return
        try:
            self._events = decode(data, History).events[-MAX_EVENTS:]
        except RecordError as error:
            self._outbox.log("error", f"cannot read the fencing history; starting a new one: {error}")
            return

    def add(self, event: FenceEvent) -> None:
        assert event.state != "pending"
        self._events = [*self._events[1 - MAX_EVENTS :], event]
        assert len(self._events) <= MAX_EVENTS
        self._persist()
        self._on_added(event)

    def forget(self, target: str) -> None:
        """Delete the events of `target`, or all events for ""."""
        self._events = [event for event in self._events if target and event.target != target]
        self._persist()

    def merge(self, events: list[FenceEvent]) -> None:
        """Add the events of another node's history that are missing here, in order of time."""
        missing = [event for event in events if event not in self._events and event.state != "pending"]
        if not missing:
            return
        self._events = sorted([*self._events, *missing], key=lambda event: event.at_s)[-MAX_EVENTS:]
        self._persist()

    def of(self, target: str) -> list[FenceEvent]:
        """Return the events of `target`, or all events for "", oldest first."""
        return [event for event in self._events if target in ("", event.target)]

    def is_fenced_by(self, device: str, target: str) -> bool:
        """Return True if the device has fenced the target, and has not unfenced it since."""
        done = (each for each in reversed(self.of(target)) if each.state == "success")
        last = next((each for each in done if device in each.device.split(",")), None)
        return last is not None and last.action != "on"

    def _persist(self) -> None:
        self._outbox.emit(Persist(HISTORY, encode(History(self._events))))
