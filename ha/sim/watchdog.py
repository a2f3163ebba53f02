# SPDX-License-Identifier: GPL-2.0-or-later
"""A node's simulated watchdog device, and the part of apphbd that feeds it. The lease logic is the production code.

The device keeps running while its machine is paused. apphbd never dies in the simulation.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.apphbd.core.lease import LeaseWatch
from ha.apphbd.msg import Lease
from ha.lib.machine import Instant, Note, Outbox
from ha.sim.agenda import MS, SECOND, Ticket
from ha.sim.environment import Environment
from ha.sim.host import Host

INTERVAL_US = SECOND
"""The interval at which the watchdog is fed: the default of apphbd.cf."""
EXPIRED = "reset by its watchdog"


class SimulatedWatchdog:
    """The watchdog of one machine, from power-on to power-off."""

    def __init__(self, env: Environment, host: Host, timeout_ms: int, power_cycle: Callable[[str], None]) -> None:
        self._env = env
        self._host = host
        self._power_cycle = power_cycle
        self.timeout_ms = timeout_ms
        self._agenda = env.agenda
        self._outbox = Outbox()
        self._lease = LeaseWatch(self._outbox, None, timeout_ms)
        self._boot = host.boot
        self._reset: Ticket | None = None
        self._turn()

    def on_lease(self, until: Instant | None) -> None:
        now = self._now()
        self._outbox.begin(now)
        was_allowed = self._lease.allows(now)
        self._lease.on_lease(Lease(until=until))
        if not was_allowed and self._lease.allows(now):
            self._feed()
        self._write_log()

    @property
    def leased(self) -> bool:
        return self._lease.in_force

    def _now(self) -> Instant:
        return self._host.clock.instant(self._agenda.now_us)

    def _turn(self) -> None:
        if not self._host.is_up_since(self._boot):
            if self._reset is not None:
                self._reset.cancel()
            return
        if not self._host.paused:
            self._outbox.begin(self._now())
            if self._lease.allows(self._now()):
                self._feed()
            else:
                self._lease.check_expiry()
            self._write_log()
        self._agenda.after(INTERVAL_US, self._turn)

    def _feed(self) -> None:
        if self._reset is not None:
            self._reset.cancel()
        self._reset = self._agenda.after(self.timeout_ms * MS, self._expired)

    def _expired(self) -> None:
        if self._host.is_up_since(self._boot):
            self._power_cycle(EXPIRED)

    def _write_log(self) -> None:
        for effect in self._outbox.take():
            if isinstance(effect, Note):
                self._env.log(f"{self._host.name}/apphbd", effect.level, effect.text)
