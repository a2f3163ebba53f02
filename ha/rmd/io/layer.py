# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps a running node on the cluster layer that it started on, and checks that its configuration fits that layer."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Mapping

from ha.lib import whole_file
from ha.lib.directives import ConfigError
from ha.rmd.io.mode import asks_for_haresources, cluster_layer, configured_layer, node_name_at_start
from ha.rmd.io.pidfile import holder
from ha.rmd.model import worker_function
from ha.root import LAYER_IN_USE, Root, layer_in_use, shipped

_PACKAGES = {"heartbeat": ("ha.heartbeat.", "ha.ccm."), "corosync": ("ha.corosync.",)}
"""The packages with the entry points of each cluster layer."""


def record_layer(root: Root) -> None:
    """Record the node's cluster layer until `forget_layer`. Raises OSError."""
    whole_file.replace(root.run_dir / LAYER_IN_USE, f"{cluster_layer(root)}\n".encode(), mode=0o644, durable=False)


def forget_layer(root: Root) -> None:
    with contextlib.suppress(OSError):  # preparing the run directory reports why it is unusable
        (root.run_dir / LAYER_IN_USE).unlink()


def check_layer(root: Root) -> None:
    """Raise ConfigError if the node cannot start on its configured layer, or runs on the other one. Raises RootError.

    The record of a node that was killed is removed.
    """
    configured, running = configured_layer(root), layer_in_use(root)
    pid_file = root.run_dir / "rmd.pid"
    if os.access(pid_file, os.W_OK) and holder(pid_file) is not None:
        running = running or "heartbeat"  # release 0.1.0 records no layer
    elif os.access(root.run_dir, os.W_OK):
        forget_layer(root)
        running = None
    if running not in (None, configured):
        raise ConfigError(
            f"{root.ha_cf}: this node runs on {running}, and a reload cannot move it to {configured}: ",
            "restore the file, or stop every node and then start them again",
        )
    if configured == "corosync" and asks_for_haresources(root):
        raise ConfigError(
            f"{root.config_dir / 'haresources'}: haresources mode does not work on corosync: ",
            "convert the file with `ha config convert haresources` and write `crm on` in ha.cf, or remove the "
            "cluster_layer line",
        )
    if configured == "corosync" and running is None:
        node_name_at_start(root)


def check_entry_points(root: Root, commands: Mapping[str, str]) -> None:
    """Raise ConfigError if a stanza, given by its name and command, starts a worker of the other cluster layer."""
    layer = cluster_layer(root)
    other = "heartbeat" if layer == "corosync" else "corosync"
    for name, command in commands.items():
        function = worker_function(command)
        if function is not None and function.module.startswith(_PACKAGES[other]):
            source = shipped("supervisor.d") / ("corosync" if layer == "corosync" else "")
            raise ConfigError(
                f"{root.supervisor_dir}: the stanza {name} runs {command}, but this node's cluster layer is {layer}: ",
                f"copy 030-heartbeat.conf and 040-ccm.conf from {source}, or write `cluster_layer {other}` in ha.cf",
            )
