# SPDX-License-Identifier: GPL-2.0-or-later
"""Ties heartbeat.service to corosync.service while the node runs on corosync.

Problem. corosync.service stops its daemon by force, and its package restarts it at every upgrade. A node that is still
running then drops out of the cluster and is fenced. A node on the built-in layer must not depend on corosync, though.

Rule. Each start and reload writes or removes a drop-in with `PartOf=corosync.service`, by which systemd passes a stop
or restart of corosync on to the node. A generator would miss a layer that was chosen since the last daemon-reload.
`Requires=` would outlive a move to the built-in layer for one start, and fail that start without corosync.

Source: systemd.unit(5).
"""

from __future__ import annotations

import os
import subprocess
import sys

from ha.lib import whole_file
from ha.rmd.io.mode import cluster_layer
from ha.rmd.io.systemd import VARIABLES as SYSTEMD_VARIABLES
from ha.root import Root

UNITS = "/run/systemd/system"
"""This folder exists if systemd runs the machine (sd_booted(3))."""
DROP_IN = "heartbeat.service.d/corosync.conf"
COROSYNC = "corosync.service"

_TEXT = f"# Written by rmd, because this node runs on corosync.\n[Unit]\nPartOf={COROSYNC}\n"


def follow_layer(root: Root, *, start_corosync: bool = False) -> None:
    """Make the node's unit depend on corosync's if that is its cluster layer, and independent of it otherwise.

    A failure is printed, and does not keep the node from running. A node with its own root directory has no unit.
    """
    if root.prefix or os.geteuid() != 0 or not os.path.isdir(UNITS):
        return
    is_on_corosync = cluster_layer(root) == "corosync"
    try:
        if is_on_corosync:
            _tie(root)
        else:
            _untie(root)
    except OSError as error:
        consequence = "may get this node fenced" if is_on_corosync else "may still stop this node"
        print(f"rmd: cannot update {UNITS}/{DROP_IN}: {error.strerror}; stopping corosync {consequence}",
              file=sys.stderr)  # fmt: skip
    if is_on_corosync and start_corosync:
        try:
            _systemctl("start", "--job-mode=fail", COROSYNC)  # this mode does not cancel an operator's stop
        except OSError as error:  # the check of the start decides, because corosync may run outside its unit
            print(f"rmd: {error.strerror}", file=sys.stderr)


def _tie(root: Root) -> None:
    path = root.path(UNITS) / DROP_IN
    if path.exists() and COROSYNC in _systemctl("show", "--value", "--property=PartOf", "heartbeat.service").split():
        return
    path.parent.mkdir(exist_ok=True)
    whole_file.replace(path, _TEXT.encode(), mode=0o644, durable=False)
    _systemctl("daemon-reload")


def _untie(root: Root) -> None:
    path = root.path(UNITS) / DROP_IN
    if path.exists():
        path.unlink()
        _systemctl("daemon-reload")


def _systemctl(*arguments: str) -> str:
    """Run systemctl and return its output. Raises OSError."""
    # With NOTIFY_SOCKET, systemctl would report its own exit status as the node's.
    environment = {name: value for name, value in os.environ.items() if name not in SYSTEMD_VARIABLES}
    done = subprocess.run(
        ["systemctl", *arguments], env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True,
        errors="replace", check=False,
    )  # fmt: skip
    if done.returncode:
        raise OSError(0, f"systemctl {' '.join(arguments)} failed: {' '.join(done.stderr.split())}")
    return done.stdout
