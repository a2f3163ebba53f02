# SPDX-License-Identifier: GPL-2.0-or-later
"""The workers of this node: the state that each receives when it connects, and the routing of their messages."""

from __future__ import annotations

from ha.heartbeat.core.announcements import Announcements
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.incoming import MAX_FRAME_BYTES
from ha.heartbeat.core.modules import CCM, CRMD, HARESOURCES
from ha.heartbeat.core.node_list import NodeList
from ha.heartbeat.core.notifier import STATUS_SUBSCRIBERS, Notifier
from ha.heartbeat.core.own_node import OwnNode
from ha.heartbeat.core.peers import Peers
from ha.heartbeat.core.pings import Pings
from ha.heartbeat.core.sender import Sender
from ha.heartbeat.model.stream import Frame, is_module_name
from ha.heartbeat.msg import (
    Deliver,
    ModuleStatus,
    Transmit,
)
from ha.lib.machine import Local

MANAGERS = (CRMD, HARESOURCES)
"""The workers that can manage resources. A node runs one of them."""


class Workers:
    def __init__(
        self,
        context: Context,
        peers: Peers,
        sender: Sender,
        notifier: Notifier,
        announcements: Announcements,
        node_list: NodeList,
        own_node: OwnNode,
        pings: Pings,
    ) -> None:
        self.context = context
        self.peers = peers
        self.sender = sender
        self.notifier = notifier
        self.announcements = announcements
        self.node_list = node_list
        self.own_node = own_node
        self.pings = pings
        self.manager = CRMD
        """The resource manager that connected last."""
        self.manager_was_here = False
        """A resource manager may have run since the last clean shutdown."""
        self.nothing_runs = False
        """The resource manager has reported that all resources are stopped."""

    def assume_resources_run(self) -> None:
        """Record that a resource manager may have started resources before this worker was started."""
        self.manager_was_here = True

    def on_nothing_runs(self) -> None:
        self.nothing_runs = True

    def leave_blocker(self) -> str:
        """Return why resources may still be running on this node, or "" if none can be."""
        if not self.manager_was_here or self.nothing_runs:
            return ""
        still = "is still running" if self.manager in self.context.modules.up else "has exited"
        return f"the {self.manager} {still} and has not reported that all resources are stopped"

    def on_connected(self, worker: Local, *, has_begun: bool) -> None:
        """Register a worker, send it the current state and its held messages, and notify the other nodes."""
        module = worker.module
        if module in self.context.modules.up:
            self.on_disconnected(module)
        if not is_module_name(module):
            self.context.log("error", f"ignoring a worker with the invalid name {module!a}")
            return
        if module in MANAGERS:
            self.manager = module
            self.manager_was_here, self.nothing_runs = True, False
        if module == HARESOURCES:
            self.node_list.revert_to_ha_cf()
        self.context.modules.on_connected(module)
        if module in STATUS_SUBSCRIBERS and has_begun:
            self.context.send(worker, self.own_node.status())
            for node in self.peers.nodes.values():
                self.context.send(worker, node.status("current state"))
        if module == HARESOURCES:
            self.announcements.release_held()
        if module == CCM and has_begun:
            for ping in self.pings.pings.values():
                self.notifier.send_ping_status(ping.node.name, ping.state)
        for node in self.peers.nodes.values():
            if module in node.modules:
                self.context.send(worker, ModuleStatus(node=node.name, module=module, up=True))
        self.context.modules.release_held(module)
        self.sender.submit_to_all(Frame("up", module))

    def on_disconnected(self, module: str) -> None:
        self.context.modules.on_disconnected(module)
        self.sender.submit_to_all(Frame("down", module))
        self.on_backlog(module, congested=False)

    def on_backlog(self, module: str, congested: bool) -> None:
        """Ask the other nodes to keep their messages for a worker that has fallen behind, or to send them again."""
        if self.context.modules.set_congested(module, congested):
            for node in self.peers.nodes.values():
                self.sender.report_congestion(node)

    def transmit(self, from_module: str, message: Transmit) -> None:
        """Send a worker's message to one node, or to all live nodes including this one."""
        context = self.context
        if len(message.body) > MAX_FRAME_BYTES or not is_module_name(message.to_module):
            context.log(
                "error",
                f"rejecting a message from {from_module} to {message.to_module!a}: it is too large, or the "
                "recipient's name is invalid",
            )
            return
        frame = Frame("message", from_module, message.to_module, message.body)
        if message.to_node in (None, context.node):
            deliver = Deliver(from_node=context.node, from_module=from_module, body=message.body)
            context.modules.deliver(message.to_module, deliver)
        if message.to_node is None:
            for node in self.peers.alive():
                if node.ours:
                    self.sender.submit(node, frame)
        elif message.to_node != context.node:
            self._transmit_to(message.to_node, frame)

    def _transmit_to(self, name: str, frame: Frame) -> None:
        context, node = self.context, self.peers.nodes.get(name)
        if node is None:
            context.log_throttled(
                "to nobody", "warning", f"dropping a message from {frame.from_module} to unknown node {name!a}"
            )
        elif node.alive and node.ours:
            self.sender.submit(node, frame)
        else:
            text = f"dropping a message from {frame.from_module} to node {name} ({node.state})"
            context.log_throttled(f"to {name}", "info", text)
