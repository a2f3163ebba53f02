# SPDX-License-Identifier: GPL-2.0-or-later
"""Problems of the cluster as a whole: DC, quorum, fencing, maintenance."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ha.client.fence_state.arming import disarmed_for_s
from ha.client.problems import Problem, error, warning
from ha.client.source import restore_maintenance
from ha.client.status.absent_peer import waiting_for_proof, waiting_with_device, waiting_with_tie_breaker
from ha.client.status.corosync import Corosync, missing_quorum
from ha.client.status.model import UnfencedPeer
from ha.client.status.nodes import lacks_needed_quorum
from ha.client.status.survivor import survivor_problems
from ha.config.cluster_findings import fences
from ha.config.name_lists import listed
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there, primitives

ADD_FENCE_DEVICE = "ha fencing add NAME AGENT KEY=VALUE..."


def cluster_problems(
    cluster: Cluster, corosync: Corosync | None = None, *, has_tie_breaker: bool = False,
    peer: UnfencedPeer | None = None, missing_proof: Mapping[str, str] | None = None,
) -> Iterator[Problem]:  # fmt: skip
    """Yield the problems that concern every resource."""
    has_arbiter = has_tie_breaker or (corosync is not None and corosync.has_third_vote)
    if cluster.dc is None:
        remedy = "an election takes a few seconds; if it takes longer, see: ha log show"
        yield error("no-dc", (), "there is no DC, so no resource is started or stopped", remedy)
    if peer is not None:
        yield from survivor_problems(cluster, peer)
    elif not cluster.quorate:
        lacks_votes = corosync is not None and corosync.lacks_votes  # then proof alone would not give quorum
        waiting = None if lacks_votes else waiting_for_proof(cluster, missing_proof or {}, has_arbiter=has_arbiter)
        yield _ending_quorum(cluster) or waiting or _no_quorum(cluster, corosync, has_tie_breaker)
    if cluster.nodes or cluster.resources:  # an empty CIB gives way to the cluster's when the node joins
        arbiter = "a tie_breaker" if corosync is None else "a quorum device"
        yield from _fencing_problems(cluster, "" if has_arbiter else arbiter)
    if cluster.in_maintenance and restore_maintenance.backup_id_in(cluster.document.root):
        state = "the cluster was restored from a backup, and stays in maintenance mode until that is confirmed"
        remedy = f"make sure that the original cluster is off, then: {restore_maintenance.CONFIRM}"
        yield error("restore-unconfirmed", (), f"{state}: no resource starts and no node is fenced", remedy)
    elif cluster.in_maintenance:
        text = "the cluster is in maintenance mode: it does not start, stop or monitor resources"
        yield warning("cluster-maintenance", (), text, "when the work is done: ha option unset maintenance-mode")
    if cluster.stop_all:
        text = "stop-all-resources is set, so no resource runs"
        yield warning("all-stopped", (), text, "ha option unset stop-all-resources")


def awaited_peer(cluster: Cluster) -> str:
    """Return the missing node of a two-node cluster that has no quorum without it, or ""."""
    missing = _missing_members(cluster)
    return missing[0] if lacks_needed_quorum(cluster) and _member_count(cluster) == 2 and len(missing) == 1 else ""


def _member_count(cluster: Cluster) -> int:
    return sum(not node.is_remote_kind for node in cluster.nodes)


def _missing_members(cluster: Cluster) -> list[str]:
    return [node.name for node in cluster.nodes if not node.is_remote_kind and not is_there(node)]


def _ending_quorum(cluster: Cluster) -> Problem | None:
    """Return the problem if most nodes are there, but no longer count because they are shutting down."""
    present = [each for each in cluster.nodes if each.online and not (each.is_remote_kind or each.is_unreachable)]
    leaving = [each.name for each in present if each.shutdown]
    if not leaving or 2 * len(present) <= _member_count(cluster):
        return None
    cause = f"it needs the votes of {listed(leaving)}, whose shutdown waits until the resources have stopped"
    return _by_policy(cluster, cause, "to keep the resources running, start the other nodes")


def _no_quorum(cluster: Cluster, corosync: Corosync | None, has_tie_breaker: bool) -> Problem:
    peer = awaited_peer(cluster)
    corosync_objects = corosync is not None and corosync.ring is not None and not corosync.ring.quorate
    if peer and cluster.in_maintenance and cluster.fencing_enabled and not corosync_objects:
        text = f"there is no quorum: {peer} is not fenced in maintenance mode, which cannot be ended without quorum"
        return error("no-quorum", (), text, f"start {peer} or repair the network; or fence it: ha fencing fence {peer}")
    if peer and corosync is not None and corosync.is_chosen_by_device:
        return waiting_with_device(cluster, peer)
    if corosync is not None:
        cause, remedy = missing_quorum(corosync)
        return _by_policy(cluster, "; ".join(filter(None, (cause, _wait(cluster)))), remedy)
    if peer and has_tie_breaker:
        return waiting_with_tie_breaker(cluster, peer)
    if peer:
        text = f"there is no quorum: this node waits for {peer}, or for proof that it is powered off"
        last_resort = f"if it is off and cannot return: ha membership go-on-without {peer}"
        return error("no-quorum", (), text, f"start {peer} or repair the network; {last_resort}")
    missing = " ".join(_missing_members(cluster))
    last_resort = f"; if they are permanently off: ha membership go-on-without {missing}" if missing else ""
    return _by_policy(cluster, _wait(cluster), f"start the missing nodes or repair the network{last_resort}")


def _wait(cluster: Cluster) -> str:
    """Return whom a partition without quorum waits for, and whether it runs nothing. It cannot know what others run."""
    missing = _missing_members(cluster)
    if not (missing and lacks_needed_quorum(cluster)):
        return ""
    runs_any = any(is_there(node) for part in primitives(cluster.resources) for node in part.active)
    return f"it {'' if runs_any else 'runs no resource, and '}waits for {listed(missing)}"


def _by_policy(cluster: Cluster, cause: str, remedy: str) -> Problem:
    because = f": {cause}" if cause else ""
    if cluster.no_quorum_policy == "ignore":
        text = f"this partition has no quorum and runs resources anyway (no-quorum-policy is ignore){because}"
        risk = "if only the network has failed, the other nodes may be running them too"
        return warning("running-without-quorum", (), f"{text}; {risk}", remedy)
    text = f"this partition has no quorum (no-quorum-policy is {cluster.no_quorum_policy}){because}"
    return error("no-quorum", (), text, remedy)


def _fencing_problems(cluster: Cluster, missing_arbiter: str) -> Iterator[Problem]:
    if not cluster.fencing_enabled:
        if missing_arbiter and _member_count(cluster) == 2 and cluster.no_quorum_policy != "ignore":
            consequence = f"if one of the two nodes is lost, the other takes nothing over without {missing_arbiter}"
        else:
            consequence = "a lost node's resources are recovered without proof that it is off"
        text = f"fencing is disabled: {consequence}"
        yield warning("no-fencing", (), text, f"{ADD_FENCE_DEVICE}, then: ha option set stonith-enabled=true")
    elif not fences(cluster):
        text = "fencing is enabled and there is no fence device, so no resource is started"
        yield error("no-fence-device", (), text, f"choose an agent from `ha agent list`, then: {ADD_FENCE_DEVICE}")
    if left_s := disarmed_for_s(cluster.options, cluster.now):
        text = f"FENCING IS DISARMED for another {left_s} s: the resources of a lost node are not recovered"
        yield warning("fencing-disarmed", (), text, "ha fencing arm")
