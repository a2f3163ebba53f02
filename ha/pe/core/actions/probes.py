# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 8a: creates a probe wherever a resource's state on a node is unknown, and orders starts after the probes."""

from __future__ import annotations

from ha.cib.language.history import NOT_RUNNING, RUNNING_PROMOTED
from ha.pe.core.actions.fencing import fence_node, order_after_unfencing
from ha.pe.core.actions.operations import expect_result, make_action
from ha.pe.core.actions.orders import new_ordering
from ha.pe.core.actions.remote import is_failed_remote_node
from ha.pe.model.action import OPTIONAL, ORDERED, RUNNABLE, UNRUNNABLE_FIRST_BLOCKS
from ha.pe.model.cluster import Action, Cluster, Node, Resource
from ha.pe.model.enums import Discovery
from ha.pe.model.roles import Role


def schedule_probes(cluster: Cluster) -> None:
    """Create the needed probes of all resources on all usable nodes.

    With enable-startup-probes=false, only the possible targets of live migrations are probed.
    """
    for resource, node in cluster.arrivals:
        if not node.unclean and not _is_checked_anyway(resource, node):
            _probe_before_start(resource, node)
    if not cluster.probe_resources:
        return
    for node in cluster.nodes:
        if not node.online:
            if is_failed_remote_node(node):
                fence_node(cluster, node, "the connection is unrecoverable")
            continue
        if not node.unclean and node.probes_allowed:
            probe_each(cluster.resources, node)


def _is_checked_anyway(resource: Resource, target: Node) -> bool:
    """Return True if a migration's target needs no probe, because a migrate_from or a stop will run there anyway."""
    return resource.managed and target in resource.active


def probe_each(resources: list[Resource], node: Node) -> bool:
    created = False
    for resource in resources:
        created = resource.create_probe(node) or created
    return created


def probe_on_node(resource: Resource, node: Node) -> bool:
    """Create the probe of a primitive, or of each member of a group, if needed. Return True if any was created."""
    if not resource.cluster.probe_resources or not _may_run_agent(resource, node):
        return False
    if resource.children:
        return probe_each(resource.children, node)
    if resource.launcher is not None and not resource.is_remote_connection:
        return False
    if resource.removed or node.id in resource.probed or not _is_discovered(resource, node):
        return False
    if node.is_guest and not _guest_stays(resource, node):
        return False
    _probe_before_start(resource, node)
    return True


def _probe_before_start(resource: Resource, node: Node) -> None:
    probe = _probe_action(resource, node)
    top = resource.top if resource.top.is_clone else resource
    cluster = resource.cluster
    # An extension: after a refresh the resource may run on a remote node whose connection cannot be restored.
    may_run_there = node.is_remote_kind and node in cluster.refreshed.get(resource.xml_id, ())
    flags = ORDERED
    if may_run_there or (not probe.has(RUNNABLE) and not top.active):
        flags |= UNRUNNABLE_FIRST_BLOCKS
    new_ordering(cluster, flags, first=probe, then_resource=top, then_key=top.key("start"))
    if may_run_there:
        new_ordering(cluster, flags, first=probe, then_resource=top, then_key=top.key("promote"))
    new_ordering(cluster, ORDERED, first=probe, then_resource=top, then_key=resource.key("reload-agent"))


def _may_run_agent(resource: Resource, node: Node) -> bool:
    if not node.is_remote_kind:
        return True
    if resource.fence_device or resource.is_remote_connection:
        return False
    return not (node.is_guest and any(inner.is_remote_connection for inner in resource.launched))


def _is_discovered(resource: Resource, node: Node) -> bool:
    entry = resource.allowed.get(node.id)
    if resource.exclusive_discovery or resource.top.exclusive_discovery:
        return entry is not None and entry.discovery is Discovery.EXCLUSIVE
    return (node.discovery if entry is None else entry.discovery) is not Discovery.NEVER


def _guest_stays(resource: Resource, node: Node) -> bool:
    """Return True if the guest node is running and will not stop, so that the resource can be probed there.

    Otherwise order the resource's start after the probe or stop of the guest's container.
    """
    assert node.remote is not None
    guest = node.remote.launcher
    assert guest is not None
    top = resource.top
    cluster = resource.cluster
    if guest.orig_role is Role.STOPPED:
        place = guest.assigned
        if place is not None and place.node.id not in guest.probed:
            new_ordering(
                cluster,
                ORDERED,
                first_resource=guest,
                first_key=guest.key("monitor"),
                then_resource=top,
                then_key=top.key("start"),
            )
        return False
    will_stop = (
        node.remote_reset
        or node.unclean
        or guest.failed
        or guest.next_role is Role.STOPPED
        or (guest.orig_role > Role.STOPPED and guest.assigned is not None and guest.assigned.node not in guest.active)
    )
    if will_stop:
        new_ordering(
            cluster,
            ORDERED,
            first_resource=guest,
            first_key=guest.key("stop"),
            then_resource=top,
            then_key=top.key("start"),
        )
    return not will_stop


def _probe_action(resource: Resource, node: Node) -> Action:
    probe = make_action(resource, resource.key("monitor"), "monitor", node, False)
    probe.clear(OPTIONAL)
    order_after_unfencing(resource, node, probe, ORDERED)
    if node not in resource.active:
        expect_result(probe, NOT_RUNNING)
    elif resource.orig_role is Role.PROMOTED:
        expect_result(probe, RUNNING_PROMOTED)
    return probe
