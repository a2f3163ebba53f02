# SPDX-License-Identifier: GPL-2.0-or-later
"""The processes of one simulated node: starts them, connects them to each other, and kills them."""

from __future__ import annotations

from ha.ipc import links
from ha.lib.machine import Machine, Started, Wall
from ha.sim.environment import Environment
from ha.sim.host import Host
from ha.sim.links import Connection
from ha.sim.process import Parent, Process, ProcessHooks


class ProcessTable:
    def __init__(self, env: Environment, host: Host, hooks: ProcessHooks) -> None:
        self.running: dict[str, Process] = {}
        """By worker name, in the order in which they were started."""
        self._env = env
        self._host = host
        self._hooks = hooks
        self._spawned = 0

    def spawn(self, name: str, machine: Machine, parent: Parent) -> Process:
        """Start a process that runs this core, and begin to connect it to the workers that it may talk to."""
        env, host = self._env, self._host
        assert name not in self.running, f"two {name} on {host.name}"
        self._spawned += 1
        process = Process(env, host, name, machine, f"{host.name}-{name}-{self._spawned}", self._hooks, parent)
        process.post(Started(process.incarnation, env.chance("seeds").getrandbits(64), process.files.load()))
        process.post(Wall(host.clock.wall_offset_ms(env.agenda.now_us)))
        for peer in list(self.running.values()):
            if links.allowed(name, peer.name):
                Connection(env.agenda, process, peer)
            elif links.allowed(peer.name, name):
                Connection(env.agenda, peer, process)
        self.running[name] = process
        self._hooks.spawned(process)
        return process

    def kill(self, process: Process) -> None:
        """End the process at once, like SIGKILL. The caller decides whether it is restarted."""
        assert self.running.get(process.name) is process
        self._host.disk.interrupted(process)
        process.die()
        del self.running[process.name]
