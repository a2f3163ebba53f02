# SPDX-License-Identifier: GPL-2.0-or-later
"""One simulated node: a machine, its processes and their supervisor, and the power switch for all of them."""

from __future__ import annotations

from typing import Protocol

from ha.machine import Wall
from ha.sim.environment import Environment
from ha.sim.host import Host
from ha.sim.process import ProcessHooks
from ha.sim.process_table import ProcessTable
from ha.sim.supervision import Supervisor
from ha.sim.workers import Installation

BOOT_US = 20_000_000
"""The time from a reset to the start of rmd, on a fast machine."""


class NodeHooks(ProcessHooks, Protocol):
    def powered_on(self, name: str) -> None:
        """Report that the node of this name has booted, before its workers start."""

    def powered_off(self, name: str) -> None:
        """Report that the node of this name has lost power."""


class Node:
    def __init__(self, env: Environment, host: Host, installation: Installation, hooks: NodeHooks) -> None:
        self.host = host
        self.name, self.clock, self.disk, self.agents = host.name, host.clock, host.disk, host.agents
        self.is_held_off = False
        """The operator keeps the machine off: not even a fence device can switch it on."""
        self._env = env
        self._installation = installation
        self._hooks = hooks
        self._table = ProcessTable(env, host, hooks)
        self.processes = self._table.running
        self.supervisor = self._new_supervisor()

    @property
    def powered(self) -> bool:
        return self.host.powered

    @property
    def paused(self) -> bool:
        return self.host.paused

    @property
    def boot(self) -> int:
        return self.host.boot

    def _new_supervisor(self) -> Supervisor:
        return Supervisor(self._env, self.host, self._table, self._installation, self.power_cycle)

    def power_on(self, *, starts_workers: bool = True) -> None:
        """Switch the machine on and start the cluster software, without the delay of a boot."""
        if self.powered or self.is_held_off:
            return
        self.host.powered, self.host.paused = True, False
        self.host.boot += 1
        self.clock.booted_us = self._env.agenda.now_us
        self.supervisor = self._new_supervisor()
        self._env.log(self.name, "power", "on")
        self._hooks.powered_on(self.name)
        if starts_workers:
            self.supervisor.start()

    def power_off(self, why: str) -> None:
        """Cut the power: processes, resources, memory and unsynced data are lost in the same instant."""
        if not self.powered:
            return
        self._env.log(self.name, "power", f"off ({why})")
        self.host.powered = self.host.paused = False
        self.agents.power_lost()
        self.kill_all()
        self.disk.power_lost()
        self.host.memory.clear()
        self._hooks.powered_off(self.name)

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

        self._env.agenda.after(BOOT_US, booted)

    def pause(self) -> None:
        """Freeze the whole machine, like a suspended guest: time passes, but no process runs."""
        self.host.paused = True
        self._env.log(self.name, "power", "paused")

    def resume(self) -> None:
        if not self.paused:
            return
        self.host.paused = False
        self._env.log(self.name, "power", "resumed")
        for process in list(self.processes.values()):
            if not process.frozen:
                process.thaw()

    def kill_all(self) -> None:
        """Kill every process, rmd included, without telling the supervisor."""
        for process in list(self.processes.values()):
            self._table.kill(process)

    def set_clock(self, skew_ms: int) -> None:
        """Make the wall clock wrong by `skew_ms`, and notify every worker of the jump."""
        self.clock.skew_ms = skew_ms
        for process in self.processes.values():
            process.post(Wall(self.clock.wall_offset_ms(self._env.agenda.now_us)))
