# SPDX-License-Identifier: GPL-2.0-or-later
"""What cluster nodes and remote hosts have in common: a name, resource agents, and power that can be cut."""

from __future__ import annotations

from abc import ABC, abstractmethod

from ha.sim.environment import Environment
from ha.sim.host import Host

BOOT_US = 20_000_000
"""The time from a reset to the start of the software, on a fast machine."""


class Computer(ABC):
    def __init__(self, env: Environment, host: Host) -> None:
        self.host = host
        self.name, self.clock, self.disk, self.agents = host.name, host.clock, host.disk, host.agents
        self.is_held_off = False
        """The operator keeps the machine off: not even a fence device can switch it on."""
        self.boot_us = BOOT_US
        self.why_off = ""
        """The cause of the latest loss of power."""
        self._env = env

    @property
    def powered(self) -> bool:
        return self.host.powered

    @property
    def paused(self) -> bool:
        return self.host.paused

    @property
    def boot(self) -> int:
        return self.host.boot

    @property
    def network_name(self) -> str:
        """The name under which partitions of the network apply to this machine."""
        return self.name

    @abstractmethod
    def _on_boot(self, *, starts_workers: bool) -> None: ...

    @abstractmethod
    def _on_power_loss(self) -> None: ...

    @abstractmethod
    def _on_resume(self) -> None: ...

    def power_on(self, *, starts_workers: bool = True) -> None:
        """Switch the machine on and start its software, without the delay of a boot."""
        if self.powered or self.is_held_off:
            return
        self.host.powered, self.host.paused = True, False
        self.host.boot += 1
        self.clock.booted_us = self._env.agenda.now_us
        self._env.log(self.name, "power", "on")
        self._on_boot(starts_workers=starts_workers)

    def power_off(self, why: str) -> None:
        """Cut the power: processes, resources, memory and unsynced data are lost in the same instant."""
        if not self.powered:
            return
        self._env.log(self.name, "power", f"off ({why})")
        self.host.powered = self.host.paused = False
        self.why_off = why
        self.agents.power_lost()
        self._on_power_loss()

    def power_cycle(self, why: str) -> None:
        """Reset the machine if it is on."""
        if self.powered:
            self.power_off(why)
            self.boot_later()

    def boot_later(self) -> None:
        """Power on after the time that a boot takes, unless the machine has been switched on in the meantime."""
        boot = self.boot

        def booted() -> None:
            if self.boot == boot:
                self.power_on()

        self._env.agenda.after(self.boot_us, booted)

    def pause(self) -> None:
        """Freeze the whole machine, like a suspended guest: time passes, but no process runs."""
        self.host.paused = True
        self._env.log(self.name, "power", "paused")

    def resume(self) -> None:
        if not self.paused:
            return
        self.host.paused = False
        self._env.log(self.name, "power", "resumed")
        self._on_resume()
