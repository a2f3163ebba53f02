# SPDX-License-Identifier: GPL-2.0-or-later
"""The cib worker: replicates the CIB, stores it on disk, and publishes it in shared memory."""

from __future__ import annotations

import os
from functools import partial

from ha.cib import schema
from ha.cib.core.machine import build
from ha.cib.io.pacemaker_folder import PacemakerFolder
from ha.cib.io.store import StoreAdapter
from ha.rmd.io.mode import cluster_layer
from ha.rmd.msg import PAIR_VARIABLE
from ha.root import Root
from ha.shell.beats import BeatTimes
from ha.shell.worker import run_worker

BEAT = BeatTimes()

# Compile the schema when rmd imports this module, before it forks. The worker must not read package files later: it
# may lack the permission, or the package may have been upgraded by then.
schema.load().prepare()


def main(root: Root) -> int:
    """Run the worker until rmd stops it, and return the exit status."""
    settings = {"node": root.node_name(), "folder": str(root.cib_dir)}
    pacemaker = None
    if cluster_layer(root) == "corosync":
        run = os.environ.get(PAIR_VARIABLE) or str(os.getpid())
        pacemaker = PacemakerFolder(root, run, partial(_node_ids, root))
    adapter = StoreAdapter(root, pacemaker)
    return run_worker("cib", build(**settings), root=root, adapters=[adapter], beat=BEAT, settings=settings)


def _node_ids(root: Root) -> dict[str, int]:
    """Return the id of each node in corosync.conf, or none while that file cannot be read."""
    from ha.corosync.io.conf import load  # a node on heartbeat does not load ha.corosync
    from ha.corosync.model.conf import CorosyncConfError

    try:
        return {node.name: node.node_id for node in load(root).nodes}
    except CorosyncConfError:
        return {}  # the CIB's own ids are corosync's, unless it comes from the built-in layer
