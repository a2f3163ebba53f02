# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 6: finds resources and operations that were removed or changed since they ran, and schedules the response."""

from __future__ import annotations

from ha.cib.language.element import Element
from ha.cib.language.history import digested_task, is_cancelled, operation_key
from ha.cib.language.node_names import node_key
from ha.cib.language.values import integer
from ha.pe.core.actions.fencing import trigger_unfencing
from ha.pe.core.actions.operations import delete_action, make_action, stop_action
from ha.pe.core.actions.orders import new_ordering, order_tasks
from ha.pe.core.actions.recurring import reschedule_recurring, schedule_cancel
from ha.pe.core.configuration.digests import Digests, Match, compare_with_history, needs_host_address
from ha.pe.core.configuration.operations import find_operation
from ha.pe.core.status.failcounts import clear_fail_count, fail_count
from ha.pe.core.status.history_facts import histories_of, span_of
from ha.pe.model.action import FIRST_IMPLIES_THEN, ORDERED, THEN_CANCELS_FIRST, actions_with_key
from ha.pe.model.cluster import Cluster, Node, ParameterCheck, Resource
from ha.pe.model.history import ResourceHistory
from ha.pe.model.node import available


def handle_changes(cluster: Cluster) -> None:
    """Compare each usable node's history with the configuration, and schedule restarts, reloads and cancellations."""
    states: dict[str, Element] = {}
    for element in cluster.document.root.iterfind("status/node_state"):
        states.setdefault(node_key(element.get("uname") or ""), element)
    for node in cluster.nodes:
        if node.awaited or (not node.maintenance and not available(node)):
            continue
        state = states.get(node_key(node.name))
        if state is None:
            continue
        for history in histories_of(cluster, state):
            if history.operations or len(history.element):
                for resource in cluster.named(history.id or ""):
                    if resource.is_primitive:
                        _check_history(resource, node, history)


def _check_history(resource: Resource, node: Node, history: ResourceHistory) -> None:
    if resource.removed:
        # An extension: wait for a probe in flight, because it may find the resource active and in need of a stop.
        if not resource.top.is_anonymous_clone and ("monitor", node) not in resource.in_flight:
            schedule_cleanup(resource, node, False)
        return
    active = node in resource.active
    if _agent_changed(resource, node, history, active):
        schedule_cleanup(resource, node, False)
    if not active:
        return
    start, stop = span_of(history)
    if start < stop:
        return
    for recorded in history.operations[max(start, 0) :]:
        operation, task, interval = recorded.element, recorded.task, recorded.interval_ms
        if task == "demote":
            task = digested_task(operation)  # an extension: a restart that was interrupted here must still happen
        if interval > 0 and is_cancelled(operation):
            continue
        if recorded is history.arrival:
            continue  # it has the parameters of the migration's source
        if interval > 0 and (resource.maintenance or node.maintenance):
            schedule_cancel(resource, operation.get("call-id"), task, interval, node, "maintenance mode")
        elif interval > 0 or task.lower() in ("monitor", "start", "promote", "migrate_from"):
            if needs_host_address(resource):
                check = ParameterCheck(operation, recorded.owner, resource, node, False)
                resource.cluster.parameter_checks.append(check)
            elif check_definition(resource, node, operation, recorded.owner) and _has_failed(resource, node):
                clear_fail_count(resource, node, "action definition changed")


def schedule_cleanup(resource: Resource, node: Node, optional: bool) -> None:
    """Schedule a delete action, which erases the resource's history on the node after the resource has stopped."""
    if resource.failed or node.unclean or not node.online:
        return
    is_ordered = bool(actions_with_key(resource, resource.key("delete"), None))
    delete_action(resource, node, optional)
    if is_ordered:
        return  # the orderings exist from another node's delete, and they apply to all nodes
    flags = FIRST_IMPLIES_THEN if optional else ORDERED
    order_tasks(resource, "stop", resource, "delete", flags)
    order_tasks(resource, "delete", resource, "start", flags)


def _agent_changed(resource: Resource, node: Node, history: ResourceHistory, active: bool) -> bool:
    if resource.agent == history.agent:
        return False
    for defined, used in zip(resource.agent, history.agent, strict=True):
        if defined != used:
            trigger_unfencing(resource.cluster, resource, node, "Device definition changed")
    if active:
        stop_action(resource, node, False)
        resource.start_pending = True
    return True


