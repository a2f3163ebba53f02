# SPDX-License-Identifier: GPL-2.0-or-later
"""What all parts of the machine share during a step: the moment, the effects so far, and this node itself."""

from __future__ import annotations

import random

from ha.heartbeat.core.modules import Modules
from ha.heartbeat.core.sequence import History
from ha.heartbeat.core.throttle import Throttle
from ha.heartbeat.core.transmitter import Transmitter
from ha.heartbeat.model import AuthKeys, HaCf, Times
from ha.heartbeat.model.wire import Value
from ha.heartbeat.msg import NodeState
from ha.machine import Instant, Level, Outbox


class Context(Outbox):
    def __init__(self, node: str, ha_cf: HaCf, keys: AuthKeys, boot_id: str) -> None:
        super().__init__()
        self.node = node
        self.ha_cf = ha_cf
        self.keys = keys
        self.boot_id = boot_id
        self.state: NodeState = "init"
        self.armed: dict[str, Instant] = {}
        self.random = random.Random(0)
        self.seq = 0
        self.transmitter = Transmitter(self, node, ha_cf, keys)
        self.history = History(ha_cf.max_rexmit_delay_ms)
        self.throttle = Throttle(self)
        self.modules = Modules(self)

    @property
    def times(self) -> Times:
        return self.ha_cf.times

    @property
    def generation(self) -> int:
        return self.transmitter.generation

    def complain(self, subject: str, level: Level, text: str) -> None:
        """A note about what may come in floods."""
        self.throttle.log(subject, level, text)

    def wake_by(self, timer: str, deadline: Instant | None) -> None:
        """Have `timer` fire at `deadline` or earlier. Who is woken early looks at the clock and asks again."""
        if deadline is None:
            return
        deadline = max(deadline, self.now)
        armed = self.armed.get(timer)
        if armed is None or deadline < armed:
            self.armed[timer] = deadline
            self.arm_at(timer, deadline)

    def wake_at(self, timer: str, deadline: Instant | None) -> None:
        """Have `timer` fire at `deadline` and not before; None: not at all. For what is put off again and again: waking
        up for nothing costs more than arming anew."""
        if deadline is None:
            if self.armed.pop(timer, None) is not None:
                self.disarm(timer)
        elif self.armed.get(timer) != (deadline := max(deadline, self.now)):
            self.armed[timer] = deadline
            self.arm_at(timer, deadline)

    def fired(self, timer: str) -> None:
        self.armed.pop(timer, None)

    def broadcast(
        self, items: list[tuple[str, Value]], times: int = 1, compact: bool = False
    ) -> list[tuple[str, Value]]:
        """A numbered packet to all nodes, kept for those that ask for it again. Returns its fields.

        Raises WireError when they make no packet that can be sent. No number is taken then: a Heartbeat 3.0.6 would ask
        for it again and again."""
        numbered: list[tuple[str, Value]] = [*items, ("seq", f"{self.seq + 1:x}")]
        said = [*numbered, ("srcuuid", self.transmitter.uuid)]
        self.transmitter.to_all(said, compact, times)
        self.seq += 1
        self.history.keep(self.seq, numbered)
        return said
