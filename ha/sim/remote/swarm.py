# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's runs with remote nodes. To converge, every remote node must also be online over exactly one connection.

In runs of the profile "workers", resources must stay untouched while workers die and connections migrate. The promoted
role depends on a score that a tool on the remote host has set, so losing that score is a violation too.
"""

from __future__ import annotations

from collections.abc import Callable

from lxml import etree

from ha.sim.administrators import USUAL, meta_xml
from ha.sim.configuration import to_xml
from ha.sim.guarantees import NoRestarts
from ha.sim.monitoring import Monitor, agent_monitors, monitor_intervals
from ha.sim.plan import REPLICA, Plan
from ha.sim.remote.faults import hit_connection_worker
from ha.sim.remote.hosts import Guest, add_guest, add_remote_host, remote_hosts
from ha.sim.swarm import MakeWorld, Swarm

GUEST, GUEST_RESOURCE = "g1", "box"
RECOVERY_MS = 10_000


def configuration_of(plan: Plan) -> list[str]:
    """Return the lines that add the remote nodes and the guest of a plan, and that place resources on them."""
    reconnect = " params reconnect_interval=20s" * plan.reconnects
    names = _names(plan)
    lines = [
        *(f"primitive {name} ocf:pacemaker:remote{reconnect} {plan.monitor(10)} timeout=10s" for name in names),
        *(f"node {name}:remote" for name in names + [GUEST] * plan.has_guest),
        f"location web-home web 100: {names[0]}",
        f"location site-home site 200: {names[0]}",
        f"location db-home db 100: {GUEST if plan.has_guest else names[-1]}",
    ]
    if plan.profile == "workers":  # otherwise a connection that migrates makes the scheduler rebalance resources
        lines.append("rsc_defaults resource-stickiness=50")
    if plan.has_guest:
        meta = f"remote-node={GUEST}" + " allow-migrate=true remote-allow-migrate=true" * plan.migrates_guest
        lines.append(f"primitive {GUEST_RESOURCE} ocf:heartbeat:Dummy meta {meta} {plan.monitor(10)}")
    return lines


def _names(plan: Plan) -> list[str]:
    return [f"r{number}" for number in range(1, plan.remotes + 1)]


class RemoteSwarm(Swarm):
    """Runs one seed whose plan has remote nodes."""

    def __init__(
        self, seed: int, make_world: MakeWorld, configuration: Callable[[Plan], list[str]], layer: str = "heartbeat"
    ) -> None:
        super().__init__(seed, make_world, lambda plan: configuration(plan) + configuration_of(plan), layer)
        for name in _names(self.plan):
            add_remote_host(self.world, name)
        if self.plan.has_guest:
            add_guest(self.world, GUEST, GUEST_RESOURCE)
        self._hosts = remote_hosts(self.world)
        self.context.resources = tuple(name for name in self.resources if name != GUEST_RESOURCE or self._is_rough)

    @property
    def _is_rough(self) -> bool:
        return self.plan.profile != "workers"

    def _begin(self) -> None:
        super()._begin()
        if self.plan.promotions:
            host = self._hosts[0]
            host.set_attribute(f"master-{REPLICA}", "10000" if self.plan.rounds else "1000")  # more than stickiness
            self.world.run_for(1_000)
            self._settle()
            assert host.agents.may_be_promoted(REPLICA), f"the promotion score of {host.name} has no effect"

    def _inject_faults(self) -> None:
        super()._inject_faults()
        if not self._is_rough and self.plan.fencing and self.plan.nodes > 2 and not self.plan.has_guest:
            self._lose_connection_host()

    def _lose_connection_host(self) -> None:
        """Power off a connection host that runs nothing else to recover. That must restart nothing either."""
        self._heal()
        node = self.cluster.node(self._hosts[0].connection_hosts()[0])
        if set(node.agents.states) <= {REPLICA}:
            node.power_off("pulled plug")
            self.context.later(0, RECOVERY_MS // 5, lambda: hit_connection_worker(self.context))
            self.world.run_for(RECOVERY_MS)
            self._watcher(NoRestarts).armed = False  # the node starts its clone instance when it returns

    def _switch_on(self) -> None:
        super()._switch_on()
        for host in self._hosts:
            host.resume()
            host.power_on()
            if host.powered and (host.daemon is None or host.daemon.is_frozen):
                host.signal("start" if host.daemon is None else "thaw")

    def _take_nodes_back(self) -> None:
        """Also revert the changes to remote nodes, and clean up: a connection's start may have failed everywhere."""
        super()._take_nodes_back()
        if not self._is_rough:
            return
        first = self.counted()[0]
        self._settle(resources=False)
        lines = [f"node {host.name}:remote standby=off maintenance=off" for host in self._hosts]
        metas = "".join(meta_xml(host.name, USUAL) for host in self._hosts if not isinstance(host, Guest))
        for xml in (to_xml(lines), f"<configuration><resources>{metas}</resources></configuration>"):
            written = self.cluster.configure(first, xml)
            assert written.outcome == "committed", f"a change of the remote nodes is refused: {written.reason}"
        self._settle(resources=False)
        self.cluster.clean_up("", first, only_failed=True)

    def _wrong(self, resources: bool) -> list[str]:
        return super()._wrong(resources) or (self._wrong_remotes() if resources else [])

    def _wrong_remotes(self) -> list[str]:
        wrong = []
        for host in self._hosts:
            state = self._node_state(self.counted()[0], host.name)
            if host.daemon is None or len(host.connection_hosts()) != 1:
                wrong.append(f"{host.name} has connections from {host.connection_hosts()}")
            elif state is None or state.get("in_ccm") != "true":
                wrong.append(f"{host.name} is connected, but offline in the status")
        return wrong

    def _monitors(self, cib: etree._Element) -> list[Monitor]:
        """Add the resources on the connected remote hosts, and the connections, whose monitors reach the daemon."""
        connected = [host for host in self._hosts if host.connection_hosts()]
        connections = [
            Monitor(f"the connection to {host.name}", interval_ms, host.pokes)
            for host in connected
            for interval_ms in monitor_intervals(cib, host.name)
        ]
        return super()._monitors(cib) + agent_monitors(cib, connected) + connections

    def executors(self) -> tuple[str, ...]:
        return (*self.counted(), *(host.name for host in self._hosts if host.connection_hosts()))
