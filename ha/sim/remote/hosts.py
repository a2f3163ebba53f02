# SPDX-License-Identifier: GPL-2.0-or-later
"""The simulated machines that run pacemaker-remoted: remote hosts, and guests that live inside a resource."""

from __future__ import annotations

from ha.sim.agenda import SECOND
from ha.sim.agents import AgentCall, AgentOutcome
from ha.sim.computer import Computer
from ha.sim.configuration import ConfigurationError
from ha.sim.node import Node
from ha.sim.remote.daemon import Daemon
from ha.sim.world import Watcher, World

LISTEN_US = 1 * SECOND
"""The time from the start of pacemaker-remoted until it listens."""


class RemoteHost(Computer):
    """A machine that starts pacemaker-remoted when it boots. `address` is the `server` of its connection resource."""

    def __init__(self, world: World, name: str, address: str) -> None:
        super().__init__(world.env, world.new_host(name))
        self.address = address
        self._world = world
        self._daemon: Daemon | None = None

    @property
    def daemon(self) -> Daemon | None:
        """pacemaker-remoted, if it runs."""
        return self._daemon if self._daemon is not None and self._daemon.is_alive else None

    def connection_hosts(self) -> list[str]:
        """Return the cluster nodes that have a connection to this host which is open at both ends."""
        peers = [client.socket.peer for client in self.daemon.clients] if self.daemon else []
        return sorted(peer.computer.name for peer in peers if peer.is_open)

    def pokes(self) -> int:
        """Return how often the monitor of a connection has reached the running pacemaker-remoted."""
        return self.daemon.pokes if self.daemon else 0

    def signal(self, what: str) -> None:
        """Start, stop, kill, freeze or thaw pacemaker-remoted. If it does not run, only start has an effect."""
        self._env.log(self.name, "operator", f"{what} remoted")
        if what == "start":
            self._start_daemon()
        elif self.daemon is not None:
            getattr(self.daemon, what)()

    def set_attribute(self, name: str, value: str) -> None:
        """Run `attrd_updater --name NAME --update VALUE` on this host."""
        if self.daemon is None or not self.daemon.update_attribute(name, value):
            self._env.log(self.name, "tool", f"cannot set {name}: not connected to the cluster")

    def _start_daemon(self) -> None:
        boot = self.boot

        def listen() -> None:
            if self.host.is_up_since(boot) and self.daemon is None:
                self._daemon = Daemon(self._env, self.host)

        self._env.agenda.after(LISTEN_US, listen)

    def _on_boot(self, *, starts_workers: bool) -> None:
        if starts_workers:
            self._start_daemon()

    def _on_power_loss(self) -> None:
        if self.daemon is not None:
            self.daemon.kill()

    def pause(self) -> None:
        super().pause()
        if self.daemon is not None:
            self.daemon.work()

    def _on_resume(self) -> None:
        if self.daemon is not None:
            self.daemon.work()


class Guest(RemoteHost, Watcher):
    """A virtual machine or container. It is on while its resource is active, and shares its node's partitions."""

    def __init__(self, world: World, name: str, address: str, resource_id: str) -> None:
        super().__init__(world, name, address)
        self.resource_id = resource_id
        self.carrier: Node | None = None
        """The node on which the guest runs."""

    @property
    def network_name(self) -> str:
        return self.carrier.name if self.carrier else self.name

    @property
    def paused(self) -> bool:
        return self.host.paused or (self.carrier is not None and self.carrier.paused)

    def power_on(self, *, starts_workers: bool = True) -> None:
        if self.carrier is not None:
            super().power_on(starts_workers=starts_workers)

    def agent_ended(self, node: Computer, call: AgentCall, outcome: AgentOutcome) -> None:
        self.resource_changed(call.resource_id)

    def powered_off(self, node: Node) -> None:
        self.resource_changed(self.resource_id)

    def resource_changed(self, resource_id: str) -> None:
        if resource_id != self.resource_id:
            return
        nodes, was_running = self._world.nodes.values(), self.carrier is not None
        self.carrier = next((node for node in nodes if node.agents.state(resource_id) in ("started", "stopping")), None)
        if self.carrier is None:
            self.power_off(f"{resource_id} has ended")
        elif not was_running:
            self.power_on()


def remote_hosts(world: World) -> list[RemoteHost]:
    """Return the remote hosts and guests of this world."""
    return [computer for computer in world.computers.values() if isinstance(computer, RemoteHost)]


def add_remote_host(world: World, name: str) -> None:
    """Add a remote host whose address is its name. It is off. Raises ConfigurationError if the name is taken."""
    _add(world, RemoteHost(world, name, name))


def add_guest(world: World, name: str, resource_id: str, address: str = "") -> None:
    """Add a guest that runs inside this resource. Raises ConfigurationError if the name is taken."""
    guest = Guest(world, name, address or name, resource_id)
    _add(world, guest)
    world.watch(guest)


def _add(world: World, host: RemoteHost) -> None:
    if host.name in world.computers:
        raise ConfigurationError(f"a host named {host.name} exists already")
    world.computers[host.name] = host
