# SPDX-License-Identifier: GPL-2.0-or-later
"""Notifies the clients that follow the CIB or the fencing history.

root and hacluster get each patch of the CIB. Other users, and clients that have fallen behind, only learn that the
version has changed, and read the CIB again under their ACLs. The fencing history is polled while a client follows it.
"""

from __future__ import annotations

import errno
from collections.abc import Collection

from lxml import etree

from ha.cib.msg import Changed, Subscribe, Version
from ha.gateway.core.session import LocalSession
from ha.lib.machine import Outbox
from ha.proxy.core import notifications
from ha.proxy.core.calls import Element, wrapped
from ha.proxy.core.fencer_server import history_entry, history_of
from ha.proxy.core.tasks import CIB, Task, Tasks
from ha.stonith.msg import FenceEvent

MAX_UNSENT_EVENTS = 16
VERSION_INTERVAL_MS = 100
"""The shortest time between two notifications that make a client read the whole CIB."""
REREAD_BYTES_PER_MS, MAX_VERSION_INTERVAL_MS = 200, 10_000
"""That time grows with the CIB. A large cluster's transitions are longer too, so the cost would be quadratic."""
HISTORY_POLL_MS = 1_000
CIB_TIMER, HISTORY_TIMER = "follow-cib", "follow-history"
FENCED, HISTORY_CHANGED = "st_notify_fence", "st_notify_history"


class CibFollowers:
    def __init__(self, outbox: Outbox, tasks: Tasks, sessions: Collection[LocalSession]) -> None:
        self._outbox, self._tasks, self._sessions = outbox, tasks, sessions
        self._is_wanted = False
        self._version: Version | None = None
        self._behind: dict[LocalSession, bool] = {}
        """The clients that get no patches now, and for each whether it has missed a change since it was notified."""

    def on_follower(self, session: LocalSession) -> None:
        """Subscribe, and have the client check its copy: the CIB may have changed since its query."""
        if not self._is_wanted:
            self._is_wanted = True
            if self._tasks.is_linked(CIB):
                self.on_cib_connected()
        elif self._version is not None and self._gets_each_change(session):
            session.notify(notifications.version_changed(self._version))
        elif self._version is not None:
            self._notify_later(session)

    def on_cib_connected(self) -> None:
        if self._is_wanted:
            self._outbox.send(CIB, Subscribe())

    def on_changed(self, changed: Changed) -> None:
        self._version = changed.version
        event = None
        for session in (each for each in self._sessions if each.follows_cib):
            if self._gets_each_change(session):
                event = _event_of(changed) if event is None else event
                session.notify(event)
            else:
                self._notify_later(session)

    def on_timer(self) -> None:
        assert self._version is not None
        behind, self._behind = self._behind, {}
        for session, has_missed in behind.items():
            if not (has_missed and session.is_open and session.follows_cib):
                continue
            if session.unsent_messages:
                self._notify_later(session)
            else:
                session.notify(notifications.version_changed(self._version))
                # Each patch that is older than the CIB which the client now reads would make it read once more.
                self._notify_later(session, has_missed=False)

    def _gets_each_change(self, session: LocalSession) -> bool:
        keeps_up = session not in self._behind and session.unsent_messages < MAX_UNSENT_EVENTS
        return session.caller.is_privileged and keeps_up

    def _notify_later(self, session: LocalSession, *, has_missed: bool = True) -> None:
        if not self._behind:
            interval_ms = max(VERSION_INTERVAL_MS, session.largest_message_bytes // REREAD_BYTES_PER_MS)
            self._outbox.arm_in(CIB_TIMER, min(interval_ms, MAX_VERSION_INTERVAL_MS))
        self._behind[session] = has_missed


class HistoryFollowers:
    def __init__(self, outbox: Outbox, tasks: Tasks, sessions: Collection[LocalSession]) -> None:
        self._outbox, self._tasks, self._sessions = outbox, tasks, sessions
        self._is_polling = False
        self._known: list[FenceEvent] | None = None

    def on_follower(self) -> None:
        if not self._is_polling:
            self.on_timer()

    def on_timer(self) -> None:
        self._is_polling = any(session.fence_events for session in self._sessions)
        if self._is_polling:
            self._tasks.start(self._poll(), lambda refusal: self._outbox.arm_in(HISTORY_TIMER, HISTORY_POLL_MS))
        else:
            self._known = None

    def _poll(self) -> Task:
        events = yield from history_of("")
        known, self._known = self._known, events
        if known is None or events == known:
            return
        earlier = set(known)
        for event in events:
            if event.state != "pending" and event not in earlier:
                self._notify(FENCED, _fenced(event))
        self._notify(HISTORY_CHANGED, _notification(HISTORY_CHANGED, 0))

    def _notify(self, kind: str, event: Element) -> None:
        for session in self._sessions:
            if kind in session.fence_events:
                session.notify(event)


def _event_of(changed: Changed) -> Element:
    """Return the patch. There is none for a CIB that was replaced, or for the first one after the subscription."""
    return notifications.cib_changed(changed.diff) if changed.diff else notifications.version_changed(changed.version)


def _notification(kind: str, error: int) -> Element:
    return etree.Element("notify", t="st_notify", subt=kind, st_op=kind, st_rc=str(-error))


def _fenced(event: FenceEvent) -> Element:
    details = history_entry(event)
    details.tag = FENCED
    return wrapped(_notification(FENCED, 0 if event.state == "success" else errno.EIO), "st_calldata", details)
