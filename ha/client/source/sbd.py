# SPDX-License-Identifier: GPL-2.0-or-later
"""What `ha status` reports about nodes without the sbd daemon that their fence device needs."""

from __future__ import annotations

from collections.abc import Iterator

from ha.pe.model.cluster import Cluster


def sbd_node_findings(cluster: Cluster) -> Iterator[tuple[str, str]]:
    """Yield (problem, remedy) for each online node that lacks the sbd daemon."""
    for node in cluster.nodes:
        if node.online and node.lacks_sbd:
            yield (
                f"no sbd daemon on {node.name} watches the fencing disk: no resources start there",
                "to see how to start it: ha fencing status",
            )
