# SPDX-License-Identifier: GPL-2.0-or-later
"""The stages of a scheduler run, in order. Stage 1 is in `core.reading`, and stage 12 is in `core.graph.writer`."""

from __future__ import annotations

from collections.abc import Container, Iterable

from ha.cib.language.scores import MINUS_INFINITY
from ha.pe.core.actions.apply_orderings import apply_orderings
from ha.pe.core.actions.fencing import can_fence, fence_action
from ha.pe.core.actions.fencing_order import fence_guest, order_resources_after
from ha.pe.core.actions.in_flight import wait_for_in_flight
from ha.pe.core.actions.orders import new_ordering, order_actions, order_after_each
from ha.pe.core.actions.probes import schedule_probes
from ha.pe.core.actions.refreshed import wait_for_refreshed
from ha.pe.core.actions.remote import order_remote_actions
from ha.pe.core.actions.shutdown import shutdown_action
from ha.pe.core.actions.strays import order_stray_stops, replace_by_fencing, stop_strays
from ha.pe.core.check_retries import schedule_retries
from ha.pe.core.configuration.changes import handle_changes, run_deferred_checks
from ha.pe.core.constraints.location import apply_locations, apply_node_health
from ha.pe.core.constraints.section import read_constraints
from ha.pe.core.link_failures import clear_ended_failures
from ha.pe.core.placement.assignment import assign_all
from ha.pe.core.placement.node_scores import add_node_score, ban_node
from ha.pe.core.placement.required_links import Ban, apply_bans
from ha.pe.core.placement.stop_bans import apply_stop_bans
from ha.pe.core.status.failcounts import clear_fail_count, fail_count, has_fail_counts, threshold_reached
from ha.pe.core.survivor import restrict_to_survivor
from ha.pe.model.action import ORDERED, actions_on_node
from ha.pe.model.cluster import Action, Cluster, Node, Resource
from ha.pe.model.enums import Discovery


def decide(cluster: Cluster, link_bans: Iterable[Ban] = (), last_tries: Container[str] = ()) -> None:
    """Run stages 2 to 11 on a freshly read cluster: assign resources to nodes, then create and order the actions."""
    if cluster.keeps_resources:
        restrict_to_survivor(cluster)
    apply_node_health(cluster)
    read_constraints(cluster)
    apply_bans(cluster, link_bans)
    apply_stop_bans(cluster, last_tries)
    apply_node_criteria(cluster)
    for resource in cluster.resources:
        resource.internal_constraints()
    handle_changes(cluster)
    assign_all(cluster)
    schedule_retries(cluster)
    clear_ended_failures(cluster)
    create_actions(cluster)
    stray_stops = stop_strays(cluster)
    order_remote_actions(cluster)
    schedule_fencing_and_shutdowns(cluster)
    replace_by_fencing(cluster, stray_stops)
    apply_orderings(cluster)
    order_stray_stops(cluster, stray_stops)
    for resource in cluster.resources:
        wait_for_in_flight(resource)
    wait_for_refreshed(cluster)


# Stage 4: scores that depend on one node alone ---------------------------------------------------------------------


def apply_node_criteria(cluster: Cluster) -> None:
    if cluster.shutdown_lock:
        for resource in cluster.resources:
            resource.lock_to_shutdown_node()
    apply_locations(cluster)
    for resource in cluster.resources:
        _apply_stickiness(resource)
    if cluster.is_frozen and not cluster.fencing_enabled and any(node.awaited for node in cluster.nodes):
        for resource in cluster.resources:
            _apply_freeze(resource)
    for node in cluster.nodes:
        if node.lacks_sbd:
            for resource in cluster.resources:
                _forbid_start(resource, node)
        failed_there = has_fail_counts(node)
        for resource in cluster.resources:
            if failed_there:
                _apply_failure_threshold(resource, node)
            _apply_exclusive_discovery(resource, node)


def _apply_stickiness(resource: Resource) -> None:
    if resource.children:
        for child in resource.children:
            _apply_stickiness(child)
        return
    if not resource.managed or resource.stickiness < 1 or len(resource.active) != 1:
        return
    node = resource.active[0]
    if not resource.cluster.symmetric and node.id not in resource.allowed:
        # It was started by hand where it may not run; do not hold it there.
        return
    add_node_score(resource, node, resource.stickiness, "resource-stickiness")


