# SPDX-License-Identifier: GPL-2.0-or-later
"""The part of corosync's configuration that the cluster depends on, as cmap or corosync.conf gives it."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ha.ccm.msg import LayerSettings


class Node(Struct, frozen=True):
    """An entry of corosync's node list."""

    name: str
    """In lower case."""
    node_id: int
    votes: int = 1
    naming: Literal["listed", "learned", "placeholder"] = "listed"
    """Whether the node list has the name, or the node has announced it, or it is not known yet."""


class Device(Struct, frozen=True):
    """A quorum device, such as corosync-qdevice."""

    votes: int = 1
    sync_timeout_ms: int = 30_000
    """How long a new ring may wait for the device's vote. Nothing can be sent meanwhile."""


class Settings(Struct, frozen=True):
    cluster: str
    nodes: tuple[Node, ...]
    token_ms: int
    """The token timeout in effect, which includes `token_coefficient`."""
    consensus_ms: int
    two_node: bool = False
    device: Device | None = None

    @property
    def deadtime_ms(self) -> int:
        """Return the time from the loss of a node to the new ring."""
        return self.token_ms + self.consensus_ms

    @property
    def device_wait_ms(self) -> int:
        """Return how much later than its new ring a partition may learn that it has no quorum."""
        return 0 if self.device is None else self.device.sync_timeout_ms

    def names(self) -> dict[int, str]:
        return {node.node_id: node.name for node in self.nodes}

    def votes(self) -> dict[str, int]:
        return {node.name: node.votes for node in self.nodes}


def layer_settings(settings: Settings) -> LayerSettings:
    return LayerSettings(
        layer="corosync",
        cluster=settings.cluster,
        node_ids={node.name: node.node_id for node in settings.nodes},
        deadtime_ms=settings.deadtime_ms,
        has_tie_breaker=settings.device is not None,
        tie_breaker_wait_ms=settings.device_wait_ms,
        has_two_node_rule=settings.two_node,
    )
