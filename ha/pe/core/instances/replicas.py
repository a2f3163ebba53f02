# SPDX-License-Identifier: GPL-2.0-or-later
"""The replicas of a bundle: creates each one's container, address, connection and node, and assigns them to nodes."""

from __future__ import annotations

from ha.cib.language.scores import INFINITY, MINUS_INFINITY
from ha.pe.core.configuration.bundle_definition import (
    REMOTE_PORT,
    BundleDefinition,
    address_definition,
    container_definition,
    host_entry,
    next_address,
)
from ha.pe.core.configuration.resources import unpack_resource
from ha.pe.core.configuration.sections import connection_definition, create_node
from ha.pe.core.constraints import colocation as colocations
from ha.pe.core.placement.node_scores import NODE_STATE, ban_node
from ha.pe.core.status.failcounts import threshold_reached
from ha.pe.model.cluster import Candidate, Node, Resource
from ha.pe.model.enums import Discovery

_CHILD_SCORE = 500


class Replica:
    """One container of a bundle with its related resources.

    `child` is the instance that runs inside the container, and `node` is the guest node that the container provides.
    """

    __slots__ = ("address", "child", "connection", "container", "ip", "node", "number")

    container: Resource

    def __init__(self, number: int, child: Resource | None, address: str | None) -> None:
        self.number = number
        self.child = child
        self.address = address
        self.ip: Resource | None = None
        self.connection: Resource | None = None
        self.node: Node | None = None


def create_replicas(bundle: Resource, definition: BundleDefinition, clone: Resource | None) -> list[Replica]:
    """Return the replicas of a bundle, each with its address and its instance of `clone`, the bundled resource."""
    replicas: list[Replica] = []
    last: str | None = None
    instances: list[Resource | None] = [None] * definition.replicas if clone is None else list(clone.children)
    for number, instance in enumerate(instances):
        address: str | None = None
        if definition.ip_range_start is not None:
            address = definition.ip_range_start if last is None else next_address(last)
            last = address
            if address is not None:
                definition.host_options += host_entry(definition, number, address)
        replicas.append(Replica(number, instance, address))
        if instance is not None:
            assert clone is not None
            instance.exclusive_discovery = True
            clone.notify = clone.notify or instance.notify
            target = instance.meta.get("container-attribute-target")
            if target is not None:
                bundle.meta["container-attribute-target"] = target
                clone.meta["container-attribute-target"] = target
    return replicas


def create_parts(bundle: Resource, definition: BundleDefinition, replica: Replica) -> bool:
    """Create the container, address and connection resources of a replica. Return False if one of them is invalid."""
    cluster = bundle.cluster
    element = container_definition(definition, replica.number, replica.address, replica.child is not None)
    container = unpack_resource(cluster, element, bundle)
    if container is None:
        return False
    container.replica_container = True
    replica.container = container
    bundle.children.append(container)
    if replica.address is not None:
        replica.ip = unpack_resource(cluster, address_definition(definition, replica.number, replica.address), bundle)
        if replica.ip is None:
            return False
        bundle.children.append(replica.ip)
    if replica.child is not None:
        if not _connect(bundle, definition, replica, replica.child):
            return False
        if replica.address is not None:
            replica.child.meta["external-ip"] = replica.address
        container.utilization, replica.child.utilization = replica.child.utilization, container.utilization
    return True


def _connect(bundle: Resource, definition: BundleDefinition, replica: Replica, child: Resource) -> bool:
    """Create the replica's guest node and the connection resource for it. Return False if that resource is invalid."""
    cluster = bundle.cluster
    name = f"{definition.prefix}-{replica.number}"
    if cluster.find(name) is not None:
        name = f"pcmk-internal-{child.id}-remote-{replica.number}"
    node = cluster.node(name) or create_node(cluster, name, name, True, MINUS_INFINITY)
    # Nothing but the replica's own instance may run there.
    node.score = MINUS_INFINITY
    node.discovery = Discovery.NEVER
    for resource in cluster.resources:
        _disallow(resource, node)
    replica.node = node
    child.allowed = {node.id: Candidate(node, _CHILD_SCORE, Discovery.EXCLUSIVE)}
    cluster.reporter.score(child, node, _CHILD_SCORE, _CHILD_SCORE, f"replica of {bundle.id}", True)
    assert child.parent is not None
    child.parent.allowed[node.id] = Candidate(node, MINUS_INFINITY, Discovery.EXCLUSIVE)
    cluster.reporter.score(child.parent, node, MINUS_INFINITY, MINUS_INFINITY, NODE_STATE, True)
    element = connection_definition(
        cluster,
        name,
        container=replica.container.id,
        migratable=None,
        managed=None,
        timeout=None,
        address=replica.address or "#uname",
        port=definition.control_port or REMOTE_PORT,
    )
    connection = unpack_resource(cluster, element, bundle)
    if connection is None:
        return False
    for entry in connection.allowed.values():
        if entry.node.is_remote_kind:
            ban_node(connection, entry, "cannot run on a remote node")
    node.remote = connection
    connection.launcher = replica.container
    connection.remote_nesting_allowed = True
    node.attributes["#kind"] = "container"
    replica.connection = connection
    bundle.children.append(connection)
    return True


def assign_replica(replica: Replica, prefer: Node | None, stop_if_fail: bool) -> None:
    if replica.ip is not None:
        replica.ip.assign(prefer, stop_if_fail)
    host = replica.container.assigned
    connection = replica.connection
    if connection is not None:
        if host is not None and host.node.is_remote_kind:
            # The container is on a remote node, so both connections must run on the same cluster node.
            colocations.new_colocation(
                "#replica-remote-with-host-remote", None, INFINITY, connection, host.node.remote, influence=True
            )
        connection.assign(prefer, stop_if_fail)
    child = replica.child
    if child is not None:
        for entry in child.allowed.values():
            if entry.node is not replica.node:
                ban_node(child, entry, "belongs into its container")
            elif threshold_reached(child, entry.node) is None:
                entry.score = INFINITY
                child.cluster.reporter.score(child, entry.node, INFINITY, INFINITY, "belongs into its container", True)
        assert child.parent is not None
        child.parent.assigning = True
        child.assign(replica.node, stop_if_fail)
        child.parent.assigning = False


def _disallow(resource: Resource, node: Node) -> None:
    entry = resource.allowed.get(node.name)
    if entry is not None:
        ban_node(resource, entry, NODE_STATE)
        entry.discovery = Discovery.NEVER
    for child in resource.children:
        _disallow(child, node)
