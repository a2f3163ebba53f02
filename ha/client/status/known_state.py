# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps the commands that show where resources run from repeating what a starting node has only read from its disk."""

from __future__ import annotations

from ha.client.source.cib_choice import chosen_file
from ha.pe.model.cluster import Cluster
from ha.root import Root


def as_far_as_known(root: Root, cluster: Cluster) -> Cluster:
    """Return the cluster without the state from before a power cut, or `cluster` itself if it has none."""
    if chosen_file() is not None:
        return cluster
    from ha.client.status.startup import ask_for_start, without_stored_state  # a file needs no worker's messages

    start = ask_for_start(root, cluster)
    return cluster if start is None else without_stored_state(cluster, start, root.node_name())
