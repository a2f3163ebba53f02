# SPDX-License-Identifier: GPL-2.0-or-later
"""When apphbd replaces rmd.

Problem. Replacing rmd ends every worker, so a false alarm interrupts the whole node. A frozen rmd, however, restarts
nothing and must be replaced quickly.

Rules.

* apphbd sends a late rmd a heartbeat, which wakes rmd if it is in its loop. If it still sleeps, it is frozen, and is
  replaced at once. If it is computing, it has until its deadline.
* An rmd that is only waiting for CPU time, a disk or memory is not replaced (`ha.apphbd.model.starvation`). That would
  end healthy real-time workers too, and the new rmd would wait just as long.
"""

from __future__ import annotations

from ha.apphbd.core.applications import Applications
from ha.apphbd.core.reporter import RMD
from ha.apphbd.core.timers import Timers
from ha.apphbd.core.watched import Key, Watched
from ha.apphbd.model import End, ReplaceRmd
from ha.apphbd.model.starvation import ReadUsage, Starvation, Usage
from ha.apphbd.msg import Beat
from ha.lib.log_events import WorkerFailed
from ha.lib.machine import Execute, Instant, Outbox

MAX_SHORT_LIVES = 5
"""How many rmds in a row may die within SHORT_LIFE_MS. Then apphbd exits, and a watchdog resets the node."""

SHORT_LIFE_MS = 3_000

REPLACE_RETRY_MS = 1_000
"""The pause after a failed attempt to replace rmd. A process that hangs on a disk exits when the disk responds."""

RMD_START_MS = 8_000
"""rmd must send its first heartbeat within this time, or it is replaced."""


class RmdMonitor:
    """Monitors the rmd with `pid`, which is None if apphbd runs alone. `clients` is apphbd's table of all clients."""

    def __init__(
        self, outbox: Outbox, timers: Timers, clients: dict[Key, Watched], applications: Applications,
        pid: int | None, short_lives: int, stall_timeout_ms: int,
    ) -> None:  # fmt: skip
        self._outbox = outbox
        self._timers = timers
        self._clients = clients
        self._applications = applications
        self.pid = pid
        self._short_lives = short_lives
        self._started: Instant = 0
        self._starvation = Starvation(stall_timeout_ms)
        self._missed_since: Instant | None = None
        """The time of rmd's last heartbeat, once its deadline has passed."""
        self._replacing = False
        self._replacement_failed = False
        self.shutting_down = False
        """rmd has announced that it is stopping the node."""

    def is_rmd(self, client: Watched) -> bool:
        return client.module == "rmd" and client.pid == self.pid

    @property
    def is_healthy(self) -> bool:
        """True if rmd's state allows feeding the watchdog. After a failed replacement it never does again."""
        if self._replacement_failed:
            return False
        if self.pid is None:
            return True
        rmd = self._entry()
        return rmd is not None and rmd.state != "hung" and not self._replacing

    def on_started(self) -> None:
        self._started = self._outbox.now

    def on_shutting_down(self) -> None:
        self.shutting_down = True

    def on_beat(self, rmd: Watched, beat: Beat) -> None:
        """Record rmd's heartbeat, and answer it unless it is a timestamp from shared memory."""
        self._missed_since = None
        self._starvation.forget(rmd.pid)
        if not beat.at_ms:
            self._send_beat(rmd)

    def on_late(self, rmd: Watched) -> None:
        """Wake rmd with a heartbeat, and ask the kernel whether it still sleeps."""
        self._send_beat(rmd)
        self._outbox.emit(Execute("roused", ReadUsage(rmd.pid)))

    def on_usage_after_wake_up(self, usage: Usage | None) -> None:
        """Replace a late rmd that the heartbeat has not woken."""
        rmd = self._entry()
        if rmd is not None and rmd.state == "late" and usage is not None and usage.is_asleep:
            self._declare_hung(rmd)

    def on_deadline(self, rmd: Watched) -> None:
        """Ask the kernel whether rmd has missed its deadline for lack of CPU time, a disk or memory."""
        if self._missed_since is None:
            self._missed_since = rmd.since
        rmd.state, rmd.since = "late", self._outbox.now - rmd.deadline_ms // 2  # the extension, if it gets one
        self._outbox.emit(Execute("usage", ReadUsage(rmd.pid)))

    def on_usage_after_deadline(self, usage: Usage | None) -> None:
        """Replace rmd, unless it is starved or stalled."""
        rmd, now = self._entry(), self._outbox.now
        if rmd is None or self._missed_since is None:
            return  # it has died, or its heartbeats have resumed
        if self._starvation.excuses(rmd.pid, usage, rmd.deadline_ms, now):
            if warning := self._starvation.take_warning(rmd.pid, now):
                self._outbox.log("warning", f"{rmd.label}: {warning}")
        else:
            rmd.since = self._missed_since
            self._declare_hung(rmd)

    def on_died(self) -> None:
        """Replace rmd. If it was stopping the node, exit instead, so that the watchdog resets the node."""
        if self.shutting_down:
            text = "rmd died while stopping this node; apphbd exits and leaves the watchdog running"
            self._outbox.log("critical", text)
            self._outbox.emit(Execute("end", End(self._program_pids())))
        else:
            self._replace("it died")

    def on_replacement_failed(self, outcome: object) -> None:
        self._outbox.log("critical", f"cannot replace rmd: {outcome}; apphbd no longer feeds the watchdog")
        self._replacement_failed, self._replacing = True, False
        self._timers.arm_at("replace", self._outbox.now + REPLACE_RETRY_MS)

    def on_retry_timer(self) -> None:
        self._replace("the previous attempt to replace it failed")

    def _entry(self) -> Watched | None:
        assert self.pid is not None
        return self._clients.get(("rmd", self.pid))

    def _send_beat(self, rmd: Watched) -> None:
        """Send apphbd's own heartbeat. rmd knows the pid and applies its own deadline, so the values are unused."""
        interval_ms = rmd.interval_ms
        beat = Beat(module="apphbd", pid=0, interval_ms=interval_ms, warntime_ms=interval_ms, deadline_ms=interval_ms)
        self._outbox.send(RMD, beat)

    def _declare_hung(self, rmd: Watched) -> None:
        self._replace(f"no heartbeat for {rmd.declare_hung(self._outbox)} ms")

    def _replace(self, reason: str) -> None:
        assert self.pid is not None
        if self._replacing:
            return
        self._replacing = True
        label = f"rmd (pid {self.pid}): {reason}"
        short_lives = self._short_lives + 1 if self._outbox.now - self._started < SHORT_LIFE_MS else 0
        if short_lives > MAX_SHORT_LIVES:
            text = f"{label}; apphbd stops replacing it after {self._short_lives} earlier failures in a row"
            self._outbox.log("critical", text)
            self._outbox.emit(Execute("end", End(self._program_pids())))
            return
        # Applications are not children of rmd. They outlive it, so the takeover does not wait for them.
        children = (client for client in self._clients.values() if client.expected and client.kind != "application")
        workers = tuple(client.pid for client in children if not self.is_rmd(client))
        self._outbox.log("critical", f"{label}; apphbd replaces it", WorkerFailed("rmd", self.pid))
        if self._applications.changed:
            self._applications.save()
        request = ReplaceRmd(self.pid, workers, reason, short_lives, self._program_pids())
        self._outbox.emit(Execute("replace-rmd", request))

    def _program_pids(self) -> tuple[int, ...]:
        return tuple(client.pid for client in self._clients.values() if client.kind == "program")
