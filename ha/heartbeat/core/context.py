# SPDX-License-Identifier: GPL-2.0-or-later
"""The state that all parts of heartbeat share, and the outbox through which they act."""

from __future__ import annotations

import random

from ha.heartbeat.core.modules import Modules
from ha.heartbeat.core.sequence import History
from ha.heartbeat.core.throttle import Throttle
from ha.heartbeat.core.transmitter import Transmitter
from ha.heartbeat.model.authkeys import AuthKeys
from ha.heartbeat.model.ha_cf import HaCf
from ha.heartbeat.model.wire import Value
from ha.heartbeat.msg import NodeState
from ha.lib.machine import Instant, Level, Outbox


class Context(Outbox):
    """heartbeat's outbox, with this node's identity, its configuration and the means to send packets."""

    def __init__(self, node: str, ha_cf: HaCf, keys: AuthKeys, boot_id: str) -> None:
        super().__init__()
        self.node = node
        self.ha_cf = ha_cf
        self.times = ha_cf.times
        self.keys = keys
        self.boot_id = boot_id
        self.state: NodeState = "init"
        self.detects_power_off = False
        self.armed: dict[str, Instant] = {}
        self.random = random.Random(0)
        self.seq = 0
        self.transmitter = Transmitter(self, node, ha_cf, keys)
        self.history = History(ha_cf.max_rexmit_delay_ms)
        self.throttle = Throttle(self)
        self.modules = Modules(self)

    def configure(self, ha_cf: HaCf) -> None:
        """Apply a reloaded ha.cf."""
        self.ha_cf, self.times = ha_cf, ha_cf.times
        self.transmitter.configure(ha_cf)

    @property
    def generation(self) -> int:
        return self.transmitter.generation

    def log_throttled(self, subject: str, level: Level, text: str) -> None:
        """Log a message that may recur rapidly, at most once per `subject` and interval."""
        self.throttle.log(subject, level, text)

    def wake_by(self, timer: str, deadline: Instant | None) -> None:
        """Make `timer` fire at `deadline` or earlier. A handler that is woken early must check the time and arm it
        again.
        """
        if deadline is None:
            return
        deadline = max(deadline, self.now)
        armed = self.armed.get(timer)
        if armed is None or deadline < armed:
            self.armed[timer] = deadline
            self.arm_at(timer, deadline)

    def wake_at(self, timer: str, deadline: Instant | None) -> None:
        """Make `timer` fire exactly at `deadline`, or disarm it for None.

        Use this for deadlines that are often postponed, where waking early costs more than arming again.
        """
        if deadline is None:
            if self.armed.pop(timer, None) is not None:
                self.disarm(timer)
        elif self.armed.get(timer) != (deadline := max(deadline, self.now)):
            self.armed[timer] = deadline
            self.arm_at(timer, deadline)

    def fired(self, timer: str) -> None:
        """Record that `timer` has fired and is no longer armed."""
        self.armed.pop(timer, None)

    def broadcast(
        self, items: list[tuple[str, Value]], times: int = 1, compact: bool = False
    ) -> list[tuple[str, Value]]:
        """Send a numbered packet to all nodes, keep it for retransmission, and return its fields.

        Raises WireError if the fields do not fit a packet. No sequence number is used up then, because a Heartbeat
        3.0.6 would request the missing packet for ever.
        """
        numbered: list[tuple[str, Value]] = [*items, ("seq", f"{self.seq + 1:x}")]
        fields = [*numbered, ("srcuuid", self.transmitter.uuid)]
        self.transmitter.to_all(fields, compact, times)
        self.seq += 1
        self.history.keep(self.seq, numbered)
        return fields