def _apply_freeze(resource: Resource) -> None:
    """Ban an active unique primitive from all nodes but its current ones, under no-quorum-policy=freeze.

    An extension. Without fencing, the other partition knows only where the resource ran before the split, and waits for
    that node alone. Moving the resource could cause a split brain.
    """
    for child in resource.children:
        _apply_freeze(child)
    if resource.is_primitive and resource.unique and resource.active:
        for node in resource.cluster.nodes:
            if node not in resource.active:
                add_node_score(resource, node, MINUS_INFINITY, "no-quorum-policy=freeze")


def _forbid_start(resource: Resource, node: Node) -> None:
    """Ban the resource from a node that lacks sbd, unless it is already active there: a stop would gain nothing."""
    if node not in resource.active:
        if not resource.fence_device:
            add_node_score(resource, node, MINUS_INFINITY, "no sbd daemon")
    elif resource.is_group:
        for child in resource.children:
            _forbid_start(child, node)


def _apply_failure_threshold(resource: Resource, node: Node) -> None:
    if resource.children:
        for child in resource.children:
            _apply_failure_threshold(child, node)
        return
    if actions_on_node(resource, resource.key("clear_failcount"), node):
        return
    banned = threshold_reached(resource, node)
    if banned is not None:
        add_node_score(banned, node, MINUS_INFINITY, "migration-threshold")


def _apply_exclusive_discovery(resource: Resource, node: Node) -> None:
    if not resource.exclusive_discovery and not resource.top.exclusive_discovery:
        return
    for child in resource.children:
        _apply_exclusive_discovery(child, node)
    entry = resource.allowed.get(node.id)
    if entry is not None and entry.discovery is not Discovery.EXCLUSIVE:
        ban_node(resource, entry, "resource-discovery=exclusive")


# Stage 8: actions of resources -------------------------------------------------------------------------------------


def create_actions(cluster: Cluster) -> None:
    run_deferred_checks(cluster)
    schedule_probes(cluster)
    if cluster.stop_removed_resources:
        for resource in cluster.resources:
            if resource.removed:
                _forget_failures_of_removed(resource)
    for resource in cluster.resources:
        resource.create_actions()


def _forget_failures_of_removed(resource: Resource) -> None:
    for node in resource.cluster.nodes:
        if node.online and fail_count(node, resource, effective=True)[0]:
            clear = clear_fail_count(resource, node, "it is removed")
            new_ordering(resource.cluster, ORDERED, first=clear, then_resource=resource, then_key=resource.key("stop"))


# Stage 10: fencing and shutdown ------------------------------------------------------------------------------------


def _any_managed(resources: list[Resource]) -> bool:
    return any(resource.managed or _any_managed(resource.children) for resource in resources)


def schedule_fencing_and_shutdowns(cluster: Cluster) -> None:
    """Create the actions that fence unclean nodes and shut down leaving ones, with the DC last.

    No node is fenced if the cluster has no managed resource.
    """
    managed = _any_managed(cluster.resources)
    dc_down: Action | None = None
    fencings: list[Action] = []
    shutdowns: list[Action] = []
    for node in cluster.nodes:
        if node.is_guest:
            if node.remote_reset and managed and can_fence(cluster, node):
                fence_guest(cluster, node)
            continue
        if managed and node.unclean and can_fence(cluster, node):
            fencing = fence_action(cluster, node, None, False, "node is unclean")
            order_resources_after(cluster, fencing)
            if node is cluster.dc:
                dc_down = fencing
            else:
                if not cluster.concurrent_fencing and fencings:
                    order_actions(fencings[0], fencing, ORDERED)
                fencings.insert(0, fencing)
        elif not node.is_remote_kind and node.online and node.shutdown:
            shutdown = shutdown_action(cluster, node)
            if node is cluster.dc:
                dc_down = shutdown
            else:
                shutdowns.insert(0, shutdown)
    if dc_down is None:
        return
    if dc_down.task == "do_shutdown":
        order_after_each(dc_down, shutdowns)
    if cluster.concurrent_fencing:
        order_after_each(dc_down, fencings)
    elif fencings:
        order_actions(fencings[0], dc_down, ORDERED)
