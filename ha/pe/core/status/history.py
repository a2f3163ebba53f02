# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 1d: derives each resource's role, location and needed recovery from the operation history of each node."""

from __future__ import annotations

from ha.cib.language.element import Element, attribute_values
from ha.cib.language.history import (
    FIRST_STARTS,
    JOIN,
    NEVER_CONNECTED,
    SESSION,
    UNVERIFIED,
    is_cancelled,
    operation_key,
)
from ha.cib.language.restart_requests import REQUESTED, restart_state
from ha.cib.language.scores import MINUS_INFINITY
from ha.cib.language.stop_bans import read_stop_bans
from ha.cib.language.values import integer, ms_to_s
from ha.pe.core.actions.fencing import fence_node
from ha.pe.core.actions.operations import (
    clear_resource_history,
    demote_action,
    make_action,
    set_next_role,
    stop_action,
)
from ha.pe.core.configuration.resources import contains_remote_connection, target_role, unpack_resource
from ha.pe.core.configuration.sections import create_node, link_remote_node
from ha.pe.core.placement.node_scores import add_node_score, ban_everywhere
from ha.pe.core.status.arrivals import read_arrival
from ha.pe.core.status.failcounts import base_name
from ha.pe.core.status.history_facts import histories_of, span_of
from ha.pe.core.status.history_results import Findings, read_operation, set_active
from ha.pe.core.status.instance_matching import find_anonymous_instance
from ha.pe.core.status.running import add_running
from ha.pe.core.status.strays import is_stray, may_show_stray
from ha.pe.model.action import OPTIONAL, OnFail, actions_with_key
from ha.pe.model.cluster import Cluster, Node, Resource, Stray
from ha.pe.model.history import ResourceHistory
from ha.pe.model.roles import Role


def read_node_history(cluster: Cluster, state: Element, node: Node) -> None:
    """Read the operation history in one node_state, and update the state of every resource that it mentions."""
    node.stop_bans = read_stop_bans(state.get(FIRST_STARTS))
    node.never_connected = state.get("crm-debug-origin") == NEVER_CONNECTED
    orphaned_launch = False
    histories = histories_of(cluster, state)
    is_disconnected = not node.online and node.is_remote_kind and state.get(SESSION) is not None
    for history in histories:
        if may_show_stray(cluster, history):
            cluster.postponed.append((node, history))
            continue
        if not history.operations and state.get("crm-debug-origin") == JOIN:
            cluster.refreshed.setdefault(base_name(history.id or ""), []).append(node)
        is_unknown = is_disconnected and not history.operations and not integer(history.element.get("shutdown-lock"))
        resource = _read_resource_history(cluster, node, history, is_unknown)
        orphaned_launch = orphaned_launch or (resource is not None and resource.removed_launched)
    if orphaned_launch:
        _adopt_removed_launched(cluster, histories)


def read_postponed_histories(cluster: Cluster) -> bool:
    """Read the histories that `read_node_history` has postponed. Return True if there were any."""
    postponed, cluster.postponed = cluster.postponed, []
    for node, history in postponed:
        _read_resource_history(cluster, node, history, is_unknown=False, may_be_stray=True)
    return bool(postponed)


# One resource on one node ------------------------------------------------------------------------------------------


