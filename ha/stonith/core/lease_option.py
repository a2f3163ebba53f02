# SPDX-License-Identifier: GPL-2.0-or-later
"""Builds the message from which the local crmd learns whether this node is to hold its watchdog's lease."""

from __future__ import annotations

from ha.stonith.core.cluster import Cluster
from ha.stonith.core.registry import Registry
from ha.stonith.model.watchdog_reliance import NEEDS_QUORUM, why_no_peer_relies
from ha.stonith.msg import SelfFencingOption


def self_fencing_option(registry: Registry, cluster: Cluster) -> SelfFencingOption:
    configuration, node = registry.configuration, cluster.node
    reason = why_no_peer_relies(configuration, node, peers_have_quorum=cluster.has_quorum_without(node))
    return SelfFencingOption(
        wait_ms=configuration.options.watchdog_wait_ms,
        # A pair without a fence device has no lease. Without have-watchdog, it would manage no resource either.
        in_force=bool(registry.armed()) or reason == NEEDS_QUORUM,
        why_no_lease=reason if reason or cluster.members else None,
        panics=configuration.options.panics,
    )
