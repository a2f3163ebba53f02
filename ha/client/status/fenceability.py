# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks that every node could be fenced if it were lost now, by the rule of `ha.client.fence_state.prediction`."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from ha.client.fence_state.arming import disarmed_for_s
from ha.client.fence_state.prediction import CHECK_DEVICES, Fence, Fencer
from ha.client.fence_state.sbd_slots import unchecked_slots, wrong_slots
from ha.client.problems import Problem, error, not_checked, warning
from ha.client.status.members import online_members
from ha.client.status.model import Finding
from ha.client.status.observations import Observations
from ha.config.cluster_findings import fences
from ha.config.name_lists import listed
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there, start_remedy
from ha.stonith.model.configuration import ConfigurationError


def fencing_findings(cluster: Cluster, observed: Observations) -> Iterator[Finding]:
    """Yield a problem for each node that cannot be fenced, and the nodes for which that is not known.

    Fencing that is disabled, disarmed or without any device has its problem already. A guest node is fenced by stopping
    its resource, and an offline node need not be fenced.
    """
    yield from _lost_sbd_disks(observed)
    if not cluster.fencing_enabled or not fences(cluster) or disarmed_for_s(cluster.options, cluster.now):
        return
    if observed.fencing is not None:
        yield from wrong_slots(observed.fencing)
        yield from unchecked_slots(observed.fencing)
    elif observed.node is not None:
        text = "the fence devices were not checked, because stonithd has not answered"
        yield not_checked("fence-devices-unknown", (), text)
    try:
        fencer = Fencer(cluster.document.root, cluster.now, observed.fencing)
    except ConfigurationError as failure:
        text = f"stonithd cannot read the fence devices: {failure}"
        yield error("fence-devices-invalid", (), text, "correct them, then: ha config check")
        return
    online, every = online_members(cluster), [node.name for node in cluster.nodes if not node.is_remote_kind]
    is_tied = len(every) == 2 and _lacks_arbiter(observed)
    untested: list[str] = []
    dependent: dict[str, str] = {}
    for node in cluster.nodes:
        if node.is_guest or not (is_there(node) or node.unclean):
            continue
        quorate = node.is_remote_kind or not is_tied
        result = fencer.after_loss_of(node.name, online, quorate=quorate)
        if isinstance(result, Fence):
            untested += [] if result.is_sure else [node.name]
        elif node.unclean and not node.is_remote_kind and not fencer.devices_for(node.name):
            yield _without_device(node.name, result)
        elif node.unclean:
            yield result
        elif node.standby and not node.running:
            yield replace(result, severity="warning")
        elif online != every and isinstance(fencer.after_loss_of(node.name, every, quorate=quorate), Fence):
            dependent[node.name] = fencer.obstacle(node.name, online, quorate=quorate)
        else:
            yield replace(result, text=f"{result.text}. If it is lost, its resources are not recovered")
    if dependent:
        absent = listed(name for name in every if name not in online)
        text = f"{listed(dependent)} cannot be fenced without {absent}: {'; '.join(dict.fromkeys(dependent.values()))}"
        yield warning("fencer-offline", (), text, f"{start_remedy(absent)}; or {CHECK_DEVICES}", among=dependent)
    if untested and observed.fencing is not None:
        text = f"no test has shown yet that a fence device has {listed(untested)}; to test now: ha fencing drill"
        yield not_checked("fence-target-untested", (), text, among=untested)


def _without_device(node: str, unfenceable: Problem) -> Problem:
    """Return the problem of a lost node for which no wait helps, such as one that has withdrawn its watchdog."""
    text = f"{unfenceable.text}. Its resources start elsewhere only after a device's fencing or your confirmation"
    remedy = f"bring it back; or make sure that it is powered off, then: ha fencing confirm {node}"
    return replace(unfenceable, text=text, remedy=remedy)


def _lost_sbd_disks(observed: Observations) -> Iterator[Finding]:
    """Yield an error for the nodes that sbd resets unless they have a lease."""
    if observed.fencing is None:
        return
    if nodes := sorted({each.node for each in observed.fencing.findings if each.sbd == "running"}):
        if any(observed.fencing.sbd_lease_obstacles.get(node) != "" for node in nodes):
            consequence = "such a node is about to be reset, unless it has a lease"
        elif _lacks_arbiter(observed):
            consequence = "the stop or the loss of either node resets such a node"
        else:
            consequence = "a loss of quorum or a stop resets such a node"
        text = f"sbd cannot read the fencing disk on {listed(nodes)}: {consequence}"
        yield error("sbd-disk-lost", (), text, "repair the disk or its path before you stop a node", among=nodes)


def _lacks_arbiter(observed: Observations) -> bool:
    """Return True if it is known that neither a tie-breaker nor a quorum device gives one of two nodes quorum."""
    if observed.corosync is None:
        return observed.node is not None and not observed.has_tie_breaker
    return observed.corosync.ring is not None and observed.corosync.ring.expected_votes == 2