def _read_resource_history(
    cluster: Cluster, node: Node, history: ResourceHistory, is_unknown: bool, *, may_be_stray: bool = False
) -> Resource | None:
    """Apply one resource's history on one node.

    Two extensions protect the single instance guarantee. An unverified history holds, but the resource is probed again.
    `is_unknown` is for a resource that was refreshed on a remote node which cannot be probed now: it counts as active.
    """
    id, entry, operations = history.id, history.element, history.operations
    if id is None or not (operations or cluster.shutdown_lock or is_unknown):
        return None
    resource = _find_resource(cluster, node, id)
    if resource is None:
        if not operations:
            return None
        resource = _removed_resource(cluster, entry, id)
        if resource is None:
            return None
    if cluster.shutdown_lock:
        _read_shutdown_lock(resource, node, entry)
    is_verified = not is_unknown and entry.get(UNVERIFIED) != "true"
    if is_verified and history.finds_nothing and _has_simple_state(resource):
        _record_not_running(resource, node)
        return resource
    saved_role = resource.orig_role
    resource.orig_role = Role.UNKNOWN
    findings = Findings()
    for operation in operations:
        read_operation(resource, node, operation, findings)
    if node.awaited and operations and (resource.orig_role is Role.UNKNOWN or findings.on_fail is not OnFail.IGNORE):
        cluster.roles_in_doubt.add(resource.top.id)
    if is_unknown:
        set_active(resource)
        cluster.roles_in_doubt.add(resource.top.id)
    if resource.orig_role <= Role.STOPPED:
        _assume_active_if_in_doubt(resource, node, history, findings)
    elif any(restart_state(operation.element) == REQUESTED for operation in operations):
        resource.restart_requested = True
    _record_recurring(resource, node, history)
    if is_verified and resource.orig_role is not Role.UNKNOWN:
        _record_probed(resource, node)
    elif not is_verified and resource.orig_role > Role.STOPPED:
        cluster.refreshed.setdefault(base_name(id), []).append(node)
    if may_be_stray and is_stray(resource, node, findings.on_fail):
        _record_stray(resource, node, findings.on_fail)
    else:
        _apply_resulting_state(resource, node, findings.on_fail)
    _limit_role(resource)
    resource.orig_role = max(resource.orig_role, saved_role)
    return resource


def _assume_active_if_in_doubt(resource: Resource, node: Node, history: ResourceHistory, findings: Findings) -> None:
    """Treat a resource as active on the node if it may be, although no result shows that it is.

    That is the case on the target of a live migration, and on an unreachable node if its state there is unknown. This
    extension protects the single instance guarantee.
    """
    if node.is_unreachable:
        if history.arrival is not None or (history.operations and resource.orig_role is Role.UNKNOWN):
            set_active(resource)
    elif history.arrival is not None and node.online and read_arrival(resource, node, history.arrival):
        set_active(resource)
        findings.on_fail = max(findings.on_fail, OnFail.RESTART)


def _limit_role(resource: Resource) -> None:
    role = target_role(resource)
    if role is not None and (resource.next_role is Role.UNKNOWN or role < resource.next_role):
        set_next_role(resource, role, "target-role")


def _has_simple_state(resource: Resource) -> bool:
    """Return True if the resource has no failure, failure-timeout or migration that could change a probe's meaning."""
    return not resource.failed and resource.failure_expiration_ms == 0 and resource.migration_target is None


def _record_not_running(resource: Resource, node: Node) -> None:
    """Record that a probe found the resource not running on the node.

    This is a fast path for by far the most common history, which a resource has on every node but its own.
    """
    set_next_role(resource, Role.UNKNOWN, "not running")
    set_next_role(resource, Role.UNKNOWN, "clear past failures")
    _record_probed(resource, node)
    _record_inactive(resource, node)
    _limit_role(resource)
    if resource.orig_role < Role.STOPPED:
        resource.orig_role = Role.STOPPED


def _read_shutdown_lock(resource: Resource, node: Node, entry: Element) -> None:
    cluster = resource.cluster
    locked = integer(entry.get("shutdown-lock"))
    if not locked:
        return
    if cluster.shutdown_lock_ms and cluster.now > locked + ms_to_s(cluster.shutdown_lock_ms):
        clear_resource_history(resource, node)
    else:
        resource.lock_node = node
        resource.lock_time = locked


