# SPDX-License-Identifier: GPL-2.0-or-later
"""Tracks the heartbeats of all clients, and detects which are late or hung.

* Silence counts from a client's last heartbeat. If apphbd itself was stalled, every client gets a full deadline again.
* Most heartbeats cost only a table lookup. A single timer, `clients`, is armed for the earliest time at which any
  client can become late, and all clients are checked when it fires. Only a message postpones that timer.
* Heartbeats and rmd's messages use different sockets, so they can overtake each other. After rmd has reported a process
  as Gone, its heartbeats are ignored until rmd expects that pid again.
"""

from __future__ import annotations

from collections import OrderedDict

from ha.apphbd.core.programs import Programs
from ha.apphbd.core.reporter import Reporter
from ha.apphbd.core.rmd_monitor import RmdMonitor
from ha.apphbd.core.timers import Timers
from ha.apphbd.core.watched import Key, Watched
from ha.apphbd.msg import Beat, ClientLine, Clients, Expect, ExpectProgram, Goodbye
from ha.lib.machine import Outbox

MAX_CLIENTS = 512
"""The most clients that are monitored. The heartbeats of further ones are ignored, and the first is logged."""

MAX_GONE = 256
"""How many exited processes are remembered in order to ignore their heartbeats that are still in flight."""


class Deadlines:
    """Adds, removes and checks the entries of `clients`, apphbd's table of all clients."""

    def __init__(
        self, outbox: Outbox, timers: Timers, clients: dict[Key, Watched], programs: Programs, rmd: RmdMonitor,
        reporter: Reporter,
    ) -> None:  # fmt: skip
        self._outbox = outbox
        self._timers = timers
        self._clients = clients
        self._programs = programs
        self._rmd = rmd
        self._reporter = reporter
        self._gone: OrderedDict[Key, None] = OrderedDict()
        self._limit_is_logged = False

    def expect(self, expect: Expect) -> None:
        """Monitor a process that rmd has started. Its first heartbeat may have arrived already."""
        key = (expect.module, expect.pid)
        self._gone.pop(key, None)
        client = self._clients.get(key)
        if client is None:
            client = Watched(expect.module, expect.pid, "starting", self._outbox.now, deadline_ms=expect.deadline_ms)
            self._clients[key] = client
        client.expected = True
        if expect.program:
            client.kind = "program"

    def expect_program(self, program: ExpectProgram) -> None:
        """Monitor an external program that uses the sd_notify protocol."""
        self._gone.pop((program.module, program.pid), None)
        self._programs.expect(program)

    def forget(self, key: Key) -> None:
        """Stop monitoring a process, and ignore its heartbeats from now on."""
        self._clients.pop(key, None)
        self._programs.forget(key)
        self._gone[key] = None
        self._gone.move_to_end(key)
        if len(self._gone) > MAX_GONE:
            self._gone.popitem(last=False)

    def on_beat(self, beat: Beat) -> bool:
        """Record a heartbeat. Return True if the `clients` timer needs no update, as is usual."""
        key, now = (beat.module, beat.pid), self._outbox.now
        if key in self._gone:
            return True
        client = self._clients.get(key)
        if client is None:
            if len(self._clients) >= MAX_CLIENTS:
                self._log_limit(beat)
                return True
            client = self._clients[key] = Watched(beat.module, beat.pid, "starting", now)
        at = max(client.since, min(beat.at_ms or now, now))
        silent_ms = at - client.since
        report = client.beat(at)
        client.interval_ms = beat.interval_ms
        client.warntime_ms = min(beat.warntime_ms, beat.deadline_ms)
        client.deadline_ms = beat.deadline_ms
        if report is not None:
            self._reporter.report(client, report, silent_ms)
        if self._rmd.is_rmd(client):
            self._rmd.on_beat(client, beat)
            if not beat.at_ms:
                return False
        armed = self._timers.deadline("clients")
        return armed is not None and at + client.warntime_ms >= armed

    def on_goodbye(self, goodbye: Goodbye) -> None:
        client = self._clients.get((goodbye.module, goodbye.pid))
        if client is not None:
            self._reporter.report(client, "HBUNREG", self._outbox.now - client.since)
            self.forget((goodbye.module, goodbye.pid))

    def on_stall(self, late_ms: int) -> None:
        """Restart the deadlines of all clients that are not hung yet, because apphbd itself was stalled."""
        text = f"apphbd was stalled for {late_ms} ms; extending the heartbeat deadlines of its clients"
        self._outbox.log("notice", text)
        for client in self._clients.values():
            if client.state != "hung":
                client.since = self._outbox.now

    def on_timer(self) -> None:
        """Advance the state of every client whose warning time or deadline has passed."""
        now = self._outbox.now
        for client in list(self._clients.values()):
            due = client.due()
            if due is None or now < due:
                continue
            match client.state:
                case "well" if not client.deadline_ms or now < client.since + client.deadline_ms:
                    self._declare_late(client)
                case "starting" | "well" | "late" if self._rmd.is_rmd(client):
                    self._rmd.on_deadline(client)
                case "starting" | "well" | "late" if client.kind == "worker" and client.expected:
                    self._reporter.report(client, "NOHB", client.declare_overdue(self._outbox))
                case "starting" | "well" | "late":
                    self._reporter.report(client, "NOHB", client.declare_hung(self._outbox))
                case "hung":
                    self.forget((client.module, client.pid))

    def update_timer(self) -> None:
        """Arm the `clients` timer for the earliest deadline, or disarm it if there is none."""
        earliest = min((due for client in self._clients.values() if (due := client.due()) is not None), default=None)
        armed, now = self._timers.deadline("clients"), self._outbox.now
        if earliest is None:
            self._timers.disarm("clients")
        elif armed is None or earliest < armed or now < armed < earliest:
            # An overdue timer is not postponed, because its lateness shows that apphbd was stalled.
            self._timers.arm_at("clients", max(earliest, now))

    def list_clients(self) -> Clients:
        """Return the answer to GetClients."""
        return Clients(
            clients=[
                ClientLine(
                    module=client.module,
                    pid=client.pid,
                    interval_ms=client.interval_ms,
                    deadline_ms=client.deadline_ms,
                    silent_ms=self._outbox.now - client.since,
                    state=client.state,
                    kind=client.kind,
                    status=client.status,
                )
                for client in self._clients.values()
            ]
        )

    def _declare_late(self, client: Watched) -> None:
        client.state = "late"
        silent_ms = self._outbox.now - client.since
        self._outbox.log("info", f"{client.label}: late heartbeat: {silent_ms} ms")
        self._reporter.report(client, "HBWARN", silent_ms)
        if self._rmd.is_rmd(client):
            self._rmd.on_late(client)

    def _log_limit(self, beat: Beat) -> None:
        if not self._limit_is_logged:
            self._limit_is_logged = True
            text = f"cannot monitor {beat.module} (pid {beat.pid}): the limit of {MAX_CLIENTS} clients is reached"
            self._outbox.log("error", text)
