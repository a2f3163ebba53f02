# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes an empty machine a further node.

A node counts for quorum before it runs. To keep that time short, the machine is installed and checked first.
"""

from __future__ import annotations

from ha.admin.kit.peers import refuse
from ha.admin.kit.progress import Report, silent
from ha.admin.kit.shell import Shell
from ha.admin.nodes.admission import Admission
from ha.admin.nodes.cluster import LiveCluster
from ha.admin.nodes.lockout import lock_out
from ha.admin.nodes.requests import peers_of
from ha.admin.nodes.situation import find_machine, find_situation, name_warnings, occupied
from ha.admin.nodes.spreading import Spreading
from ha.admin.nodes.unfinished import Unfinished
from ha.admin.setup import plan
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import Result
from ha.heartbeat.model.ha_cf import MAX_NODES


class Addition:
    def __init__(
        self,
        shell: Shell,
        cluster: LiveCluster,
        new: plan.Node,
        timeout_s: float,
        *,
        tests_fencing: bool,
        announce: Report = silent,
    ) -> None:
        """Check the cluster and the machine. This changes nothing."""
        node, facts = new.name, cluster.facts()
        self._cluster, self._addresses, self._record = cluster, new.addresses, Unfinished(shell.root, "add-node", node)
        self._situation = situation = find_situation(shell, facts, node)
        situation.require_fitting(new.addresses)
        self._machine, _ = find_machine(shell, node, [(each,) for each in new.addresses])
        self._role = situation.role_of(self._machine)
        self._spreading = Spreading(shell.root, peers_of(shell, timeout_s), situation)
        self._admission = Admission(shell, cluster, situation, timeout_s, announce, tests_fencing=tests_fencing)
        self.is_done = self._role == "node" and self._record.load() is None
        self.fences = self._admission.fences and self._role != "node"
        self.links = situation.links(new.addresses)
        self._shell = shell
        self._locks_out = node in facts.deleted and not situation.has_keys(self._machine)
        """A former machine of this name may still have the keys, as after `ha membership go-on-without`."""
        self._has_unused_vote = node in facts.votes and node not in facts.online
        if node in facts.votes:
            self._require_own_work()
        else:
            self._check_growth()
        situation.require_equal_keys()
        if node not in facts.online:
            self._copy = self._spreading.copy_for(new.addresses)
            self._admission.check(self._copy)

    def _require_own_work(self) -> None:
        """Raise ClientError unless a node that is listed already is this machine, at these addresses."""
        situation, settings = self._situation, self._machine.settings
        own = [each.own for each in settings.networks] if settings else []
        is_same = own in ([], list(self._addresses)) and situation.has_keys(self._machine)
        is_online = situation.node in situation.facts.online
        if not is_same or not (self._role == "newcomer" or is_online):
            text = f"{situation.node} is a node already. Nothing was changed. "
            remedy = f"For another machine or address, run: ha cluster replace-node {situation.node}=ADDRESS"
            raise ClientError(Exit.EXISTS, text, remedy)

    def _check_growth(self) -> None:
        situation, facts, node = self._situation, self._situation.facts, self._situation.node
        if self._role not in ("empty", "newcomer"):
            raise occupied(node, self._machine)
        refuse(Exit.EXISTS, [f"the CIB has a node {node}"] * (node in facts.in_cib), f"Run: ha node delete {node}")
        refuse(Exit.USAGE, [f"the cluster has {MAX_NODES} nodes"] * (len(facts.votes) >= MAX_NODES), "Remove one")
        refuse(Exit.UNSAFE, self._admission.shared_outlets(), "Correct the map first")
        situation.require_quorum()
        situation.require_all_online()
        situation.require_device_vote()
        if len(facts.votes) == 1 and facts.has_fencing:
            pair = [situation.own, node]
            remedy = "One of two nodes goes on only after it has fenced the other, so first see: ha fencing add --help"
            refuse(Exit.UNSAFE, self._cluster.fencing_obstacles(pair, pair), remedy)

    def risks(self) -> list[str]:
        found = name_warnings(self._situation.node, self._machine, self._situation.facts.votes)
        return [*found, *self._situation.risks_of_return()] if self._locks_out else found

    def risk_of_unused_vote(self) -> str:
        """Return the risk that a failed `run` has left if the node counts for quorum without having joined, or ""."""
        if not self._has_unused_vote:
            return ""
        node = self._situation.node
        return f"{node} counts for quorum, so until it joins, the loss of another node may stop all resources. "

    def run(self, report: Report) -> Result:
        """Return what has moved when the standby ended."""
        situation, node = self._situation, self._situation.node
        self._record.begin()
        if self._role != "node":
            self._bring_in(report)
            if absent := situation.absent:
                raise ClientError(Exit.UNSAFE, f"{node} stays in standby until {', '.join(absent)} can be updated too")
            self._admission.test(report)
        result = self._cluster.end_standby(node)
        self._record.end()
        return result

    def _bring_in(self, report: Report) -> None:
        node, facts = self._situation.node, self._situation.facts
        if self._locks_out and not self._situation.why_no_rotation:
            lock_out(self._shell, self._situation, report)
            self._copy = self._spreading.copy_for(self._addresses)
        if node not in facts.online:
            if self._machine.is_running:
                self._admission.halt()
            self._admission.install(self._copy, self._addresses, report)
        self._spreading.announce(self._addresses)
        if node not in facts.votes:
            self._cluster.add(node)
            self._has_unused_vote = True
            report(f"{node} counts for quorum")
        if node not in facts.online:
            self._admission.start(self._copy)
            self._has_unused_vote = False
        self._spreading.list_node()