# One operation -----------------------------------------------------------------------------------------------------


def check_definition(resource: Resource, node: Node, operation: Element, owner: str) -> bool:
    """Schedule a cancellation, restart or reload if the operation's definition has changed. Return True if it has.

    `operation` is the history entry, and `owner` is the resource's name in the history.
    """
    cluster = resource.cluster
    task = digested_task(operation)
    interval = integer(operation.get("interval")) or 0
    if interval > 0 and find_operation(resource, task, interval, include_disabled=False) is None:
        if cluster.cancel_removed_actions:
            schedule_cancel(resource, operation.get("call-id"), task, interval, node, "removed")
        return True
    if interval == 0 and task in ("monitor", "migrate_from", "promote"):
        task = "start"
    marked = (node.id, owner, operation.get("id") or "") in cluster.restart_marks
    digests = compare_with_history(resource, operation, node, marked)
    if _only_private_changed(resource, operation, digests):
        cluster.reporter.notice(
            f"Only 'private' parameters to {readable_interval(interval)}-interval {task} for {resource.id} "
            f"on {node.name} changed: {operation.get('transition-magic')}"
        )
        return False
    if digests.match is Match.SAME:
        return False
    if digests.match is Match.RESTART:
        _force_restart(resource, task, interval, node)
    elif interval > 0:
        reschedule_recurring(resource, task, interval, node)
    elif operation.get("op-restart-digest") is not None:
        trigger_unfencing(cluster, resource, node, "Device parameters changed (reload)")
        _schedule_reload(resource, node)
    else:
        _force_restart(resource, task, interval, node)
    return True


def _only_private_changed(resource: Resource, operation: Element, digests: Digests) -> bool:
    recorded = operation.get("op-secure-digest")
    return (
        resource.cluster.sanitized
        and digests.match is not Match.SAME
        and recorded is not None
        and digests.matches_secure(recorded)
    )


def _force_restart(resource: Resource, task: str, interval: int, node: Node) -> None:
    required = make_action(resource, operation_key(resource.id, task, interval), task, None, False)
    required.give_reason("resource definition change", overwrite=True)
    trigger_unfencing(resource.cluster, resource, node, "Device parameters changed")


def _schedule_reload(resource: Resource, node: Node) -> None:
    if not resource.managed or resource.failed:
        return
    if resource.start_pending:
        # The resource is still starting with the old parameters, so restart it instead of reloading.
        stop_action(resource, node, False)
        return
    resource.reload = True
    reload = make_action(resource, resource.key("reload-agent"), "reload-agent", node, False)
    reload.give_reason("resource definition change")
    for task in ("stop", "demote"):
        new_ordering(
            resource.cluster,
            ORDERED | THEN_CANCELS_FIRST,
            first=reload,
            then_resource=resource,
            then_key=resource.key(task),
        )


def run_deferred_checks(cluster: Cluster) -> None:
    """Run the parameter comparisons that had to wait until the bundles' containers were assigned to nodes."""
    for check in reversed(cluster.parameter_checks):
        if _deferred_changed(check):
            reason = "resource parameters have changed" if check.is_last_failure else "action definition changed"
            clear_fail_count(check.resource, check.node, reason)
    cluster.parameter_checks = []


def _deferred_changed(check: ParameterCheck) -> bool:
    if check.is_last_failure:
        digests = compare_with_history(check.resource, check.operation, check.node)
        return digests.match not in (Match.UNKNOWN, Match.SAME)
    changed = check_definition(check.resource, check.node, check.operation, check.owner)
    return changed and _has_failed(check.resource, check.node)


def _has_failed(resource: Resource, node: Node) -> bool:
    return fail_count(node, resource, effective=True)[0] > 0


def readable_interval(interval_ms: int) -> str:
    """Format an interval in milliseconds for display, such as 1m30s, 500ms or 0s."""
    days, rest = divmod(interval_ms, 86_400_000)
    hours, rest = divmod(rest, 3_600_000)
    minutes, rest = divmod(rest, 60_000)
    seconds, rest = divmod(rest, 1000)
    parts = ((days, "d"), (hours, "h"), (minutes, "m"), (seconds, "s"), (rest, "ms"))
    return "".join(f"{value}{unit}" for value, unit in parts if value) or "0s"
