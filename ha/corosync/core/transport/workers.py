# SPDX-License-Identifier: GPL-2.0-or-later
"""The workers of this node: the state that each receives when it connects, and the routing of their messages."""

from __future__ import annotations

from ha.corosync.core.transport.channels import Channels
from ha.corosync.core.transport.frames import Data
from ha.corosync.core.transport.nodes import Nodes
from ha.heartbeat.core.incoming import MAX_FRAME_BYTES
from ha.heartbeat.core.modules import CCM, CRMD, HEARTBEAT, Modules
from ha.heartbeat.core.throttle import Throttle
from ha.heartbeat.model.stream import is_module_name
from ha.heartbeat.msg import Deliver, ModuleStatus, NodeStatus, NothingRuns, Transmit
from ha.lib.machine import Local, Message, Outbox


class Workers:
    def __init__(self, outbox: Outbox, own: NodeStatus, modules: Modules, nodes: Nodes, channels: Channels) -> None:
        self._outbox = outbox
        self._throttle = Throttle(outbox)
        self._own = own
        self._modules = modules
        self._nodes = nodes
        self._channels = channels
        self._crmd_report: Message | None = None
        """What ccm must know of the local crmd: that it has connected and may run resources, or NothingRuns."""

    def on_connected(self, module: str) -> None:
        """Register a worker, send it the current state and its held messages, and notify the other nodes."""
        if not is_module_name(module):
            self._outbox.log("error", f"ignoring a worker with the invalid name {module!a}")
            return
        self.on_disconnected(module)
        self._modules.on_connected(module)
        if module == CRMD:
            self._report_crmd(ModuleStatus(node=self._own.node, module=CRMD, up=True))
        if module == CCM:
            for status in [self._own, *(peer.status("current state") for peer in self._nodes)]:
                self._outbox.send(Local(CCM), status)
            if self._crmd_report is not None:
                self._outbox.send(Local(CCM), self._crmd_report)
        for peer in self._nodes:
            if module in peer.modules:
                self._outbox.send(Local(module), ModuleStatus(node=peer.name, module=module, up=True))
        self._modules.release_held(module)
        self._channels.announce_connected(module)

    def on_disconnected(self, module: str) -> None:
        if module in self._modules.up:
            self._modules.on_disconnected(module)
            self._channels.announce_disconnected(module)
            self.on_backlog(module, congested=False)

    def on_backlog(self, module: str, congested: bool) -> None:
        """Ask the other nodes to keep their messages for a worker that has fallen behind, or to send them again."""
        if self._modules.set_congested(module, congested):
            self._channels.announce_state()

    def on_nothing_runs(self) -> None:
        self._report_crmd(NothingRuns())

    def _report_crmd(self, report: Message) -> None:
        self._crmd_report = report
        if CCM in self._modules.up:
            self._outbox.send(Local(CCM), report)
        if self._channels.nothing_runs != isinstance(report, NothingRuns):
            self._channels.nothing_runs = not self._channels.nothing_runs
            self._channels.announce_state()

    def transmit(self, module: str, message: Transmit) -> None:
        """Send a worker's message to one node, or to all reachable nodes including this one."""
        to_node, to_module, body = message.to_node, message.to_module, message.body
        if len(body) > MAX_FRAME_BYTES or to_module == HEARTBEAT or not all(map(is_module_name, (module, to_module))):
            text = f"rejecting a message from {module} to {to_module!a}: it is too large, or the recipient is invalid"
            self._outbox.log("error", text)
            return
        if to_node in (None, self._own.node):
            self._modules.deliver(to_module, Deliver(from_node=self._own.node, from_module=module, body=body))
        if to_node is None:
            self._channels.send(None, Data(module, to_module), body)
        elif to_node != self._own.node:
            self._transmit_to(to_node, Data(module, to_module), body)

    def _transmit_to(self, name: str, header: Data, body: bytes) -> None:
        peer = self._nodes.named(name)
        if peer is not None and peer.process is not None:
            self._channels.send(peer, header, body)
        else:
            why = "it is not in corosync's node list" if peer is None else "it is unreachable"
            self._throttle.log(f"to {name}", "info", f"dropping a message from {header.module} to node {name!a}: {why}")
