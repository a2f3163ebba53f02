# SPDX-License-Identifier: GPL-2.0-or-later
"""The cib worker: replicates the CIB, stores it on disk, and publishes it in shared memory."""

from __future__ import annotations

from ha.cib import schema
from ha.cib.core import build
from ha.cib.io.store import StoreAdapter
from ha.root import Root
from ha.shell import BeatTimes, run_worker

BEAT = BeatTimes()

# Compile the schema when rmd imports this module, before it forks. The worker must not read package files later: it
# may lack the permission, or the package may have been upgraded by then.
schema.load().prepare()


def main(root: Root) -> int:
    """Run the worker until rmd stops it, and return the exit status."""
    settings = {"node": root.node_name()}
    return run_worker("cib", build(**settings), root=root, adapters=[StoreAdapter(root)], beat=BEAT, settings=settings)