def _find_resource(cluster: Cluster, node: Node, id: str) -> Resource | None:
    resource = cluster.find(id)
    top: Resource | None = None
    if resource is None:
        first = cluster.find(base_name(id) + ":0")
        if first is not None and not first.unique:
            resource = first
            top = first.top
    elif not resource.is_primitive:
        return None
    else:
        top = resource.top
    if top is not None and top.is_anonymous_clone:
        resource = find_anonymous_instance(cluster, node, top, base_name(id))
    if resource is not None and id not in (resource.id, resource.history_id):
        cluster.index.set_history_id(resource, id)
    return resource


def _removed_resource(cluster: Cluster, entry: Element, id: str) -> Resource | None:
    """Create and return a resource for a history entry whose resource is no longer in the configuration."""
    element = entry.makeelement("primitive", {**attribute_values(entry), "id": id})
    resource = unpack_resource(cluster, element, None)
    if resource is None:
        return None
    if contains_remote_connection(element):
        node = cluster.node(id) or create_node(cluster, id, id, True, 0)
        link_remote_node(cluster, resource)
        node.shutdown = True
    resource.removed_launched = bool(entry.get("container"))
    resource.removed = True
    cluster.resources.append(resource)
    if cluster.stop_removed_resources or any(
        commitment.stops(base_name(id)) for commitment in cluster.commitments.values()
    ):
        ban_everywhere(resource, "removed from the configuration")
    else:
        resource.managed = False
    return resource


def _adopt_removed_launched(cluster: Cluster, histories: list[ResourceHistory]) -> None:
    for history in histories:
        launcher = cluster.find(history.element.get("container"))
        resource = cluster.find(history.id)
        if launcher is None or resource is None or resource.launcher is not None:
            continue
        if resource.removed_launched:
            resource.launcher = launcher
            launcher.launched.append(resource)


def _record_recurring(resource: Resource, node: Node, history: ResourceHistory) -> None:
    """Create an optional action for each recurring operation that the history shows as running on the node."""
    if not node.online:
        return
    for index, recorded in enumerate(history.operations):
        interval = recorded.interval_ms
        if interval <= 0 or recorded.element.get("op-status") == "-1" or is_cancelled(recorded.element):
            continue
        start, stop = span_of(history)
        if (start < stop and index <= stop) or index < start:
            continue
        task = recorded.task
        make_action(resource, operation_key(resource.id, task, interval), task, node, True)


# The resulting state -----------------------------------------------------------------------------------------------


def _record_probed(resource: Resource, node: Node) -> None:
    """Record that the resource's state on the node is known, so that it needs no probe there."""
    level: Resource | None = resource
    while level is not None:
        level.probed.setdefault(node.id, node)
        if level.unique:
            break
        level = level.parent


def _record_inactive(resource: Resource, node: Node) -> None:
    if resource.history_id is not None and ":" in resource.history_id:
        resource.cluster.index.set_history_id(resource, None)
    elif resource.actions:
        for stop in actions_with_key(resource, resource.key("stop"), node):
            stop.set(OPTIONAL)


def _record_stray(resource: Resource, node: Node, on_fail: OnFail) -> None:
    resource.cluster.strays.append(Stray(resource, node, is_blocked=on_fail is OnFail.BLOCK))
    if on_fail is OnFail.FENCE_NODE:
        _apply_on_fail(resource, node, on_fail, known_active=True)
    elif on_fail is OnFail.BLOCK:  # it could not start elsewhere, so a move would only stop it
        for other in (each for each in resource.cluster.nodes if each not in resource.active):
            add_node_score(resource, other, MINUS_INFINITY, f"it is blocked on {node.name}, where it may still run")


