# SPDX-License-Identifier: GPL-2.0-or-later
"""The node's name and settings according to the running corosync, which may differ from corosync.conf.

The file may have been edited, removed or made unreadable since corosync read it. None of that keeps a node from
starting. A node with a root directory of its own does not ask the machine's corosync, which may not be its own.
"""

from __future__ import annotations

from contextlib import closing

from ha.corosync.io import conf, saved_settings
from ha.corosync.io.cmap import Cmap
from ha.corosync.io.host import ThisHost
from ha.corosync.io.libraries import CorosyncError, call_within
from ha.corosync.model.keys import InvalidKey, node_prefixes, settings_of
from ha.corosync.model.names import with_names
from ha.corosync.model.settings import Node, Settings
from ha.root import Root, layer_in_use

ANSWER_TIMEOUT_S = 2


def own_name(root: Root) -> str:
    """Return the name with which the node starts. Raises CorosyncConfError if it has none, and RootError."""
    running, given = _ask_corosync(root), root.node_name(anew=True)
    if running is not None:
        _, own = running
        if own.naming != "listed" or own.name == given:
            return given
        if not (root.config_dir / "nodeinfo").exists():
            return own.name
    return conf.own_name(root)


def settings(root: Root) -> Settings | None:
    """Return the settings that corosync runs with, or None if they are unknown. A running node has a copy of them."""
    saved = saved_settings.load(root)
    if saved is not None and layer_in_use(root) == "corosync":
        return saved
    if (running := _ask_corosync(root)) is None:
        return None
    listed, own = running
    return with_names(listed, {own.node_id: root.node_name()}, saved)


def _ask_corosync(root: Root) -> tuple[Settings, Node] | None:
    """Return corosync's settings and its entry for this machine, or None. `admission` reports why it is unusable."""
    if root.prefix:
        return None
    try:
        keys = call_within(ANSWER_TIMEOUT_S, _read_keys)
        listed = settings_of(keys, ThisHost())
    except (CorosyncError, TimeoutError, InvalidKey):
        return None
    entries = dict(zip(node_prefixes(keys), listed.nodes, strict=True))
    own = entries.get(f"nodelist.node.{keys.get('nodelist.local_node_pos')}.")
    return None if own is None or conf.describes_example(keys) else (listed, own)


def _read_keys() -> dict[str, str]:
    with closing(Cmap()) as cmap:
        return cmap.keys()
