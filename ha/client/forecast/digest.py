# SPDX-License-Identifier: GPL-2.0-or-later
"""When a cluster is to be rehearsed, and the digest of all that matters for the result. Pure and cheap functions.

Problem. Agents write attributes at every monitor, so the CIB's version cannot show whether a forecast still holds.

Rule. The digest covers what the scheduler and the prediction of fencing read, and is the same on every node. Each
function takes a cluster that has been read, and not scheduled yet.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Sequence

from lxml import etree

from ha.cib.language.acceptances import is_acceptance
from ha.client.fence_state.arming import disarmed_for_s
from ha.client.forecast.record import FailingStart
from ha.client.source import restore_maintenance
from ha.pe.degradations import promotion_obstacles
from ha.pe.model.cluster import Cluster
from ha.pe.model.relevant_attributes import affects_scheduling, attributes_named
from ha.pe.view import is_there, primitives
from ha.stonith.msg import FencingStatus

_SKIPPED = ("alerts", "acls", "nodes", "crm_config")
"""The sections of the configuration that do not count as a whole. Of the last two, a part does."""
_UNUSUAL_RESULTS = etree.XPath(
    "status/node_state/lrm/*/*/lrm_rsc_op[@rc-code!='0'][@rc-code!='7'][@rc-code!='8']/@transition-magic"
)
"""These include failed probes, which keep a resource off a node and are not listed as failures."""


def needs_forecast(cluster: Cluster) -> bool:
    """Return False for a cluster of one, and for one that recovers nothing now, which the status reports."""
    has_quorum = cluster.quorate or cluster.no_quorum_policy == "ignore"
    is_unconfirmed = cluster.in_maintenance and restore_maintenance.backup_id_in(cluster.document.root)
    return sum(not node.is_remote_kind for node in cluster.nodes) > 1 and has_quorum and not is_unconfirmed


def is_at_rest(cluster: Cluster) -> bool:
    """Return True if the nodes are steady and no operation is pending."""
    return has_steady_nodes(cluster) and not any(part.pending_action for part in primitives(cluster.resources))


def has_steady_nodes(cluster: Cluster) -> bool:
    """Return True if there is a DC, and no node joins, leaves or waits for its recovery."""
    machines = (node for node in cluster.nodes if not node.is_guest)
    return cluster.dc is not None and not any(
        node.unclean or node.pending or node.is_unreachable or (node.shutdown and is_there(node)) for node in machines
    )


def digest_of(cluster: Cluster, fencing: FencingStatus | None) -> str:
    """Return the digest of a cluster, for which stonithd has reported `fencing`."""
    configuration = cluster.document.root.find("configuration")
    assert configuration is not None
    digest = hashlib.sha256()
    for section in configuration:
        if section.tag not in _SKIPPED:
            digest.update(etree.tostring(section, with_tail=False))
    facts = (*_nodes(cluster, attributes_named(configuration)), *_resources(cluster), *_fencing(cluster, fencing))
    options = configuration.iterfind("crm_config/cluster_property_set//*")
    settings = [each.items() for each in options if not is_acceptance(each.get("name", ""))]
    digest.update(repr((settings, facts)).encode())
    return digest.hexdigest()[:32]


def digest_of_starts(failing: Sequence[FailingStart]) -> str:
    """Return the digest of the starts that would fail, or "" without any. A warning's text may change in each drill."""
    facts = [(each.resource, each.node, each.warning.id, each.is_accepted) for each in failing]
    return hashlib.sha256(repr(facts).encode()).hexdigest()[:16] if facts else ""


def _nodes(cluster: Cluster, named: set[str]) -> Iterator[object]:
    yield cluster.quorate, cluster.keeps_resources
    for node in cluster.nodes:
        attributes = sorted(pair for pair in node.attributes.items() if affects_scheduling(pair[0], named))
        state = node.online, node.unclean, node.pending, node.is_unreachable, node.standby, node.maintenance
        yield node.name, state, attributes, sorted(node.utilization.items())


def _resources(cluster: Cluster) -> Iterator[object]:
    for part in primitives(cluster.resources):
        yield part.orig_role.value, part.failed, part.pending_action, [node.name for node in part.active]
    yield sorted((each.key, each.node.name) for each in cluster.failed)
    results = _UNUSUAL_RESULTS(cluster.document.root)
    assert isinstance(results, list)
    yield sorted(map(str, results))
    yield from ((each.node.name, each.reason) for each in promotion_obstacles(cluster))  # the warnings quote these
    yield sorted((name, each.granted, each.standby) for name, each in cluster.tickets.items())


def _fencing(cluster: Cluster, fencing: FencingStatus | None) -> Iterator[object]:
    """Yield the evidence on fencing. A test that passes counts only where it can outweigh a failure."""
    if fencing is None or not cluster.fencing_enabled:
        return
    yield bool(disarmed_for_s(cluster.options, cluster.now)), sorted(fencing.watchdogs.items())
    unproven = (each for each in fencing.findings if each.sbd in ("missing", "unknown") or each.wrong_slot)
    yield sorted((each.device, each.node) for each in unproven)
    if lost := sorted((each.device, each.node) for each in fencing.findings if each.sbd == "running"):
        yield lost
    failed = {base.xml_id for each in cluster.failed if (base := cluster.find(each.resource_id)) and base.fence_device}
    doubted = failed | {each.device for each in fencing.drills if not each.ok}
    yield sorted(
        (each.device, each.node, each.device in failed and each.at_s, [(one.target, one.ok) for one in each.checks])
        for each in fencing.drills
        if each.device in doubted
    )
