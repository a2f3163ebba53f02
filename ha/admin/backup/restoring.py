# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes empty machines into the cluster of a backup. No node is written before all are checked, or started before all
are written.
"""

from __future__ import annotations

from collections.abc import Callable, Collection

from lxml import etree
from msgspec.structs import replace

from ha.admin import lifecycle
from ha.admin.adoption.readiness import absent_nodes
from ha.admin.backup.archive import Backup, NodeCopy, identity
from ha.admin.backup.node_files import CERTIFICATES, HA_CF, NODEINFO
from ha.admin.backup.requests import AwaitOnline, Inspect, Inspection, Parcel, Start, Write, peers_of
from ha.admin.backup.stored_state import lasting_part
from ha.admin.kit.peers import on_all, require_reachable
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import Shell
from ha.client.proposals import Proposal, Proposer, proposes
from ha.client.source import restore_maintenance
from ha.root import Root


class Restore:
    def __init__(self, backup: Backup, shell: Shell, timeout_s: float) -> None:
        self._shell, self._peers, self._timeout_s = shell, peers_of(shell, timeout_s), timeout_s
        cluster, backup_id = backup.cluster, identity(backup)
        if cluster.cib is not None:
            held = restore_maintenance.added(lasting_part(cluster.cib), backup_id)
            cluster = replace(cluster, cib=etree.tostring(held, encoding="unicode"))
        self._cluster = cluster
        self._parcels = {name: Parcel(backup_id, name, cluster, _copy_for(name, backup)) for name in cluster.nodes}

    def check(self, *, seeks_original: bool = True) -> list[str]:
        """Change nothing, and return the nodes that are not restored yet."""
        peers, parcels = self._peers, self._parcels
        require_reachable(self._shell, parcels)
        found = on_all(lambda name: peers.ask(name, Inspect(parcels[name], seeks_original), Inspection), parcels)
        _refuse(
            Exit.UNSAFE,
            [f"on {name}: a cluster is running" for name, each in found.items() if each.state == "running"],
            "A backup is restored only onto empty machines; see: ha cluster destroy --help",
        )
        _refuse(
            Exit.UNSAFE,
            [f"the original {name} answers: {sign}" for name, each in found.items() for sign in each.signs_of_original],
            "Two clusters would run the same resources, so power the original off. If it is off, add --original-is-off",
        )
        obstacles = [f"on {name}: {text}" for name, each in found.items() for text in each.obstacles]
        if any(each.state == "occupied" for each in found.values()):
            _refuse(Exit.EXISTS, obstacles, "Run `ha cluster destroy` there, or move these files away")
        _refuse(Exit.UNSATISFIED, obstacles, "Then run the command again")
        return [name for name, each in found.items() if each.state == "empty"]

    def run(self, unwritten: Collection[str], report: Callable[[str], None]) -> None:
        """Write these nodes, start all, and wait until they have probed. In haresources mode, start none."""
        peers, nodes = self._peers, self._cluster.nodes
        for name, notes in on_all(lambda n: peers.ask(n, Write(self._parcels[n]), list[str]), unwritten).items():
            for text in (*notes, "the files are restored"):
                report(f"{name}: {text}")
        if self._cluster.cib is not None:
            on_all(lambda name: peers.ask(name, Start(self._timeout_s), object), nodes)
            peers.ask(peers.own if peers.own in nodes else nodes[0], AwaitOnline(nodes, self._timeout_s), object)


def _refuse(code: int, reasons: list[str], remedy: str) -> None:
    if reasons:
        raise ClientError(code, "\n".join((*reasons, f"Nothing was changed. {remedy}")))


def _copy_for(name: str, backup: Backup) -> NodeCopy:
    """Return a node's files. If the backup lacks them, it gets another node's, as with `ha cluster join`."""
    if name in backup.copies:
        return backup.copies[name]
    donor, copy = next(iter(backup.copies.items()))
    entries = [each for each in copy.entries if not each.path.startswith((NODEINFO, CERTIFICATES))]
    for ha_cf in [each for each in entries if each.path == HA_CF]:
        if b"bindaddr" in (ha_cf.data or b""):
            text = (
                f"the backup lacks the files of {name}, and the ha.cf of {donor} has a bindaddr: use an earlier backup"
            )
            raise ClientError(Exit.DATA_ERROR, text)
        if backup.cluster.node_list and name.encode() not in (ha_cf.data or b"").lower().split():
            entries[entries.index(ha_cf)] = replace(ha_cf, data=(ha_cf.data or b"") + b"\nautojoin any\n")
    return NodeCopy(tuple(entries), enabled_units=copy.enabled_units)


@proposes
def confirmation(root: Root) -> Proposal:
    """Propose to end the hold. The proposal is empty if there is none."""
    proposer = Proposer(root)
    absent = absent_nodes(proposer.editor.cluster, lifecycle.configured_nodes(root))
    if absent and restore_maintenance.backup_id_in(proposer.before):
        raise ClientError(
            Exit.UNSAFE,
            f"the restore is not confirmed, because nodes are offline and might be fenced: {', '.join(absent)}. "
            "Start them with `ha cluster start --all`, or go ahead with: ha option unset maintenance-mode",
        )
    return proposer.propose(configuration=restore_maintenance.removed(proposer.before).find("configuration"))
