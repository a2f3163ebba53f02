# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out how a node runs: on which cluster layer, and with a CRM or in haresources mode."""

from __future__ import annotations

import os
from typing import Literal, TypeAlias

from ha.lib.directives import FALSE_WORDS, Directive, directives
from ha.lib.saved_text import MAX_CONFIG_BYTES, ConfigError, decoded_with_raw_bytes
from ha.root import Root, layer_in_use

ClusterLayer: TypeAlias = Literal["heartbeat", "corosync"]


def cluster_layer(root: Root) -> ClusterLayer:
    """Return the node's cluster layer. A running node keeps the one that it started on, even if its files change."""
    return layer_in_use(root) or configured_layer(root)


def configured_layer(root: Root) -> ClusterLayer:
    """Return the cluster layer of the node's next start.

    ha.cf decides. Without one, a corosync.conf selects corosync, unless it is Debian's unedited example or the node has
    stanzas of its own. An invalid corosync.conf selects it too, so that its mistakes are reported.
    """
    if os.path.lexists(f"{root.prefix}/etc/ha.d/ha.cf"):
        named = [line.value.lower() for line in ha_cf_directives(root) if line.name == "cluster_layer"]
        return "corosync" if "corosync" in named else "heartbeat"
    if os.path.isdir(root.supervisor_dir) or not os.path.exists(root.corosync_conf):
        return "heartbeat"
    from ha.corosync.io.conf import is_example  # a node on heartbeat does not load ha.corosync

    return "heartbeat" if is_example(root) else "corosync"


def node_name_at_start(root: Root) -> str:
    """Return the name with which the node starts. Raises RootError, and ConfigError if corosync.conf lacks the node."""
    if configured_layer(root) == "heartbeat":
        return root.node_name(anew=True)
    from ha.corosync.io.active import own_name

    return own_name(root)


def haresources_mode(root: Root) -> bool:
    """Return True if the node has no CRM. On corosync it always has one."""
    return asks_for_haresources(root) and cluster_layer(root) == "heartbeat"


def asks_for_haresources(root: Root) -> bool:
    """Return True if haresources exists, and ha.cf does not enable the CRM, as in Heartbeat 3.0.6.

    Errors in ha.cf are ignored here, because the heartbeat worker reports them.
    """
    folder = f"{root.prefix}/etc/ha.d"
    if not os.path.isfile(f"{folder}/haresources") or not os.path.isfile(f"{folder}/ha.cf"):
        return False
    modes = [line.value.split()[0].lower() for line in ha_cf_directives(root) if line.name in ("crm", "pacemaker")]
    return not modes or modes[0] in FALSE_WORDS


def ha_cf_directives(root: Root) -> list[Directive]:
    """Return the lines of ha.cf that have a value, or none if it cannot be read: the heartbeat worker reports that."""
    path = f"{root.prefix}/etc/ha.d/ha.cf"
    try:
        with open(path, "rb") as file:
            text = decoded_with_raw_bytes(file.read(MAX_CONFIG_BYTES + 1), path)
        return [line for line in directives(text.encode(errors="replace").decode(), path) if line.value]
    except (OSError, ConfigError):
        return []
