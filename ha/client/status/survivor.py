# SPDX-License-Identifier: GPL-2.0-or-later
"""One of two nodes that has lost its peer, until the peer is fenced, confirmed as off or back.

The CIB shows a survivor that keeps its resources (`ha.cib.language.survivor`). Only the DC's answer shows one that may
not keep them, and how the fencing goes.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ha.client.problems import Problem, error, warning
from ha.client.status.model import PeerFencing, ResourceStatus, UnfencedPeer
from ha.config.name_lists import listed
from ha.crm.msg import State
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there


def unfenced_peer(cluster: Cluster, resources: Sequence[ResourceStatus], dc: State | None) -> UnfencedPeer | None:
    """Return the lost peer if the DC is a survivor, and None otherwise."""
    has_record = cluster.survivor is not None
    missing = [node.name for node in cluster.nodes if not node.is_remote_kind and not is_there(node)]
    if len(missing) != 1 or not (has_record or (dc is not None and dc.is_survivor and not cluster.quorate)):
        return None
    return UnfencedPeer(
        node=missing[0],
        keeps_resources=has_record or cluster.no_quorum_policy in ("freeze", "ignore"),
        waiting=() if _takes_over(cluster) else tuple(each.id for each in resources if _waits(each, missing[0])),
        fencing=_fencing(cluster, dc),
        failure=dc.peer_failure if dc is not None and cluster.fencing_enabled else "",
    )


def _takes_over(cluster: Cluster) -> bool:
    return not cluster.fencing_enabled and cluster.no_quorum_policy == "ignore"


def _waits(resource: ResourceStatus, peer: str) -> bool:
    """Return True if the resource, or its promoted role, cannot be recovered here while the peer's fate is unknown."""
    return resource.wanted > 0 and (peer in resource.promoted or (not resource.running and peer in resource.nodes))


def _fencing(cluster: Cluster, dc: State | None) -> PeerFencing:
    if not cluster.fencing_enabled:
        return "disabled"
    if dc is None:
        return "unknown"
    return "failed" if (dc.peer_failure or dc.idle) and not dc.is_fencing_peer else "pending"


def survivor_problems(cluster: Cluster, peer: UnfencedPeer) -> Iterator[Problem]:
    """Yield the state of the survivor, the cause of a failed fencing, and what happens to changes."""
    name = peer.node
    confirm = f"make sure that {name} is powered off, then: ha fencing confirm {name}"
    back = f"start {name} or repair the network; or {confirm}"
    if _takes_over(cluster):
        text = f"{name} is lost and not confirmed as off: this node has no quorum and runs all resources anyway"
        risk = f"if only the network has failed, {name} may be running them too"
        yield warning("running-without-quorum", (), f"{text} (no-quorum-policy is ignore); {risk}", back)
    else:
        state = "not fenced yet" if cluster.fencing_enabled else "not confirmed as off, and fencing is disabled"
        waiting = f"; the recovery of {listed(peer.waiting)} waits" if peer.waiting else ""
        remedy = f"wait for the fencing; or {confirm}" if cluster.fencing_enabled and not peer.failure else back
        text = f"{name} is lost and {state}: {_consequence(cluster, peer)}{waiting}"
        yield error("peer-unfenced", [name], text, remedy)
    if peer.failure:
        remedy = f"see `ha fencing status`, and try again with: ha fencing fence {name}; or {confirm}"
        yield error("fencing-failed", [name], peer.failure, remedy)
    yield _changes(peer)


def _consequence(cluster: Cluster, peer: UnfencedPeer) -> str:
    if peer.keeps_resources:
        return "this node has no quorum, but keeps its resources"
    verb = "demotes or stops" if cluster.no_quorum_policy == "demote" else "stops"
    return (
        f"this node has no quorum and {verb} its resources (no-quorum-policy is {cluster.no_quorum_policy}), "
        f"because {peer.node} might take them over while it runs"
    )


def _changes(peer: UnfencedPeer) -> Problem:
    fate = {"pending": "wait", "unknown": "wait or are refused"}.get(peer.fencing, "are refused")
    until = "confirmed as off" if peer.fencing == "disabled" else "fenced"
    text = f"changes of the configuration {fate} until {peer.node} is {until} or back, also those that agents make"
    remedy = f"a database with synchronous replication may block writes meanwhile, so look after {peer.node} soon"
    return warning("changes-suspended", [peer.node], text, remedy)
