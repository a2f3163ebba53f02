# SPDX-License-Identifier: GPL-2.0-or-later
"""Reservation keys for fence_scsi on the built-in cluster layer. On corosync the agent needs no help.

fence_scsi builds a node's key from the cluster name and the node's position in the node list, and asks
corosync-cmapctl for both. We point it to resource.d/lib/cmapctl instead, which answers from its environment.

All nodes must compute the same key for a target: the agent reports success for a key that is not registered. The order
of the node lines and the cluster name may differ between the nodes' ha.cf files, so the default key depends on the
node's name alone. Only key_value=hash uses the real cluster name, which gives the same keys as under Corosync.
"""

from __future__ import annotations

import hashlib
import shlex
from collections.abc import Mapping

from ha.heartbeat.io.config import load
from ha.heartbeat.model.ha_cf import HaCfError
from ha.rmd.io.mode import cluster_layer
from ha.root import Root, shipped

FENCE_SCSI = "fence_scsi"
COROSYNC_CMAPCTL = "/usr/sbin/corosync-cmapctl"
FIXED_CLUSTER_NAME = "linux-ha"
NODE_NUMBERS = 10**12
"""A key has 16 hexadecimal digits. The agent takes 4 from the cluster name and appends the number in decimal."""


class ClusterNameError(ValueError):
    """The cluster name cannot be read from ha.cf."""


def node_number(node: str) -> int:
    """Return the number that stands for the node's position. Disks store it, so it must never change."""
    return int.from_bytes(hashlib.sha256(node.encode()).digest()) % NODE_NUMBERS


def key_source(
    root: Root, agent: str, target: str, options: Mapping[str, str]
) -> tuple[dict[str, str], dict[str, str]]:
    """Return the options and environment variables that let fence_scsi build the target's key.

    Both are empty for other agents, for a device with its own key or program, and on corosync, where the keys must be
    those that the agent has registered under Pacemaker. Raises ClusterNameError.
    """
    given = {name.replace("-", "_"): value for name, value in options.items() if value}
    has_own_source = "key" in given or given.get("corosync_cmap_path", COROSYNC_CMAPCTL) != COROSYNC_CMAPCTL
    if agent != FENCE_SCSI or not target or has_own_source or cluster_layer(root) == "corosync":
        return {}, {}
    variables = {
        "HA_SCSI_CLUSTER": _cluster_name(root) if given.get("key_value") == "hash" else FIXED_CLUSTER_NAME,
        "HA_SCSI_NODE": given.get("nodename", target),
        "HA_SCSI_NODE_NUMBER": str(node_number(target)),
    }
    return {"corosync_cmap_path": shlex.join(["/bin/sh", str(shipped("resource.d") / "lib" / "cmapctl")])}, variables


def _cluster_name(root: Root) -> str:
    try:
        return load(root).cluster
    except HaCfError as error:
        raise ClusterNameError(f"key_value=hash needs the cluster name: {'; '.join(error.problems)}") from error
