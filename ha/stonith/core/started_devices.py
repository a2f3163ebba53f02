# SPDX-License-Identifier: GPL-2.0-or-later
"""Knows on which nodes each fence device is started. Those nodes monitor it, so they are the first to use it."""

from __future__ import annotations

from collections.abc import Collection

from ha.lib.machine import Everyone, Execute, Outbox, Remote
from ha.stonith.core.cluster import EVERY_STONITHD
from ha.stonith.model.execution import KeepFenceRecord
from ha.stonith.model.records import REGISTERED, Registered, decode, encode
from ha.stonith.msg import SelfFencers


class StartedDevices:
    def __init__(self, outbox: Outbox, node: str) -> None:
        self._outbox, self._node = outbox, node
        self._own: set[str] = set()
        self._of_peers: dict[str, frozenset[str]] = {}

    def is_started_here(self, device_id: str) -> bool:
        return device_id in self._own

    def nodes_of(self, device_id: str) -> set[str]:
        peers = {node for node, devices in self._of_peers.items() if device_id in devices}
        return peers | {self._node} if device_id in self._own else peers

    def restore(self, data: bytes) -> None:
        """Load this node's devices from the previous stonithd's record. Raises RecordError."""
        self._own = set(decode(data, Registered).devices)

    def set_started(self, device_id: str, is_started: bool) -> None:
        """Mark a device as started or stopped on this node. A change is saved and sent to all nodes."""
        if is_started == (device_id in self._own):
            return
        (self._own.add if is_started else self._own.discard)(device_id)
        record = KeepFenceRecord(name=REGISTERED, data=encode(Registered(sorted(self._own))))
        self._outbox.emit(Execute("keep registered", record))
        self._send(EVERY_STONITHD)

    def send_to_peer(self, node: str) -> None:
        if self._own:
            self._send(Remote(node, "stonithd"))

    def _send(self, receiver: Remote | Everyone) -> None:
        self._outbox.send(receiver, SelfFencers(known=[], started_devices=tuple(sorted(self._own))))

    def on_report(self, node: str, devices: tuple[str, ...] | None) -> None:
        if devices is not None and node != self._node:
            self._of_peers[node] = frozenset(devices)

    def on_nodes_lost(self, nodes: Collection[str]) -> None:
        self._of_peers = {node: devices for node, devices in self._of_peers.items() if node not in nodes}
