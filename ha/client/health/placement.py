# SPDX-License-Identifier: GPL-2.0-or-later
"""What the CIB says about one node and its resources."""

from __future__ import annotations

from collections.abc import Sequence

from ha.cib.language.values import integer
from ha.cib.model.version import COUNTERS
from ha.cib.msg import Version
from ha.client.health.model import Part, Placement
from ha.pe.core.instances.replicas import Replica
from ha.pe.core.kinds.bundle import Bundle
from ha.pe.core.kinds.clone import Clone
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.roles import Role
from ha.pe.view import is_there, primitives, role_text


def placement_of(cluster: Cluster, node_name: str, *, would_survive: bool = False) -> Placement:
    """Return the placement on a node. It keeps no reference to `cluster`, which is large."""
    node = cluster.node(node_name)
    instances: dict[str, list[Resource]] = {}
    members: dict[str, dict[str, None]] = {}
    for instance in primitives(cluster.resources):
        if instance.removed:
            continue
        instances.setdefault(instance.xml_id, []).append(instance)
        holder: Resource | None = instance
        while holder is not None:
            members.setdefault(holder.xml_id, {})[instance.xml_id] = None
            holder = holder.parent
    by_id = {name: _part(name, found, node) for name, found in instances.items()}
    resources = {name: tuple(by_id[part] for part in parts) for name, parts in members.items()}
    for bundle in (each for each in cluster.resources if isinstance(each, Bundle)):
        replicas = [_replica_parts(each, node) for each in bundle.replicas if node in each.container.active]
        resources[bundle.xml_id] = min(replicas, key=_rank, default=())
        if inner := bundle.bundled_resource:
            resources[inner.children[0].xml_id] = resources[bundle.xml_id]
    is_fencing_due = cluster.fencing_enabled and any(each.unclean for each in cluster.nodes)
    ignores_quorum = cluster.no_quorum_policy == "ignore" and not is_fencing_due
    version = Version(*(integer(cluster.document.root.get(name)) or 0 for name in COUNTERS))
    is_survivor = cluster.survivor is not None and node is cluster.dc
    return Placement(_node_objection(node), ignores_quorum, resources, version, is_survivor, would_survive)


def _replica_parts(replica: Replica, node: Node | None) -> tuple[Part, ...]:
    """Return the parts of a replica whose container is on this node."""
    parts = [_part(each.id, [each], node) for each in (replica.container, replica.ip, replica.connection) if each]
    child = replica.child
    if child is None:
        return tuple(parts)
    assert child.parent is not None
    inside = _part(child.xml_id, child.parent.children, replica.node)
    objection = inside.objection
    if not objection and child.pending_action in ("start", "stop"):
        objection = f"{child.xml_id} is {role_text(child).lower()} on this node"
    is_promoted = inside.is_promoted and child.pending_action not in ("promote", "demote")
    return (*parts, Part(child.xml_id, parts[-1].instances, objection, is_promoted, is_in_container=True))


def _rank(parts: Sequence[Part]) -> tuple[bool, bool]:
    """Return a key by which a working replica comes first, and among those a promoted one."""
    return any(part.objection for part in parts), not any(part.is_promoted for part in parts)


def _node_objection(node: Node | None) -> str:
    if node is None or not is_there(node):
        return "this node is not online"
    if node.unclean:
        return "this node is about to be fenced"
    if node.shutdown:
        return "this node is shutting down"
    return "this node is in standby" if node.standby else ""


def _part(name: str, instances: Sequence[Resource], node: Node | None) -> Part:
    here = [each for each in instances if node in each.active]
    usable = [each for each in here if not each.failed]
    objection = ""
    if not usable:
        objection = f"{name} has failed on this node" if here else f"the cluster does not count {name} as running here"
    elif any(len(each.active) > 1 and each.migration_target is None for each in usable):
        objection = f"{name} is active on several nodes"
    promoted = [each for each in instances if each.active and each.orig_role is Role.PROMOTED]
    clone = instances[0].top
    is_allowed = isinstance(clone, Clone) and len(promoted) <= clone.promoted_max
    names = {name, *(each.history_id or each.id for each in here)}
    return Part(name, tuple(sorted(names)), objection, is_allowed and any(each in promoted for each in usable))
