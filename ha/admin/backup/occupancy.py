# SPDX-License-Identifier: GPL-2.0-or-later
"""The files by which a machine belongs to a cluster. Only a machine without them is made a node."""

from __future__ import annotations

import os
from pathlib import Path

from ha.cib.io import pacemaker_folder
from ha.corosync.io.conf import is_example
from ha.rmd.io.mode import ClusterLayer
from ha.root import Root

RESTORE_RECORD, NEWCOMER_RECORD, DESTRUCTION_RECORD = "restoring", "newcomer.json", "destroying.json"


def cluster_files(root: Root) -> list[Path]:
    """Return those of a node's own files that exist."""
    stored = (root.cib_dir / "cib.xml", root.cib_dir / "journal")
    records = (root.state_dir / name for name in (RESTORE_RECORD, NEWCOMER_RECORD))
    return [path for path in (root.ha_cf, root.authkeys, *stored, *records) if os.path.lexists(path)]


def occupying_files(root: Root, layer: ClusterLayer) -> list[Path]:
    """Return the files that are in the way of a new node on this cluster layer."""
    paths = [root.state_dir / DESTRUCTION_RECORD]
    if layer == "corosync":  # the node would take over a newer CIB from Pacemaker's folder
        paths += [root.path(pacemaker_folder.FOLDER) / "cib.xml", *([] if is_example(root) else [root.corosync_conf])]
    return [*cluster_files(root), *filter(Path.exists, paths)]
