# SPDX-License-Identifier: GPL-2.0-or-later
"""The running cluster as the commands read and change it, through this node's workers. Methods raise ClientError."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Iterator

from lxml import etree

from ha.admin import starting
from ha.admin.backup import stored_state
from ha.admin.nodes.facts import Facts
from ha.admin.roll.cluster import LiveCluster as RollCluster
from ha.admin.rotation.steps import why_no_rotation
from ha.ccm.msg import ERA
from ha.cib.language.node_names import node_key
from ha.client import changes, nodes
from ha.client.drill import running
from ha.client.editing.transient import set_transient
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fence_state.prediction import Fencer
from ha.client.fencing import requests as fencing
from ha.client.outages.assessing import assess
from ha.client.process.clock import wait_while
from ha.client.proposals import Proposal, Result, commit, read_cluster
from ha.client.source import cluster_layer
from ha.client.source.arbiter import device_obstacle
from ha.client.source.cluster_layer import current_view
from ha.client.source.member_reports import member_reports
from ha.client.source.workers import ASK_TIMEOUT_MS
from ha.client.status.reading import read_status
from ha.pe.model.cluster import Cluster
from ha.pe.view import FAILED_ADMISSION
from ha.root import Root

SETTLE_S = 30
"""How long a node that has joined may take to get its links and the arbiter's vote."""
_OF_THE_CLUSTER_LAYER = ("link-down", "no-device-vote", "tie-breaker", "votes-differ", "arbiter-differs")
_NEEDS_NO_QUORUM = "configuration//meta_attributes/nvpair[@name='requires'][@value='nothing']"


