# SPDX-License-Identifier: GPL-2.0-or-later
"""What the status shows of remote nodes, guest nodes and bundles."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.values import integer, is_true
from ha.client.problems import Problem, error, warning
from ha.client.status.model import BundleStatus, ReplicaStatus, ResourceState
from ha.pe.core.instances.replicas import Replica
from ha.pe.core.kinds.bundle import Bundle
from ha.pe.model.cluster import Cluster, FailedOperation, Node, Resource
from ha.pe.model.roles import Role
from ha.pe.view import disabled, is_blocked_by_failure, is_reconnecting, is_there, reason_of


def host_of(resource: Resource | None) -> str | None:
    """Return the reachable node on which a connection or a container runs."""
    if resource is None or resource.failed or resource.pending_action == "start":
        return None
    return next((node.name for node in resource.active if is_there(node) and not node.unclean), None)


def is_implicit(resource: Resource) -> bool:
    """Return True for a guest's connection, and for the containers, addresses and connections of a bundle."""
    is_of_guest = resource.is_remote_connection and is_true(resource.meta.get("internal_rsc"))
    return is_of_guest or (resource.is_primitive and resource.parent is not None and resource.parent.is_bundle)


def is_switched_off(node: Node) -> bool:
    """Return True if the operator has stopped the node's connection or its guest, or has deleted it."""
    if node.remote is None or node.remote.removed:
        return True
    return node.remote.cluster.stop_all or disabled(node.remote.launcher or node.remote)


def awaits_first_connection(node: Node) -> bool:
    """Return True for a new remote node. The scheduler counts it as unclean until it decides to connect."""
    is_new = node.is_remote and node.unclean and not node.seen and not node.running
    return is_new and not is_switched_off(node) and _last_failure(node) is None


def _last_failure(node: Node) -> FailedOperation | None:
    if node.remote is None:
        return None
    failures = [each for each in node.remote.cluster.failed if each.resource_id == node.remote.id]
    return max(failures, key=lambda each: integer(each.element.get("last-rc-change")) or 0, default=None)


def offline_reason(node: Node) -> str:
    """Return why a remote or guest node is not online, or "" if it is."""
    connection = node.remote
    if is_there(node) and not node.unclean:
        return ""
    if connection is None or connection.removed:
        return "it has no connection resource"
    guest = connection.launcher
    if guest is not None and host_of(guest) is None:
        return f"its resource {guest.id} {'has failed' if guest.failed else 'is not running'}"
    if is_switched_off(node):
        return "its connection is stopped"
    if (failure := _last_failure(node)) is not None:
        if failure.element.get("operation") == "monitor":
            return f"its connection from {failure.node.name} was lost: {reason_of(failure)}"
        return f"{failure.node.name} cannot connect to it: {reason_of(failure)}"
    return "the cluster is connecting to it" if connection.pending_action == "start" else "it is not connected"


def offline_problem(node: Node, fenced: str) -> Problem:
    """Return the problem of a remote or guest node that is offline. `fenced` describes its last fencing, or is ""."""
    name, connection = node.name, node.remote
    text = f"{name} is offline: {offline_reason(node)}"
    if connection is None or connection.removed:
        return warning("node-without-connection", [name], text, f"ha node delete {name}")
    resource = connection.launcher or connection
    if is_switched_off(node):
        return warning("node-stopped", [name], text, f"ha resource start {resource.id}")
    if _last_failure(node) is None or (connection.launcher is not None and host_of(resource) is None):
        return error("node-offline", [name], text + fenced, f"to see why: ha explain {resource.id}")
    remedy = f"make sure that pacemaker-remoted runs on {name} and has the cluster's /etc/pacemaker/authkey"
    if interval_ms := connection.remote_reconnect_ms:
        remedy += f". The cluster tries again every {interval_ms / 1000:g} s; to try now"
    else:
        remedy += ", then"
    return error("node-offline", [name], text + fenced, f"{remedy}: ha resource cleanup {resource.id}")


def explained_connections(cluster: Cluster) -> set[str]:
    """Return the ids of the connections whose trouble is reported as that of their node."""
    nodes = (node for node in cluster.nodes if node.unclean or not node.online or is_reconnecting(node))
    return {node.remote.id for node in nodes if node.remote is not None and not node.is_bundle_node}


def bundle_statuses(cluster: Cluster) -> Iterator[BundleStatus]:
    for bundle in cluster.resources:
        if isinstance(bundle, Bundle):
            replicas = tuple(_replica_status(bundle, replica) for replica in bundle.replicas)
            yield BundleStatus(bundle.id, bundle.definition.image or "", replicas, not disabled(bundle))


def _replica_status(bundle: Bundle, replica: Replica) -> ReplicaStatus:
    child = replica.child
    return ReplicaStatus(
        name=f"{bundle.id}-{replica.number}" if replica.node is None else replica.node.name,
        state=_replica_state(replica),
        node=next((node.name for node in replica.container.active), None),
        container=replica.container.id,
        address=replica.address,
        promoted=child is not None and bool(child.active) and child.orig_role is Role.PROMOTED,
    )


def _replica_state(replica: Replica) -> ResourceState:
    parts = [each for each in (replica.container, replica.ip, replica.connection, replica.child) if each is not None]
    if any(map(is_blocked_by_failure, parts)):
        return "blocked"
    if not replica.container.active:
        return "stopped"
    if not any(is_there(node) and not node.unclean for node in replica.container.active):
        return "unknown"
    if any(each.failed for each in parts):
        return "failed"
    if any(each.pending_action == "stop" or disabled(each) for each in parts):
        return "stopping" if disabled(replica.container) or all(each.active for each in parts) else "stopped"
    if all(each.active and each.pending_action != "start" for each in parts):
        return "started"
    has_failed = any(
        failure.resource_id in (each.id, each.history_id) for failure in _failures(replica) for each in parts
    )
    return "failed" if has_failed else "starting"


def _failures(replica: Replica) -> Iterator[FailedOperation]:
    places = (replica.node, *replica.container.active)
    return (each for each in replica.container.cluster.failed if each.node in places)
