# SPDX-License-Identifier: GPL-2.0-or-later
"""Completes the running corosync's settings with the names that its node list lacks. Every function here can block."""

from __future__ import annotations

from ha.corosync.io import saved_settings
from ha.corosync.io.announcements import Announcements
from ha.corosync.io.libraries import CorosyncError
from ha.corosync.model.names import with_names
from ha.corosync.model.settings import Settings
from ha.root import Root


class Naming:
    def __init__(self, root: Root, node: str, node_id: int) -> None:
        self._node, self._node_id = node, node_id
        self._latest = saved_settings.load(root)
        self._announcements: Announcements | None = None

    def close(self) -> None:
        if self._announcements is not None:
            self._announcements.close()

    def admitted(self, settings: Settings) -> Settings:
        """Like `complete`, for a node that is about to join. Raises CorosyncError unless it may join under its name."""
        entry = next((node for node in settings.nodes if node.node_id == self._node_id), None)
        if entry is None or entry.naming == "listed":
            _require_listed_name(self._node, self._node_id, settings)
            return self.complete(settings)
        others = with_names(settings, self._open().read(), None).names()
        if owner := next((each for each, name in others.items() if name == self._node and each != self._node_id), None):
            raise CorosyncError(
                f"the node with nodeid {owner} is named {self._node} too, so this node cannot join the cluster. "
                "Give it another host name, or a `name` in corosync.conf"
            )
        completed = self.complete(settings)
        _require_listed_name(self._node, self._node_id, completed)
        return completed

    def complete(self, settings: Settings) -> Settings:
        """Return the settings with every name that is known. If they do not name this node, announce its name."""
        unnamed = {node.node_id for node in settings.nodes if node.naming != "listed"}
        if self._node_id in unnamed:
            self._open().announce(self._node)
        if unnamed:
            own = {self._node_id: self._node}
            settings = with_names(settings, own | self._open().read() | own, self._latest)
        self._latest = settings
        return settings

    def _open(self) -> Announcements:
        if self._announcements is None:
            self._announcements = Announcements()
        return self._announcements


def _require_listed_name(node: str, node_id: int, settings: Settings) -> None:
    listed = settings.names().get(node_id)
    if listed != node:
        raise CorosyncError(
            f"this node is named {node}, but corosync's node list names it {listed} (nodeid {node_id}), so it cannot "
            f"join the cluster. Set `name: {node}` for that node in corosync.conf on all nodes and restart corosync, "
            f"or write {listed} into /etc/ha.d/nodeinfo"
        )
