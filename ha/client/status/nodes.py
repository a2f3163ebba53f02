# SPDX-License-Identifier: GPL-2.0-or-later
"""The state and the problems of each node."""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ha.cib.language.node_names import node_key
from ha.client.fence_state import history
from ha.client.problems import Problem, error, warning
from ha.client.status import remote_nodes
from ha.client.status.model import NodeState, NodeStatus
from ha.crm.model.status import GRACE
from ha.pe.model.cluster import Cluster, Node
from ha.pe.view import (
    has_failed_admission,
    is_in_maintenance,
    is_in_standby,
    is_joining,
    is_reconnecting,
    is_there,
    standby_remedy,
    start_remedy,
)
from ha.stonith.msg import FenceEvent

START = "ha cluster start"


def node_statuses(cluster: Cluster) -> tuple[NodeStatus, ...]:
    """Return every node except the containers of bundles."""
    left = _cleanly_left(cluster)
    return tuple(_status(node, left) for node in cluster.nodes if not node.is_bundle_node)


def _status(node: Node, left: set[str]) -> NodeStatus:
    state = _state(node)
    flags = {
        "standby": is_in_standby(node),
        "failed-tests": has_failed_admission(node),
        "maintenance": is_in_maintenance(node),
        "shutdown": node.shutdown and is_there(node),
        "pending-recovery": node.is_unreachable,
    }
    return NodeStatus(
        name=node.name,
        state=state,
        flags=tuple(flag for flag, is_set in flags.items() if is_set and flag != state),
        lost=state == "unclean" or (state == "offline" and not _was_shut_down(node, left)),
        resources=tuple(dict.fromkeys(resource.xml_id for resource in node.running)),
        kind="guest" if node.is_guest else "remote" if node.is_remote else "cluster",
        connection_host=remote_nodes.host_of(node.remote),
        reason=remote_nodes.offline_reason(node) if node.is_remote_kind else "",
    )


def _state(node: Node) -> NodeState:
    if remote_nodes.awaits_first_connection(node):
        return "pending"
    if node.unclean:
        return "unclean"
    if is_joining(node):
        return "pending"
    if not is_there(node):
        return "offline"
    return "maintenance" if node.maintenance else "standby" if node.standby else "online"


def _cleanly_left(cluster: Cluster) -> set[str]:
    states = cluster.document.root.iterfind("status/node_state")
    return {node_key(state.get("uname") or "") for state in states if state.get("crm-debug-origin") == "left"}


def _was_shut_down(node: Node, left: set[str]) -> bool:
    if node.is_remote_kind:
        return remote_nodes.is_switched_off(node)
    return node_key(node.name) in left and not node.is_unreachable


def lacks_needed_quorum(cluster: Cluster) -> bool:
    """Return True if this partition has no quorum, and does not ignore that."""
    return not cluster.quorate and cluster.no_quorum_policy != "ignore"


def node_problems(
    cluster: Cluster, fences: Mapping[str, FenceEvent], *, skip: str, unfenced: str = ""
) -> Iterator[Problem]:
    """Yield the problems of all nodes except `skip`, whose absence is reported as the cause of lost quorum.

    `unfenced` is the peer of a survivor, about which `ha.client.status.survivor` reports everything.
    """
    yield from () if unfenced else _pending_recoveries(cluster)
    left = _cleanly_left(cluster)
    for node in cluster.nodes:
        if node.name not in (skip, unfenced) and not node.is_bundle_node:
            yield from _problems(cluster, node, fences.get(node_key(node.name)), left)
    for name in (node.name for node in cluster.nodes if node.online and node.lacks_sbd):
        text = f"no sbd daemon on {name} watches the fencing disk: no resources start there"
        yield error("sbd-not-running", [name], text, "to see how to start it: ha fencing status")


def _pending_recoveries(cluster: Cluster) -> Iterator[Problem]:
    for state in cluster.document.root.iterfind("status/node_state"):
        name, reason = state.get("uname", ""), state.get("awaited")
        if reason == GRACE:
            if not lacks_needed_quorum(cluster):  # otherwise nothing is recovered here
                text = f"{name} is lost: its resources are recovered when takeover-grace has passed"
                remedy = f"wait; or make sure that it is powered off, then: ha fencing confirm {name}"
                yield error("recovery-delayed", [name], text, remedy)
        elif reason:
            text = f"{name} is unreachable and may still run its resources ({reason}), so they are not recovered"
            remedy = f"bring it back; or make sure that it is powered off, then: ha fencing confirm {name}"
            yield error("node-unreachable", [name], text, remedy)


def _problems(cluster: Cluster, node: Node, fence: FenceEvent | None, left: set[str]) -> Iterator[Problem]:
    name = node.name
    if remote_nodes.awaits_first_connection(node):
        text = f"{name} is not connected yet"
        yield warning("node-joining", [name], text, f"wait; if it takes long: ha explain {name}")
    elif node.is_guest and node.unclean:
        yield remote_nodes.offline_problem(node, "")  # the cluster restarts its resource, and needs no fence device
    elif node.unclean:
        cause = f"; {remote_nodes.offline_reason(node)}" if node.is_remote else ""
        text = f"{name} is unclean: it may still run resources and has to be fenced{cause}"
        remedy = f"wait for the fencing; if it fails, make sure that the node is off, then: ha fencing confirm {name}"
        if lacks_needed_quorum(cluster) and not node.online:
            remedy = f"start {name} or repair the network: this partition does not fence it without quorum"
        yield error("node-unclean", [name], text, remedy)
    elif is_joining(node):
        remedy = "wait; if it takes long, run on that node: ha status"
        yield warning("node-joining", [name], f"{name} is joining the cluster", remedy)
    elif not node.online or is_reconnecting(node):
        yield _offline(node, fence, left)
    elif node.fail_standby:
        text = f"{name} is in standby because an operation failed there"
        yield warning("node-failed-standby", [name], text, f"fix the cause, then: ha resource cleanup --node {name}")
    elif is_in_standby(node):
        cause = ", because it has not passed the tests for a new machine" if has_failed_admission(node) else ""
        yield warning(
            "node-standby", [name], f"{name} is in standby and runs no resources{cause}", standby_remedy(node)
        )
    elif node.maintenance and is_there(node) and (node.remote is None or node.remote.managed):
        text = f"{name} is in maintenance: the cluster does not manage the resources there"
        yield warning("node-maintenance", [name], text, f"when the work is done: ha node maintenance {name} --off")


def _offline(node: Node, fence: FenceEvent | None, left: set[str]) -> Problem:
    name, fenced = node.name, ""
    if fence is not None:
        cause = f", because {fence.cause}" if fence.cause else f" for {fence.client}"
        fenced = f"; last fenced at {history.moment(fence.at_s)}{cause}"
    if node.is_remote_kind:
        return remote_nodes.offline_problem(node, fenced)
    if _was_shut_down(node, left):
        return warning("node-stopped", [name], f"{name} is offline: it was shut down cleanly", start_remedy(name))
    remedy = f"find the cause with `ha timeline`, then {start_remedy(name)}"
    return error("node-offline", [name], f"{name} is offline{fenced}", remedy)
