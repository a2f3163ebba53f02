# SPDX-License-Identifier: GPL-2.0-or-later
"""Removes a node's files from this machine. Raises OSError."""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

from ha.admin.node_copy.places import NODEINFO, Kind, packaged, places_of
from ha.apphbd.model import PLAYGROUND_MARKER
from ha.cib.io import pacemaker_folder
from ha.lib.unit_guards import remove_guards
from ha.rmd.io.leftovers import SPOOLS, shared_memory_files
from ha.rmd.io.mode import ClusterLayer
from ha.root import Root


def remove(root: Root, layer: ClusterLayer, keep: Path) -> None:
    """Remove the node's configuration and state, except the file `keep` and what packages have installed."""
    remove_guards(root)
    kept = {keep, *packaged(root)}
    if root.path(PLAYGROUND_MARKER).exists():
        kept.add(root.path(NODEINFO))  # a playground's node has no host name of its own
    places = [root.path(place.path) for place in places_of(layer) if place.kind is not Kind.OF_ANOTHER_PROGRAM]
    paths = [path for path in places if not any(parent in (root.config_dir, root.state_dir) for parent in path.parents)]
    paths += [root.state_dir, *(root.run_dir / name for name in SPOOLS), *shared_memory_files(root)]
    if layer == "corosync" and (stamp := root.path(pacemaker_folder.FOLDER) / pacemaker_folder.STAMP).exists():
        paths += [*(set(stamp.parent.glob("cib*")) - {stamp}), stamp]
    for path in paths:
        _remove(path, kept)


def _remove(path: Path, kept: Collection[Path]) -> None:
    if path.is_dir() and (path in kept or not path.is_symlink()):
        for child in list(path.iterdir()):
            _remove(child, kept)
        if path not in kept and not path.is_mount() and not any(path.iterdir()):
            path.rmdir()
    elif path not in kept:
        path.unlink(missing_ok=True)
