# SPDX-License-Identifier: GPL-2.0-or-later
"""Fencing on behalf of DLM, which keeps its locks frozen until a failed node is known to be fenced.

Problem. dlm_controld and the cluster notice a lost node at the same moment. In a two-node cluster both halves do. An
immediate request would bypass the delay that picks the winner, the tie-breaker, the rate limit and disarmed fencing.
It would also fence the node a second time if the DC is elsewhere, because only one stonithd merges equal requests.

Rule. Only a successful fencing in the history, at or after the failure, counts. While the cluster is responsible for
the node, wait for that entry. Request a fencing only if the cluster has quorum and no reason of its own, for example
because dlm_controld alone has died on the node. The halves of a split pair take turns with that request too.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.fencing import requests
from ha.client.source.cib import read_cib
from ha.client.source.dlm import PROGRAM
from ha.client.source.workers import ask
from ha.heartbeat.msg import GetNodes, Nodes
from ha.pe.model.cluster import Cluster
from ha.pe.view import is_there, view_of
from ha.root import Root
from ha.stonith.model.fence_race import automatic_lead_ms
from ha.stonith.msg import FenceEvent, Race

TIMEOUT_S = 300
HEAD_START_S = 10
"""For this long the cluster must have no reason to fence the node, because it may notice a loss later than DLM."""
POLL_S = 0.2
REVIEW_S = 2
"""The interval of reading the CIB, which costs far more than reading the history."""


def name_of(nodes: Nodes, node_id: int) -> str:
    """Return the name of the node with this corosync id. Raises ClientError."""
    if nodes.cluster_layer != "corosync":
        raise ClientError(
            Exit.CONFIGURATION, "DLM needs the cluster on corosync: ", "set cluster_layer corosync in ha.cf"
        )
    for line in nodes.nodes:
        if line.node_id == node_id:
            return line.node
    raise ClientError(Exit.NO_SUCH_OBJECT, f"no node in corosync's node list has the id {node_id}")


def confirmation(events: Sequence[FenceEvent], fail_time_s: int) -> FenceEvent | None:
    """Return a successful fencing at or after the failure, from the history of one node."""
    done = (event for event in events if event.state == "success" and event.action != "on")
    return next((event for event in done if event.at_s >= fail_time_s), None)


def reason_to_wait(cluster: Cluster, name: str, *, is_reachable: bool, is_pending: bool, is_disarmed: bool) -> str:
    """Return why the decision on fencing the node belongs to the cluster, or "" if DLM has to request it."""
    if is_pending:
        return "its fencing is pending"
    if is_disarmed:
        return "fencing is disarmed"
    if not cluster.quorate:
        return "this partition has no quorum"
    node = cluster.node(name)
    if node is not None and is_there(node) and not is_reachable:
        return "the cluster has not recorded its loss yet"
    # The scheduler fences nothing while it manages nothing, as in maintenance mode.
    schedules_fencing = cluster.fencing_enabled and any(resource.managed for resource in cluster.resources)
    if node is not None and node.unclean and schedules_fencing:
        return "the cluster has not fenced it yet"
    return ""


def race_with(nodes: Nodes, name: str) -> Race | None:
    """Return this node's standing if it is one of two and has lost the other, which may be making the same request.

    This program does not know which node was the DC, so it takes one of the last turns. The lead also covers the
    interval in which the two programs review the cluster.
    """
    others = [line.node for line in nodes.nodes if line.kind == "normal" and line.node != name]
    if len(others) != 1 or _is_reachable(nodes, name):
        return None
    return Race(role="unsettled", lead_ms=automatic_lead_ms(0) + REVIEW_S * 1000, has_first_name=others[0] < name)


def ensure_fenced(
    root: Root, name: str, fail_time_s: int, report: Callable[[str], None], *, timeout_s: float = TIMEOUT_S,
    head_start_s: float = HEAD_START_S,
) -> FenceEvent:  # fmt: skip
    """Return the fencing of the node at or after `fail_time_s`, when there is one. Raises ClientError.

    The timeout does not end the wait for a fencing that is pending on this node.
    """
    began = review_at = responsible_at = time.monotonic()
    reported = "no fencing is recorded"
    while (event := confirmation(events := requests.history(root, name, program=PROGRAM), fail_time_s)) is None:
        now = time.monotonic()
        if now - began > timeout_s and not _is_pending(events):
            raise ClientError(Exit.TIMEOUT, f"{name} was not fenced within {timeout_s:g} s: {reported}")
        if now >= review_at:
            cluster = view_of(read_cib(root, PROGRAM), int(time.time()))
            events = requests.history(root, name, program=PROGRAM)
            reason = _reason_to_wait(root, cluster, name, events)
            if reason:
                responsible_at = time.monotonic()
                if reason != reported:
                    report(f"waiting for the fencing of {name}: {reason}")
                reported = reason
            elif now - responsible_at >= head_start_s and confirmation(events, fail_time_s) is None:
                report(f"requesting the fencing of {name}")
                return _fence(root, cluster, name, fail_time_s)
            review_at = time.monotonic() + REVIEW_S
        time.sleep(POLL_S)
    return event


def read_nodes(root: Root) -> Nodes:
    """Return the nodes as the cluster layer sees them. Raises ClientError."""
    return ask(root, "heartbeat", Nodes, lambda _: GetNodes(), program=PROGRAM)


def _is_reachable(nodes: Nodes, name: str) -> bool:
    return any(line.node == name and line.state in ("up", "active") for line in nodes.nodes)


def _is_pending(events: Sequence[FenceEvent]) -> bool:
    return any(event.state == "pending" and event.action != "on" for event in events)


def _reason_to_wait(root: Root, cluster: Cluster, name: str, events: Sequence[FenceEvent]) -> str:
    return reason_to_wait(
        cluster,
        name,
        is_reachable=_is_reachable(read_nodes(root), name),
        is_pending=_is_pending(events),
        is_disarmed=requests.status(root).disarmed_until_s > 0,
    )


def _fence(root: Root, cluster: Cluster, name: str, fail_time_s: int) -> FenceEvent:
    """Fence the node with stonith-action: a reboot would switch on a node that the operator wants to stay off."""
    race = race_with(read_nodes(root), name)
    requests.fence(root, name, cluster.fence_action, timeout_s=TIMEOUT_S, race=race, program=PROGRAM)
    event = confirmation(requests.history(root, name, program=PROGRAM), fail_time_s)
    if event is None:
        raise ClientError(Exit.ERROR, f"{name} was fenced, but before fail_time {fail_time_s}: check this node's clock")
    return event
