# SPDX-License-Identifier: GPL-2.0-or-later
"""The state of one monitored client: a worker, rmd, an application or an external program."""

from __future__ import annotations

from typing import Literal, TypeAlias

from msgspec import Struct

from ha.apphbd.msg import Register
from ha.lib.log_events import WorkerFailed
from ha.lib.machine import Instant, Outbox

FORGET_MS = 60_000
"""A hung client whose exit will not be reported to apphbd is forgotten after this time."""

Key: TypeAlias = tuple[str, int]
Kind: TypeAlias = Literal["worker", "application", "program"]
ClientState: TypeAlias = Literal["starting", "well", "late", "hung"]
EventName: TypeAlias = Literal["HBREG", "HBWARN", "NOHB", "HBAGAIN", "HUP", "HBUNREG"]

ON_BEAT: dict[ClientState, EventName | None] = {"starting": "HBREG", "well": None, "late": None, "hung": "HBAGAIN"}
"""The event that a heartbeat causes in each state. The next state is always "well"."""


class Watched(Struct):
    module: str
    pid: int
    state: ClientState
    since: Instant
    """The time from which silence counts: the last heartbeat, or a later extension of the deadline."""
    interval_ms: int = 0
    warntime_ms: int = 0
    deadline_ms: int = 0
    expected: bool = False
    """apphbd will learn of the client's exit: from rmd for a worker, from the connection for an application."""
    reset: bool = False
    """The node must be reset if this client fails."""
    kind: Kind = "worker"
    registered: Register | None = None
    """An application's registration, with the identity that the kernel has confirmed."""
    status: str = ""
    """A status text for operators, such as a program's STATUS=."""

    def due(self) -> Instant | None:
        """Return when the client's state changes if no heartbeat arrives, or None if it never does."""
        match self.state:
            case "well":
                if self.warntime_ms and not 0 < self.deadline_ms < self.warntime_ms:
                    return self.since + self.warntime_ms
            case "hung":
                return None if self.expected else self.since + FORGET_MS
        return self.since + self.deadline_ms if self.deadline_ms else None

    def beat(self, now: Instant) -> EventName | None:
        """Record a heartbeat, and return the event to report, if any."""
        report = ON_BEAT[self.state]
        self.state = "well"
        self.since = now
        return report

    def declare_hung(self, outbox: Outbox) -> int:
        """Mark the client as hung and log it. Return for how many milliseconds it has been silent."""
        self.state = "hung"
        silent_ms = outbox.now - self.since
        text = f"{self.label} is hung: no heartbeat for {silent_ms} ms"
        outbox.log("warning", text, WorkerFailed(self.module, self.pid))
        return silent_ms

    def declare_overdue(self, outbox: Outbox) -> int:
        """Like `declare_hung`, but log no failure: rmd may still find that the worker is only starved of CPU time."""
        self.state = "hung"
        silent_ms = outbox.now - self.since
        outbox.log("notice", f"{self.label} has missed its deadline: no heartbeat for {silent_ms} ms")
        return silent_ms

    @property
    def label(self) -> str:
        return f"{self.module} (pid {self.pid})"