def _apply_resulting_state(resource: Resource, node: Node, on_fail: OnFail) -> None:
    known_active = resource.orig_role > Role.STOPPED
    if known_active and not node.online and not node.maintenance and resource.managed:
        _fence_for(resource, node)
    if on_fail is OnFail.FENCE_NODE and _postpones_own_fencing(resource.cluster, node):
        on_fail = OnFail.BLOCK
    reaction = OnFail.IGNORE if node.unclean else on_fail
    _apply_on_fail(resource, node, reaction, known_active)
    if resource.failed and resource.is_remote_connection:
        remote = resource.cluster.node(resource.id)
        if remote is not None and remote.unclean:
            remote.seen = True
    if known_active:
        add_running(resource, node, failed=on_fail is not OnFail.IGNORE)
        if reaction in (OnFail.DEMOTE, OnFail.BLOCK):
            resource.failed = True
        elif reaction is not OnFail.IGNORE:
            resource.failed = resource.stop_if_failed = True
    else:
        _record_inactive(resource, node)
    if (
        resource.orig_role is Role.STOPPED
        and resource.active
        and resource.migration_target is not None
        and resource.migration_source is node
    ):
        resource.orig_role = Role.STARTED


def _postpones_own_fencing(cluster: Cluster, node: Node) -> bool:
    """Return True for the survivor of two nodes, whose fencing would end its other resources and recover nothing.

    As in Pacemaker, it is fenced only after its peer. But another site may rely on the stops after a lost ticket.
    """
    return cluster.keeps_resources and node is cluster.dc and all(each.granted for each in cluster.tickets.values())


def _fence_for(resource: Resource, node: Node) -> None:
    reason = f"{resource.id} is thought to be active there"
    if node.is_guest:
        resource.failed = resource.stop_if_failed = True
    elif resource.cluster.fencing_enabled:
        if node.is_remote and node.remote is not None and not node.remote.failed:
            node.seen = False
            reason = (
                f"{resource.id} is active there (fencing will be revoked if remote connection can be "
                "re-established elsewhere)"
            )
    else:
        return
    fence_node(resource.cluster, node, reason)


def _apply_on_fail(resource: Resource, node: Node, on_fail: OnFail, known_active: bool) -> None:
    cluster = resource.cluster
    if on_fail is OnFail.DEMOTE:
        resource.failed = True
        demote_action(resource, node, False)
    elif on_fail is OnFail.FENCE_NODE:
        fence_node(cluster, node, f"{resource.id} failed there")
    elif on_fail is OnFail.STANDBY_NODE:
        node.standby = node.fail_standby = True
        cluster.unsettled[resource.outermost.id] = None
    elif on_fail is OnFail.BLOCK and not node.is_in_other_partition:
        resource.managed = False
        resource.blocked = True
    elif on_fail is OnFail.BAN:
        add_node_score(resource, node, MINUS_INFINITY, "on-fail=migrate")
    elif on_fail is OnFail.STOP:
        set_next_role(resource, Role.STOPPED, "on-fail=stop")
    elif on_fail is OnFail.RESTART:
        if known_active:
            resource.failed = resource.stop_if_failed = True
            stop_action(resource, node, False)
    elif on_fail is OnFail.RESTART_CONTAINER:
        _restart_container(resource, node, known_active)
    elif on_fail is OnFail.RESET_REMOTE:
        _reset_remote(resource, node, known_active)


def _restart_container(resource: Resource, node: Node, known_active: bool) -> None:
    resource.failed = resource.stop_if_failed = True
    if resource.launcher is not None and resource.is_bundled:
        # The container's node may not be known yet, so its stop is created later.
        resource.cluster.stop_needed.append(resource.launcher)
    elif resource.launcher is not None:
        stop_action(resource.launcher, node, False)
    elif known_active:
        stop_action(resource, node, False)


def _reset_remote(resource: Resource, node: Node, known_active: bool) -> None:
    cluster = resource.cluster
    resource.failed = resource.stop_if_failed = True
    if cluster.fencing_enabled and resource.is_remote_connection:
        remote = cluster.node(resource.id)
        if remote is not None and remote.is_remote and not remote.remote_fenced:
            fence_node(cluster, remote, "remote connection is unrecoverable")
    if known_active:
        stop_action(resource, node, False)
    if resource.remote_reconnect_ms > 0:
        set_next_role(resource, Role.STOPPED, "remote reset")
