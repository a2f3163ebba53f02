# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes empty machines into the cluster of a backup. No node is written before all are checked, or started before all
are written.
"""

from __future__ import annotations

from collections.abc import Collection

from lxml import etree
from msgspec.structs import replace

from ha.admin import lifecycle
from ha.admin.backup.archive import Backup, identity
from ha.admin.backup.requests import AwaitOnline, Inspect, Inspection, NodeBackup, Start, Write, peers_of
from ha.admin.backup.stored_state import lasting_part
from ha.admin.kit.cib_text import absent_nodes
from ha.admin.kit.peers import refuse, require_reachable
from ha.admin.kit.progress import Report
from ha.admin.kit.shell import Shell
from ha.admin.node_copy.lending import for_another_node
from ha.admin.node_copy.model import NodeCopy
from ha.admin.node_copy.places import HA_CF
from ha.cib.model.replication_state import drop_records
from ha.cib.model.sections import configuration_of
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import Proposal, Proposer, proposes
from ha.client.source import restore_maintenance
from ha.root import Root


class Restore:
    def __init__(self, backup: Backup, shell: Shell, timeout_s: float) -> None:
        self._shell, self._peers, self._timeout_s = shell, peers_of(shell, timeout_s), timeout_s
        cluster, backup_id = backup.cluster, identity(backup)
        self.warnings: list[str] = []
        if cluster.cib is not None:
            in_maintenance = restore_maintenance.added(lasting_part(cluster.cib), backup_id)
            self.warnings = drop_records(configuration_of(in_maintenance))
            cluster = replace(cluster, cib=etree.tostring(in_maintenance, encoding="unicode"))
        self._cluster = cluster
        self._parts = {name: NodeBackup(backup_id, name, cluster, _copy_for(name, backup)) for name in cluster.nodes}

    def check(self, *, seeks_original: bool = True) -> list[str]:
        """Change nothing, and return the nodes that are not restored yet."""
        require_reachable(self._shell, self._parts)
        inspections = {name: Inspect(seeks_original, part) for name, part in self._parts.items()}
        found = self._peers.ask_all(inspections, Inspection)
        refuse(
            Exit.UNSAFE,
            [f"on {name}: a cluster is running" for name, each in found.items() if each.state == "running"],
            "A backup is restored only onto empty machines; see: ha cluster destroy --help",
        )
        refuse(
            Exit.UNSAFE,
            [f"the original {name} answers: {sign}" for name, each in found.items() for sign in each.signs_of_original],
            "Two clusters would run the same resources, so power the original off. If it is off, add --original-is-off",
        )
        obstacles = [f"on {name}: {text}" for name, each in found.items() for text in each.obstacles]
        if any(each.state == "occupied" for each in found.values()):
            refuse(Exit.EXISTS, obstacles, "Run `ha cluster destroy` there, or move these files away")
        if obstacles:  # each has its remedy
            text = "\n".join((*obstacles, "Nothing was changed. "))
            raise ClientError(Exit.UNSATISFIED, text, "Then run the command again").quoting(obstacles)
        return [name for name, each in found.items() if each.state == "empty"]

    def run(self, unwritten: Collection[str], report: Report) -> None:
        """Write these nodes, start all, and wait until they have probed. In haresources mode, start none."""
        peers, nodes = self._peers, self._cluster.nodes
        for name, notes in peers.ask_all({name: Write(self._parts[name]) for name in unwritten}, list[str]).items():
            for text in (*notes, "the files are restored"):
                report(f"{name}: {text}")
        if self._cluster.cib is not None:
            peers.send(Start(self._timeout_s), nodes)
            peers.ask(peers.own if peers.own in nodes else nodes[0], AwaitOnline(nodes, self._timeout_s), object)


def _copy_for(name: str, backup: Backup) -> NodeCopy:
    """Return a node's files. If the backup lacks them, it gets another node's, as with `ha cluster join`."""
    if name in backup.copies:
        return backup.copies[name]
    donor, copy = next(iter(backup.copies.items()))
    lent = for_another_node(copy)
    entries = list(lent.entries)
    for ha_cf in [each for each in entries if each.path == HA_CF]:
        if b"bindaddr" in (ha_cf.data or b""):
            text = f"the backup lacks the files of {name}, and the ha.cf of {donor} has a bindaddr: "
            raise ClientError(Exit.DATA_ERROR, text, "use an earlier backup")
        if backup.cluster.node_list and name.encode() not in (ha_cf.data or b"").lower().split():
            entries[entries.index(ha_cf)] = replace(ha_cf, data=(ha_cf.data or b"") + b"\nautojoin any\n")
    return replace(lent, entries=tuple(entries))


@proposes
def confirmation(root: Root) -> Proposal:
    """Propose to end the restore's maintenance mode. The proposal is empty if there is none."""
    proposer = Proposer(root)
    absent = absent_nodes(proposer.editor.cluster, lifecycle.configured_nodes(root))
    if absent and restore_maintenance.backup_id_in(proposer.before):
        raise ClientError(
            Exit.UNSAFE,
            f"the restore is not confirmed, because nodes are offline and might be fenced: {', '.join(absent)}. ",
            "Start them with `ha cluster start --all`, or go ahead with: ha option unset maintenance-mode",
        )
    return proposer.propose(configuration=restore_maintenance.removed(proposer.before).find("configuration"))
