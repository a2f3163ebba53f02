# SPDX-License-Identifier: GPL-2.0-or-later
"""Applies the sd_notify messages of external programs to their monitoring state.

A service sends two heartbeats per WatchdogSec (sd_watchdog_enabled(3)). It counts as late after three quarters of that
time, and as hung after all of it, when systemd would kill it too.
"""

from __future__ import annotations

from ha.apphbd.core.reporter import RMD, Reporter
from ha.apphbd.core.watched import EventName, Key, Watched
from ha.apphbd.msg import ExpectProgram, Notice, Promised
from ha.lib.machine import Outbox


class Programs:
    """Keeps the entries of external programs in `clients`, apphbd's table of all clients."""

    def __init__(self, outbox: Outbox, clients: dict[Key, Watched], reporter: Reporter) -> None:
        self._outbox = outbox
        self._reporter = reporter
        self._clients = clients
        self._promised: dict[Key, Promised] = {}
        """Each program's main pid and watchdog interval, as last reported to rmd."""

    def expect(self, program: ExpectProgram) -> None:
        key = (program.module, program.pid)
        client = Watched(*key, "well", self._outbox.now, expected=True, kind="program")
        self._clients[key] = client
        self._promised[key] = Promised(
            module=program.module, pid=program.pid, main_pid=program.main_pid, watchdog_ms=program.watchdog_ms
        )
        if program.start_deadline_ms:
            client.state = "starting"
            client.deadline_ms = program.start_deadline_ms
        else:
            self._set_deadlines(client)

    def forget(self, key: Key) -> None:
        self._promised.pop(key, None)

    def on_notice(self, notice: Notice) -> None:
        """Apply one notification. After STOPPING=1 the program stays listed, but its notifications are ignored."""
        key, now = (notice.module, notice.pid), self._outbox.now
        client = self._clients.get(key)
        if client is None or client.kind != "program" or key not in self._promised:
            return
        self._update_settings(key, notice)
        if notice.status is not None:
            client.status = notice.status
        if notice.stopping:
            del self._promised[key]
            client.state = "well"
            client.interval_ms = client.warntime_ms = client.deadline_ms = 0
            client.status = client.status or "stopping"
            self._reporter.report(client, "HBUNREG", now - client.since)
            return
        silent_ms = now - client.since
        if notice.watchdog == "trigger":
            self._become_hung(client, silent_ms)
            return
        report: EventName | None = None
        if notice.watchdog == "1" or (notice.ready if client.state == "starting" else notice.watchdog_ms is not None):
            report = client.beat(now)
        if client.state != "starting":
            self._set_deadlines(client)
        if report is not None:
            self._reporter.report(client, report, silent_ms)

    def _update_settings(self, key: Key, notice: Notice) -> None:
        former = self._promised[key]
        promised = Promised(
            module=notice.module,
            pid=notice.pid,
            main_pid=former.main_pid if notice.main_pid is None else notice.main_pid,
            watchdog_ms=former.watchdog_ms if notice.watchdog_ms is None else notice.watchdog_ms,
        )
        if promised != former:
            self._promised[key] = promised
            self._outbox.send(RMD, promised)

    def _set_deadlines(self, client: Watched) -> None:
        watchdog_ms = self._promised[(client.module, client.pid)].watchdog_ms
        client.interval_ms = watchdog_ms // 2
        client.warntime_ms = watchdog_ms * 3 // 4
        client.deadline_ms = watchdog_ms

    def _become_hung(self, client: Watched, silent_ms: int) -> None:
        if client.state == "hung":
            return
        client.state = "hung"
        self._outbox.log("warning", f"{client.label} reports that it is hung (WATCHDOG=trigger)")
        self._reporter.report(client, "NOHB", silent_ms)
