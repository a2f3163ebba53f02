# SPDX-License-Identifier: GPL-2.0-or-later
"""Removes a node from the cluster, and the cluster from its machine.

The node stays in the list until it is known to run nothing, and until the others have new keys. So the command finds
what is left to do, also if it is run again on another node.
"""

from __future__ import annotations

from pathlib import Path

from ha.admin.backup import requests as backup
from ha.admin.backup import saving
from ha.admin.backup.destroying import Destroy
from ha.admin.kit.peers import refuse
from ha.admin.kit.progress import Report
from ha.admin.kit.shell import Shell
from ha.admin.nodes.admission import require_moved
from ha.admin.nodes.cluster import LiveCluster
from ha.admin.nodes.lockout import lock_out
from ha.admin.nodes.replacing import FORCE
from ha.admin.nodes.requests import peers_of
from ha.admin.nodes.situation import find_situation, try_login
from ha.admin.nodes.spreading import Spreading
from ha.admin.nodes.unfinished import Unfinished
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.names import unknown_name


class Removal:
    def __init__(
        self, shell: Shell, cluster: LiveCluster, node: str, folder: Path, timeout_s: float, *, force: bool = False
    ) -> None:
        """Check the cluster and the machine. This changes nothing. The machine's backup will go to `folder`."""
        facts = cluster.facts()
        self._shell, self._cluster, self._record = shell, cluster, Unfinished(shell.root, "remove-node", node)
        self._situation = situation = find_situation(shell, facts, node)
        self._is_listed = node in facts.votes
        is_in_files = any(node in each.node_ids for each in situation.others.values())
        if not (self._is_listed or is_in_files or self._record.load()):
            raise unknown_name("cluster node", node, facts.votes)
        situation.require_quorum()
        self._spreading = Spreading(shell.root, peers_of(shell, timeout_s), situation)
        self._spreading.check(None)
        if node in facts.online:
            situation.require_all_online()
            situation.require_device_vote()
            refuse(Exit.UNSAFE, [] if force else cluster.absence_obstacles(node), FORCE)
        elif self._is_listed:
            situation.require_down()
        if situation.why_no_rotation:
            situation.require_equal_keys()
        self._why_unreached = self._find_machine() if self._is_listed else ""
        self.empties = self._is_listed and not self._why_unreached
        self._destroy = Destroy(shell, folder, timeout_s, everywhere=False, node=node) if self.empties else None

    def _find_machine(self) -> str:
        """Return why the machine of a node that is down cannot be emptied, or ""."""
        shell, node = self._shell, self._situation.node
        own = backup.peers_of(shell).ask(shell.own, backup.Describe(), backup.Description)
        try:
            if node not in self._situation.facts.online:
                try_login(shell, node)
            saving.describe(shell, node, own)
        except ClientError as error:
            if node in self._situation.facts.online:
                raise
            return str(error)
        return ""

    def risks(self) -> list[str]:
        situation = self._situation
        found = self._cluster.stop_warnings(situation.node)
        if self._why_unreached:
            found += [f"the machine keeps its files: {self._why_unreached}", *situation.risks_of_return()]
        if situation.facts.has_quorum_device and len(situation.facts.votes.keys() - {situation.node}) == 1:
            found.append(f"{situation.own} will have quorum only while the quorum device votes for it")
        return found

    def run(self, report: Report) -> None:
        situation, node = self._situation, self._situation.node
        self._record.begin()
        if node in situation.facts.online:
            require_moved(self._cluster.evacuate(node))
            report(f"{node} is in standby, and runs no resources")
        if self._destroy is not None and self._destroy.nodes:
            self._destroy.run(report)
            report(f"the cluster is removed from the machine {node}")
        if not situation.why_no_rotation:
            self._spreading.equalise(None)
            lock_out(self._shell, situation, report)
        if situation.is_corosync:
            self._spreading.remove()
        self._cluster.delete(node)
        if not situation.is_corosync:
            self._spreading.remove()
        if absent := ", ".join(situation.absent):
            report(f"the settings of {absent} still have {node}: run this command again when all nodes are online")
        else:
            self._record.end()
