# SPDX-License-Identifier: GPL-2.0-or-later
"""What all parts of connectd's core share: the outbox, timers, clocks, identifiers and the agents' secrets."""

from __future__ import annotations

from collections.abc import Callable

from ha.lib.machine import Local, Outbox
from ha.remote.core.agent_secrets import AgentSecrets

CRMD = Local("crmd")
LRMD = Local("lrmd")


class Context:
    def __init__(self, host: str) -> None:
        self.host = host
        """The name of this cluster node."""
        self.outbox = Outbox()
        self.secrets = AgentSecrets(self.outbox, LRMD)
        self.incarnation = ""
        self.wall_offset_ms = 0
        self._serial = 0
        self._callbacks: dict[str, Callable[[], None]] = {}
        """By the name of the armed timer."""

    @property
    def now(self) -> int:
        return self.outbox.now

    def new_serial(self) -> int:
        self._serial += 1
        return self._serial

    def start_timer(self, purpose: str, delay_ms: int, callback: Callable[[], None]) -> str:
        """Call `callback` after the delay. Returns the name of the timer, for `cancel_timer`."""
        timer = f"{purpose} {self.new_serial()}"
        self._callbacks[timer] = callback
        self.outbox.arm_in(timer, delay_ms)
        return timer

    def cancel_timer(self, timer: str) -> None:
        """Cancel a timer, unless it has fired or the name is ""."""
        if self._callbacks.pop(timer, None) is not None:
            self.outbox.disarm(timer)

    def on_timer(self, timer: str) -> None:
        if (callback := self._callbacks.pop(timer, None)) is not None:
            callback()
