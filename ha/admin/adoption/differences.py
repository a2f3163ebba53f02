# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds what blocks a move, or would behave differently after it, in the cluster as a whole."""

from __future__ import annotations

import copy
from collections.abc import Iterable, Iterator, Mapping

from lxml import etree
from lxml.etree import _Element as Element

from ha.admin.adoption import maintenance, outages, readiness
from ha.admin.adoption.model import Concern, Manager, Membership, NodeReport, blocker, difference
from ha.admin.adoption.sbd.adoption import adoption_findings
from ha.admin.adoption.sbd.hand_back import hand_back_findings
from ha.admin.adoption.sbd.situation import Situation
from ha.admin.kit.cib_text import absent_nodes
from ha.attrd.model import is_of_agents
from ha.cib.language.node_names import node_key
from ha.cib.language.options import ClusterOptions
from ha.client.fence_state.prediction import Fence, Fencer
from ha.client.plan.prediction import predict
from ha.client.proposals import enumerate_names
from ha.config.convert import node_case, older_cib
from ha.config.convert.cib_text import remove
from ha.config.convert.model import ConversionError, Remark
from ha.pe.model.cluster import Cluster
from ha.pe.view import disabled


def concerns(target: Manager, cib: Element, cluster: Cluster, reports: Mapping[str, NodeReport]) -> Iterator[Concern]:
    """Yield the concerns of a move to `target`, given the old manager's CIB and the nodes' reports."""
    membership = next((each.membership for each in reports.values() if each.membership), None)
    yield from _members(cluster, membership)
    of_sbd = adoption_findings if target == "Heartbeat" else hand_back_findings
    facts = {name: report.sbd for name, report in reports.items()}
    yield from of_sbd(Situation(facts, etree.tostring(cib), _covered_by_devices(cib, cluster), cluster.now))
    if target == "Heartbeat":
        yield from _conversion(cib)
        yield from _node_case(cib)
        yield from outages.of_cluster(cib, cluster, membership)
    elif not cluster.fencing_enabled:
        yield difference(
            "no-fencing", "fencing is disabled, and Pacemaker has no takeover grace: it recovers the resources of "
            "an unreachable node at once, while they may still run there", "configure fencing",
        )  # fmt: skip
    if cib.find("configuration/alerts/alert") is not None:
        yield difference(
            "alerts", "under Pacemaker every node sends an alert for a fencing, and under Heartbeat one node does, "
            "with other values in CRM_alert_task and CRM_alert_rc",
            "compare your alert agents with `fencing-alerts` in docs/reference/compatibility.md",
        )  # fmt: skip


def _members(cluster: Cluster, membership: Membership | None) -> Iterator[Concern]:
    if not cluster.quorate:
        yield blocker("quorum", "the cluster has no quorum", "start the missing nodes; see: corosync-quorumtool")
    if membership and membership.size > len(readiness.cluster_nodes(cluster)):
        text = "corosync.conf lists a node that has never joined the cluster"
        yield blocker("node-offline", text, "start it, or remove it from the file. All nodes must move together")


def due_actions(cib: Element, cluster: Cluster) -> Iterator[Concern]:
    """Yield what would keep a new move from ending maintenance. It does not end one that the operator has set."""
    concern = difference if maintenance.is_on(cib, cluster.now) else blocker
    remote = [node.name for node in cluster.nodes if node.is_remote and node.remote and not disabled(node.remote)]
    if offline := absent_nodes(cluster, remote):
        text = f"these remote nodes are offline, and are fenced if a new connection fails: {', '.join(offline)}"
        yield concern(
            "remote-offline", text, "bring them online, or set target-role=Stopped on their connections", offline
        )
    after = maintenance.ended(cib)
    for pair in after.findall("status/node_state/transient_attributes/instance_attributes/nvpair"):
        if not is_of_agents(pair.get("name", "")):
            remove(pair)
    if steps := readiness.disturbances(cluster, predict(etree.tostring(after), cluster.now).steps):
        yield concern(
            "plan", f"when maintenance ends, the cluster would {enumerate_names(readiness.described(steps))}",
            "wait until the cluster is idle. Fail counts do not carry over, so first repair or disable the resources "
            "that have failed, and run: crm_resource --cleanup",
        )  # fmt: skip


def _conversion(cib: Element) -> Iterator[Concern]:
    try:
        remarks = older_cib.convert(("the CIB", etree.tostring(cib))).remarks
    except ConversionError as error:
        yield from (blocker("cib", each, "correct the configuration") for each in error.problems)
        return
    yield from of_remarks((each for each in remarks if each.weight == "lost"), "no-effect", blocks=False)


def of_remarks(remarks: Iterable[Remark], code: str, *, blocks: bool) -> Iterator[Concern]:
    """Yield a conversion's remarks, except that on watchdog fencing, which `sbd` judges with the nodes' facts."""
    for each in remarks:
        if not each.where.endswith(tuple(ClusterOptions.fencing_watchdog_timeout_ms.names)):
            yield (blocker if blocks else difference)(code, f"{each.where}: {each.what}", each.advice, [each.where])


def _node_case(cib: Element) -> Iterator[Concern]:
    if not (renamed := node_case.renamed_nodes(cib)):
        return
    yield difference(
        "node-names", f"Heartbeat writes these node names in lower case: {', '.join(renamed.values())}",
        "check agents' parameters, patterns of fencing levels and your scripts for comparisons with these names",
        renamed,
    )  # fmt: skip
    for device in cib.iterfind("configuration/resources//*[@class='stonith']"):
        if entries := node_case.missing_outlets(device, renamed):
            name = device.get("id", "")
            text = f"the fence device {name} would get node names in lower case, and may not know them"
            yield blocker("node-names", text, f"add these entries to its parameter pcmk_host_map: {entries}", [name])


def _covered_by_devices(cib: Element, cluster: Cluster) -> set[str]:
    """Return the nodes that Heartbeat could fence without a watchdog, going by the configuration."""
    bare = copy.deepcopy(cib)
    for pair in bare.findall("configuration/crm_config/*/nvpair"):
        if pair.get("name") in ClusterOptions.fencing_watchdog_timeout_ms.names:
            remove(pair)
    fencer, members = Fencer(bare, cluster.now), readiness.cluster_nodes(cluster)
    names = (node_key(node.name) for node in cluster.nodes)
    return {name for name in names if isinstance(fencer.after_loss_of(name, members), Fence)}