class LiveCluster:
    def __init__(self, root: Root, timeout_s: float) -> None:
        self._root, self._timeout_s, self._of_roll = root, timeout_s, RollCluster(root)

    def facts(self) -> Facts:
        listed, cluster = nodes.node_list(self._root), read_cluster(self._root)
        view, votes = current_view(self._root), {each.name: each.votes for each in listed.nodes}
        online = frozenset(each.name for each in listed.nodes if each.member)
        has_device = cluster_layer.node_settings(self._root).quorum_device_wait_ms is not None
        agreed = stored_state.membership(self._root).nodes
        ignoring = "no-quorum-policy=ignore" if cluster.no_quorum_policy == "ignore" else ""
        return Facts(
            votes=votes, online=online, down=frozenset(x for x in votes.keys() - online if _is_down(cluster, x)),
            in_cib=frozenset(node_key(each.name) for each in cluster.nodes), has_quorum=listed.quorum,
            deleted=frozenset(agreed.deleted if agreed else ()),
            has_fencing=cluster.fencing_enabled, has_quorum_device=has_device,
            device_obstacles=tuple(self._device_obstacles(online)) if has_device else (),
            was_forced=view is not None and view.id.instance >= ERA, why_no_rotation=why_no_rotation(self._root),
            runs_without_quorum=ignoring or ("requires=nothing" * bool(cluster.document.root.xpath(_NEEDS_NO_QUORUM))),
        )  # fmt: skip

    def _device_obstacles(self, online: Collection[str]) -> Iterator[str]:
        for name, member in member_reports(self._root, sorted(online), ASK_TIMEOUT_MS).items():
            voting = member.report and member.report.voting
            if voting and (found := device_obstacle(name, voting.device)):
                yield f"{found.text}; {found.remedy}"

    def cib(self) -> str:
        return etree.tostring(changes.current_cib(self._root), encoding="unicode")

    def fencing_obstacles(self, targets: Iterable[str], members: Collection[str]) -> list[str]:
        """Return a sentence for each target that the other `members` could not fence."""
        fencer = Fencer(changes.current_cib(self._root), int(time.time()), fencing.status(self._root))
        found = ((name, fencer.obstacle(name, members, quorate=True)) for name in targets)
        return [f"{name} cannot be fenced: {why}" for name, why in found if why]

    def absence_obstacles(self, node: str) -> list[str]:
        """Return a sentence for each harm that the node's absence would do, or for what keeps it from leaving."""
        if harms := assess(self._root, absent=[node]).harms:
            return [str(each) for each in harms]
        return [text for absence in self._of_roll.rehearse([node]).values() for text in absence.obstacles]

    def stop_warnings(self, node: str) -> list[str]:
        """Return a warning if the stop of this node gets it or another node reset."""
        warning = self._of_roll.resets_by_stop(node).warning
        return [warning] if warning else []

    def is_in_standby(self, node: str) -> bool:
        return node in self.facts().in_cib and self._of_roll.is_in_standby(node)

    def evacuate(self, node: str) -> Result:
        """Put the node into standby, and wait until its resources have moved."""
        return self._commit(nodes.standby(self._root, [node]))

    def mark_unready(self, node: str) -> list[str]:
        """Let the status show why the node stays in standby. Return a sentence if that has failed."""
        try:
            if node in self.facts().online:
                set_transient(self._root, node, FAILED_ADMISSION, "true")
        except ClientError as error:
            return [f"the status will not show why {node} is in standby: {error}"]
        return []

    def end_standby(self, node: str) -> Result:
        if not self.is_in_standby(node):
            return Result()
        return self._commit(nodes.set_attributes(self._root, node, {"standby": None}))

    def _commit(self, proposal: Proposal) -> Result:
        """Commit a step of a command, which has checked the node's absence before its first step."""
        return commit(self._root, proposal, timeout_s=self._timeout_s, force=True)

    def add(self, node: str) -> None:
        """Let the node count for quorum. On corosync, its reload has done that."""
        if not cluster_layer.is_corosync(self._root):
            nodes.add(self._root, node)
        self._await_list(node, is_listed=True)

    def delete(self, node: str) -> None:
        """Remove a node that is down from the node list and the CIB. On corosync, its reload comes first."""
        if cluster_layer.is_corosync(self._root):
            self._await_list(node, is_listed=False)

        def remains() -> bool:
            """The DC answers before its write is committed, and the new view may cost it that write."""
            try:
                nodes.purge(self._root, node, retried=(Exit.ERROR,))  # refused until all know that it is down
            except ClientError as error:
                if error.code != Exit.NO_SUCH_OBJECT:
                    raise
            self._await_list(node, is_listed=False)
            self.await_online([self._root.node_name()])
            return read_cluster(self._root).node(node) is not None

        if wait_while(remains, self._timeout_s, poll_s=1):
            raise ClientError(Exit.TIMEOUT, f"{node} is still in the CIB", f"run: ha node delete {node}")

    def _await_list(self, node: str, *, is_listed: bool) -> None:
        def is_outdated() -> bool:
            view = current_view(self._root)
            return view is None or (node in view.votes) != is_listed

        if wait_while(is_outdated, self._timeout_s):
            raise ClientError(Exit.TIMEOUT, "the nodes have not agreed on the new node list", "see ha status")

    def await_online(self, names: Collection[str]) -> None:
        starting.await_quorum(self._root, names, self._timeout_s)

    def findings(self, node: str) -> list[str]:
        """Return what keeps an online node from being ready, by the drill, the fence devices and the cluster layer."""
        done = running.drill(self._root, timeout_s=self._timeout_s)
        problems = [problem for each in done.results if each.node == node for problem in each.problems]
        found = [f"{each.text}; {each.remedy}" for each in problems]
        found += [f"{node} has not answered the drill; see: ha resource drill"] * (node in done.failed_nodes)
        if (facts := self.facts()).has_fencing:
            self._test_devices()
            found += self.fencing_obstacles(sorted(facts.online) if len(facts.votes) == 2 else [node], facts.online)
        return found or wait_while(lambda: self._layer_problems(node), SETTLE_S, poll_s=1)

    def _test_devices(self) -> None:
        try:
            fencing.drill(self._root, timeout_s=self._timeout_s)
        except ClientError as error:
            if error.code != Exit.NO_SUCH_OBJECT:  # without a device, a watchdog may fence the node
                raise

    def _layer_problems(self, node: str) -> list[str]:
        problems = (each for each in read_status(self._root).problems if each.code in _OF_THE_CLUSTER_LAYER)
        return [f"{x.text}; {x.remedy}" for x in problems if x.code != "link-down" or node in x.subjects]

    def fence(self, node: str) -> None:
        fencing.fence(self._root, node, "reboot", timeout_s=self._timeout_s)


def _is_down(cluster: Cluster, name: str) -> bool:
    node = cluster.node(name)
    if node is None:
        return True
    states = (each for each in cluster.document.root.iterfind("status/node_state") if each.get("id") == node.id)
    is_expected = any(each.get("expected", "down") != "down" for each in states)
    return not (node.online or node.unclean or node.running or is_expected)
