# SPDX-License-Identifier: GPL-2.0-or-later
"""Notifications to this node's workers and API clients about nodes, links, ping nodes and remote modules."""

from __future__ import annotations

from ha.heartbeat.core.api import Api
from ha.heartbeat.core.context import Context
from ha.heartbeat.core.modules import CCM, HARESOURCES
from ha.heartbeat.core.nodes import Node
from ha.heartbeat.core.pings import PingState
from ha.heartbeat.msg import (
    LinkStatus,
    ModuleStatus,
    NodeStatus,
    PingStatus,
)
from ha.lib.machine import Local

STATUS_SUBSCRIBERS = (CCM, HARESOURCES)
"""The workers that receive NodeStatus."""


class Notifier:
    def __init__(self, context: Context, api: Api) -> None:
        self.context = context
        self.api = api

    def send_node_status(self, status: NodeStatus) -> None:
        for module in STATUS_SUBSCRIBERS:
            if module in self.context.modules.up:
                self.context.send(Local(module), status)

    def link_changed(self, node: Node, link: str, up: bool) -> None:
        self.api.link_changed(node, link, up)
        if CCM in self.context.modules.up:
            self.context.send(Local(CCM), LinkStatus(node=node.name, link=link, up=up))

    def mark_modules_down(self, node: Node) -> None:
        """Forget the modules that were connected on a remote node, and report each of them as down."""
        modules, node.modules = node.modules, {}
        for module in modules:
            self.module_changed(node, module, up=False)

    def module_changed(self, node: Node, module: str, up: bool) -> None:
        status = ModuleStatus(node=node.name, module=module, up=up)
        self.api.module_changed(status)
        if module in self.context.modules.up:
            self.context.send(Local(module), status)

    def ping_changed(self, name: str, state: PingState) -> None:
        self.api.ping_changed(name, state)
        if CCM in self.context.modules.up:
            self.send_ping_status(name, state)

    def send_ping_status(self, name: str, state: PingState) -> None:
        status = PingStatus(name=name, up=state == "ping")
        self.context.send(Local(CCM), status)

    def node_changed(self, status: NodeStatus) -> None:
        """Send a node's new status to the workers and to the API clients."""
        self.send_node_status(status)
        self.api.node_changed(status.node)
