# SPDX-License-Identifier: GPL-2.0-or-later
"""One simulated node: a machine, its processes and their supervisor, and the power switch for all of them."""

from __future__ import annotations

from typing import Protocol

from ha.lib.machine import Wall
from ha.sim.computer import Computer
from ha.sim.environment import Environment
from ha.sim.host import Host
from ha.sim.process import ProcessHooks
from ha.sim.process_table import ProcessTable
from ha.sim.supervision import Supervisor
from ha.sim.workers import Installation


class NodeHooks(ProcessHooks, Protocol):
    def powered_on(self, name: str) -> None:
        """Report that the node of this name has booted, before its workers start."""

    def powered_off(self, name: str) -> None:
        """Report that the node of this name has lost power."""


class Node(Computer):
    def __init__(self, env: Environment, host: Host, installation: Installation, hooks: NodeHooks) -> None:
        super().__init__(env, host)
        self._installation = installation
        self._hooks = hooks
        self._table = ProcessTable(env, host, hooks)
        self.processes = self._table.running
        self.supervisor = self._new_supervisor()

    def _new_supervisor(self) -> Supervisor:
        return Supervisor(self._env, self.host, self._table, self._installation, self.power_cycle)

    def _on_boot(self, *, starts_workers: bool) -> None:
        self.supervisor = self._new_supervisor()
        self._hooks.powered_on(self.name)
        if starts_workers:
            self.supervisor.start()

    def _on_power_loss(self) -> None:
        self.kill_all()
        self.disk.power_lost()
        self.host.memory.clear()
        self._hooks.powered_off(self.name)

    def _on_resume(self) -> None:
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
