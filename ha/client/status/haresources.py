# SPDX-License-Identifier: GPL-2.0-or-later
"""The status of two nodes without a CRM, from the answer of the haresources worker."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec.structs import replace

from ha.client.problems import Problem, Severity, error, problem, warning
from ha.client.status.model import NodeState, NodeStatus, ResourceState, ResourceStatus, Status
from ha.client.status.verdict import concluded
from ha.haresources.msg import GroupLine, Holding
from ha.pe.view import start_remedy

_GROUP_STATES: dict[str, ResourceState] = {
    "running": "started", "starting": "starting", "stopping": "stopping", "stuck": "blocked", "failed": "failed",
}  # fmt: skip
_PEER_STATES: dict[str, NodeState] = {"up": "online", "active": "online", "init": "pending"}


def place(holding: Holding, group: GroupLine) -> str:
    """Return the node on which the group runs or may run, or "" if none is known."""
    if group.state not in ("stopped", "failed"):
        return holding.node
    at_home = group.home == holding.peer
    held = ("all", "local") if at_home else ("all", "foreign")
    return holding.peer if holding.peer_hold in held else ""


def status_of_pair(holding: Holding, cluster_name: str) -> Status:
    """Return the status. Each line of haresources is one resource, named by its first word."""
    is_unfenced = holding.peer_state == "dead" and holding.phase == "waiting"
    peer_state = "unclean" if is_unfenced else _PEER_STATES.get(holding.peer_state, "offline")
    resources = tuple(_resource(holding, group) for group in holding.groups)
    states: dict[str, NodeState] = {holding.node: "online", holding.peer: peer_state}
    nodes = tuple(
        NodeStatus(
            name, state, lost=name == holding.peer and holding.peer_state == "dead",
            resources=tuple(resource.id for resource in resources if name in resource.nodes),
        )
        for name, state in states.items()
    )  # fmt: skip
    of_peer = (replace(each, check="readiness") for each in _peer_problems(holding, is_unfenced))
    problems = (*of_peer, *_group_problems(holding, resources))
    return concluded(Status(cluster_name, True, None, nodes, resources, (), mode="haresources"), problems)


def _resource(holding: Holding, group: GroupLine) -> ResourceStatus:
    node = place(holding, group)
    state = _GROUP_STATES.get(group.state, "stopped")
    if node == holding.peer:
        state = "started" if holding.peer_state in ("up", "active") else "unknown"
    return ResourceStatus(group.key, state, (node,) if node else (), running=int(state == "started"))


def _peer_problems(holding: Holding, is_unfenced: bool) -> Iterator[Problem]:
    peer = holding.peer
    start = start_remedy(peer)
    if is_unfenced:
        remedy = f"make sure that it is powered off, then: hb_takeover --dead {peer}"
        if holding.can_fence:
            remedy = f"wait for the fencing, which is retried; if it keeps failing, {remedy}"
        text = f"{peer} is lost and may still run its resources, so they are not recovered"
        yield error("node-unclean", [peer], text, remedy)
    elif holding.peer_state == "dead":
        yield error("node-offline", [peer], f"{peer} is lost", start)
    elif holding.peer_state == "left":
        yield warning("node-stopped", [peer], f"{peer} is offline: it was shut down cleanly", start)
    elif holding.peer_state == "init":
        text = f"no heartbeat has arrived from {peer} yet"
        yield warning("node-joining", [peer], text, f"wait for initdead of ha.cf to pass; or {start}")
    if not holding.can_fence:
        text = f"no device can fence {peer}: if it is lost, its resources wait for an operator"
        remedy = "add a stonith_host line to ha.cf; `stonith -L` lists the plug-ins"
        yield warning("node-unfenceable", [peer], text, remedy)


def _group_problems(holding: Holding, resources: tuple[ResourceStatus, ...]) -> Iterator[Problem]:
    for group, resource in zip(holding.groups, resources, strict=True):
        if group.state == "stuck":
            again = "supervisorctl -c /run/heartbeat/supervisorctl.conf restart haresources"
            text = f"{group.key} cannot be stopped"
            yield error("resource-blocked", [group.key], text, f"stop it by hand, then: {again}")
        elif group.state == "failed":
            text, remedy = f"{group.key} could not be started on this node", "for the exit code, see: ha log show"
            severity: Severity = "error" if resource.is_missing else "warning"
            yield problem(severity, "operation-failed", [group.key, "start"], text, remedy, among=[holding.node])
        elif resource.is_missing:
            remedy = "wait for a takeover in progress; otherwise see: ha log show"
            yield error("resource-not-running", [group.key], f"{group.key} is not running", remedy)
