# SPDX-License-Identifier: GPL-2.0-or-later
"""The other nodes of corosync's node list: their states, their peer daemons and the links to them.

    init     nothing is known: this worker has just started, or is not connected to corosync
    up       the node's transport is in the process group
    active   it has sent its Hello. The state lasts through a restart of that worker
    dead     corosync has lost the node, or its transport has been missing for a deadtime
    left     its transport has ended after its crmd had stopped all resources

These states inform workers and operators. Membership is decided by the worker ccm alone.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from ha.corosync.model.api import Link, Process
from ha.heartbeat.core.failure_reports import FailureReport, FailureReports
from ha.heartbeat.core.modules import CCM, Modules
from ha.heartbeat.msg import LinkStatus, ModuleStatus, NodeLine, NodeState, NodeStatus
from ha.lib.log_events import NodeDead
from ha.lib.machine import Instant, Local, Message, Outbox


class Peer(Struct):
    name: str
    node_id: int
    state: NodeState = "init"
    process: Process | None = None
    """The node's transport, while it is in the group."""
    boot_id: str = ""
    nothing_runs: bool = False
    modules: dict[str, int] = {}
    """The node's connected workers, each with the epoch of its ModuleUp."""
    epoch: int = 0
    """Changes whenever this node resets the channel."""
    links: dict[str, bool] = {}
    alive_since: Instant = 0

    @property
    def is_alive(self) -> bool:
        return self.state in ("up", "active")

    def status(self, evidence: str) -> NodeStatus:
        return NodeStatus(node=self.name, state=self.state, boot_id=self.boot_id, evidence=evidence)

    def line(self, new_since: Instant) -> NodeLine:
        return NodeLine(
            node=self.name, kind="normal", state=self.state, links=dict(self.links), node_id=self.node_id,
            is_new=self.is_alive and self.alive_since > new_since,
        )  # fmt: skip


class Nodes:
    """Holds the peers, and reports each change of one to the log and to this node's workers."""

    def __init__(self, outbox: Outbox, node: str, modules: Modules, reports: FailureReports) -> None:
        self._outbox = outbox
        self._node = node
        self._modules = modules
        self._reports = reports
        self.by_id: dict[int, Peer] = {}

    def __iter__(self) -> Iterator[Peer]:
        return iter(list(self.by_id.values()))

    def named(self, name: str) -> Peer | None:
        return next((peer for peer in self.by_id.values() if peer.name == name), None)

    def reachable(self) -> list[Peer]:
        return [peer for peer in self.by_id.values() if peer.process is not None]

    def set_state(self, peer: Peer, state: NodeState, evidence: str, silent_ms: int | None = None) -> None:
        """Change a peer's state. `silent_ms` estimates how long a dead peer has been silent."""
        if not peer.is_alive:
            peer.alive_since = self._outbox.now
        old, peer.state = peer.state, state
        if old == state:
            return
        event = None
        if state in ("dead", "left"):
            was_up, has_left, is_estimate = old != "init", state == "left", silent_ms is not None
            event = NodeDead(peer.name, was_up, has_left, silent_ms=silent_ms, is_estimate=is_estimate)
        text = f"node {peer.name}: {old} => {state}: {evidence}"
        self._outbox.log("warning" if state == "dead" else "notice", text, event)
        if state == "dead":
            links = tuple(f"link {name}: {'up' if is_up else 'dead'}" for name, is_up in peer.links.items())
            self._reports.kept.append(FailureReport(self._outbox.now, self._node, peer.name, evidence, links, 0))
        self._notify(CCM, peer.status(evidence))
        if not peer.is_alive:
            self.mark_modules_down(peer)

    def mark_module_up(self, peer: Peer, module: str, epoch: int) -> None:
        """Report a peer daemon as connected. In a new epoch, report it as disconnected first."""
        if peer.modules.get(module) != epoch:
            self.mark_module_down(peer, module)
            peer.modules[module] = epoch
            self._notify(module, ModuleStatus(node=peer.name, module=module, up=True))

    def mark_module_down(self, peer: Peer, module: str) -> None:
        if peer.modules.pop(module, None) is not None:
            self._notify(module, ModuleStatus(node=peer.name, module=module, up=False))

    def mark_modules_down(self, peer: Peer) -> None:
        for module in list(peer.modules):
            self.mark_module_down(peer, module)

    def on_links(self, links: tuple[Link, ...]) -> None:
        for peer in self:
            before = peer.links
            peer.links = {str(link.number): link.is_connected for link in links if link.node_id == peer.node_id}
            for name, is_up in peer.links.items():
                if is_up != before.get(name, False):
                    text = f"link {name} to node {peer.name} is {'up' if is_up else 'dead'}"
                    self._outbox.log("info" if is_up else "warning", text)
                    self._notify(CCM, LinkStatus(node=peer.name, link=name, up=is_up))

    def _notify(self, module: str, message: Message) -> None:
        if module in self._modules.up:
            self._outbox.send(Local(module), message)
