# SPDX-License-Identifier: GPL-2.0-or-later
"""Changes the nodes and addresses in the settings of the other online nodes, and loads them.

Built-in layer. The members agree on the node list by themselves (`ha.ccm.core.node_changes`). The `node` lines follow
only afterwards, because until the first such change they are the list. The nodes reload one at a time.

corosync. All files are written before one reload applies them on all nodes. A node that boots in between has another
list than its peers, and the members then need quorum by both. A reload refuses a new address for a node, so a first
one takes its addresses away. The node keeps its vote meanwhile, so the rules for quorum do not change.
`config_version` stays, because a node that boots in between would otherwise end its corosync. corosync returns only
the local result of a reload, so each node repeats it: one that has refused its file would go unnoticed otherwise.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.admin.kit.peers import Peers
from ha.admin.node_copy.lending import for_another_node
from ha.admin.node_copy.model import NodeCopy
from ha.admin.node_copy.places import COROSYNC_CONF, HA_CF
from ha.admin.node_copy.reading import read_copy
from ha.admin.nodes.node import edited_corosync_conf, edited_ha_cf
from ha.admin.nodes.reading import HaCfFile
from ha.admin.nodes.requests import Addresses, EditCorosync, EditHaCf, Reload, Settings
from ha.admin.nodes.situation import Situation
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.heartbeat.model.ha_cf import HaCfError
from ha.lib.saved_text import ConfigError
from ha.root import Root


class Spreading:
    def __init__(self, root: Root, peers: Peers, situation: Situation) -> None:
        self._root, self._peers, self._situation = root, peers, situation
        known = {name: node_id for each in situation.others.values() for name, node_id in each.node_ids.items()}
        self._node_id = known.get(situation.node, max(known.values(), default=0) + 1)
        self._nodes = tuple(name for name in situation.facts.votes if name != situation.node)

    def check(self, addresses: Addresses | None) -> None:
        """Raise ClientError if corosync could not work after the change. None stands for the node's removal."""
        if self._situation.is_corosync:
            self._corosync_conf(addresses)

    def copy_for(self, addresses: Addresses, *, changes_files: bool = True) -> NodeCopy:
        """Return this node's copy for the node, with the settings that all nodes have after the change."""
        situation = self._situation
        with ClientError.wrapping(OSError, Exit.IO_ERROR):
            copy = for_another_node(read_copy(self._root))
        if situation.is_corosync and not changes_files:
            return copy
        if situation.is_corosync:
            path, data = COROSYNC_CONF, self._corosync_conf(addresses)
        else:
            with ClientError.wrapping(HaCfError, Exit.CONFIGURATION):
                text = edited_ha_cf(HaCfFile(self._root), self._ha_cf_edit(addresses))
            path, data = HA_CF, text.encode(errors="surrogateescape")
        return replace(copy, entries=tuple(replace(x, data=data) if x.path == path else x for x in copy.entries))

    def announce(self, addresses: Addresses) -> None:
        """Give the others the addresses of a new node. On corosync, it counts for quorum afterwards."""
        if self._situation.is_corosync:
            self._apply(self._corosync_edit(addresses))
        else:
            self._apply(replace(self._ha_cf_edit(addresses), nodes=tuple(self._situation.facts.votes)))

    def list_node(self) -> None:
        """Name a node in ha.cf, once it counts for quorum."""
        if not self._situation.is_corosync:
            self._peers.send(EditHaCf((*self._nodes, self._situation.node)), self._situation.others)

    def move(self, addresses: Addresses) -> None:
        """Give the others the addresses of a node that is down, in place of its former ones."""
        if self._situation.is_corosync:
            self._apply(self._corosync_edit(()))
            self._apply(self._corosync_edit(addresses))
        else:
            self._apply(self._ha_cf_edit(addresses))

    def move_own(self, addresses: Addresses, settings: Settings) -> None:
        """Make the same change on the node itself, which has these settings. The others may have made it earlier."""
        situation, edit = self._situation, self._ha_cf_edit(addresses)
        kept = {*addresses, *situation.listed()}
        former = (address for each in settings.networks for address in each.listed if address not in kept)
        edit = replace(edit, unwanted=(*edit.unwanted, *former), own=addresses)
        self._peers.ask(situation.node, self._corosync_edit(addresses) if situation.is_corosync else edit, object)

    def remove(self) -> None:
        """Remove a node that is down. On the built-in layer, the members must have deleted it."""
        if self._situation.is_corosync:
            self._apply(self._corosync_edit(None))
        else:
            self._apply(EditHaCf(self._nodes, tuple(self._situation.taken()), self._situation.outdated()))

    def equalise(self, addresses: Addresses | None) -> None:
        """Complete an edit of corosync.conf that has reached only some nodes, because a key rotation reloads it."""
        others = self._situation.others
        entries = {(*x.node_ids, *(each.listed for each in x.networks)) for x in others.values()}
        if self._situation.is_corosync and len(entries) > 1:
            self._peers.send(self._corosync_edit(addresses), others)

    def _ha_cf_edit(self, addresses: Addresses) -> EditHaCf:
        situation = self._situation
        wanted = tuple((*taken, own) for taken, own in zip(situation.taken(), addresses, strict=False))
        unwanted = situation.outdated(addresses) if situation.node in situation.facts.votes else ()
        return EditHaCf((*self._nodes, situation.node), wanted, unwanted)

    def _corosync_edit(self, addresses: Addresses | None) -> EditCorosync:
        return EditCorosync(self._situation.node, self._node_id, addresses)

    def _corosync_conf(self, addresses: Addresses | None) -> bytes:
        with ClientError.wrapping(ConfigError, Exit.CONFIGURATION):
            return edited_corosync_conf(self._root, self._situation.node, self._node_id, addresses)

    def _apply(self, edit: EditHaCf | EditCorosync) -> None:
        others = list(self._situation.others)
        self._peers.send(edit, others)
        for name in others:
            self._peers.ask(name, Reload(), object)
