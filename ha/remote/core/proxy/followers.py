# SPDX-License-Identifier: GPL-2.0-or-later
"""Notifies the tools that follow the CIB, such as crm_mon, when its version has changed.

The version is polled, and only while a tool follows it.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.cib.msg import Answer, Query, Version
from ha.lib.machine import Outbox
from ha.proxy.core.calls import Session
from ha.proxy.core.notifications import version_changed
from ha.proxy.core.tasks import CIB, Ask, Task, Tasks

POLL_MS = 1_000
TIMER = "proxy:follow"


class Followers:
    """`sessions` returns the sessions that follow the CIB."""

    def __init__(self, outbox: Outbox, tasks: Tasks, sessions: Callable[[], list[Session]]) -> None:
        self._outbox, self._tasks, self._sessions = outbox, tasks, sessions
        self._is_polling = False
        self._notified: dict[Session, Version] = {}

    def start_polling(self) -> None:
        if not self._is_polling:
            self._is_polling = True
            self._outbox.arm_in(TIMER, POLL_MS)

    def on_timer(self) -> None:
        if self._sessions():
            self._tasks.start(self._poll(), lambda refusal: self._outbox.arm_in(TIMER, POLL_MS))
        else:
            self._is_polling, self._notified = False, {}

    def _poll(self) -> Task:
        answer: Answer = yield Ask(CIB, Query(request_id="", no_children=True))
        assert answer.version is not None, "the cib gives workers its version"
        sessions = self._sessions()
        for session in sessions:
            if self._notified.get(session) != answer.version:
                session.notify(version_changed(answer.version))
        self._notified = dict.fromkeys(sessions, answer.version)
