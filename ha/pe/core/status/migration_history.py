# SPDX-License-Identifier: GPL-2.0-or-later
"""Interprets live migrations in the operation history: completed, in progress, or failed halfway.

A migration records a migrate_to on the source and a migrate_from on the target, each naming both nodes. As in
Pacemaker, entries from different nodes are ordered by those nodes' clocks, to the second. A migration that the crmd
announced (see `arrivals`) needs no clocks, because each node's last entry gives the resource's state there.
"""

from __future__ import annotations

from ha.cib.language.element import Element
from ha.cib.language.history import ANNOUNCED, ARRIVAL, NOT_RUNNING, OK, UNKNOWN_RESULT, Execution
from ha.cib.language.node_names import is_same_node
from ha.cib.language.scores import INFINITY
from ha.cib.language.values import integer
from ha.pe.core.placement.node_scores import add_node_score
from ha.pe.core.status import history_order
from ha.pe.core.status.connection_moves import has_failed_to_take_over
from ha.pe.core.status.failcounts import lrm_entries
from ha.pe.core.status.history_entry import Entry
from ha.pe.core.status.running import add_running
from ha.pe.model.cluster import Node, Resource
from ha.pe.model.roles import Role


def _find(
    resource: Resource, task: str, node_name: str, other_node: str | None, exit_code: int | None
) -> Element | None:
    """Return the resource's history entry for `task` on the node, or None unless there is exactly one.

    If `other_node` is given, it must be the other end of the migration. If `exit_code` is given, the entry must have
    it.
    """
    peer = "migrate_target" if task == "migrate_to" else "migrate_source"
    found = [
        operation
        for operation in lrm_entries(resource, node_name, resource.id)
        if operation.get("operation") == task and (other_node is None or is_same_node(operation.get(peer), other_node))
    ]
    if len(found) != 1:
        return None
    if exit_code is not None and (
        integer(found[0].get("rc-code")) != exit_code or integer(found[0].get("op-status")) != Execution.DONE
    ):
        return None
    return found[0]


def _unknown_on(resource: Resource, node_name: str) -> bool:
    return all(
        operation.get("rc-code") in (None, str(UNKNOWN_RESULT))
        for operation in lrm_entries(resource, node_name, resource.id)
    )


def _state_change_after(resource: Resource, node_name: str, operation: Element | None) -> bool:
    """Return True if the resource was started, stopped or migrated on the node after `operation`."""
    if operation is None:
        return False
    return any(
        other is not operation
        and other.get("operation") in ("start", "stop", "migrate_to", "migrate_from")
        and history_order.compare_operations(other, operation) > 0
        for other in lrm_entries(resource, node_name, resource.id)
    )


def _newer_state(resource: Resource, node_name: str, migrate_to: Element | None, migrate_from: Element | None) -> bool:
    operation = migrate_from if migrate_from is not None else migrate_to
    if operation is None:
        return False
    source = operation.get("migrate_source") or ""
    if migrate_from is not None and migrate_to is not None and node_name.lower() == source.lower():
        operation = migrate_to
    if _state_change_after(resource, node_name, operation):
        return True
    monitor = _find(resource, "monitor", node_name, None, NOT_RUNNING)
    return monitor is not None and history_order.compare_operations(monitor, operation) > 0


def _ends(entry: Entry, source: Node | None, target: Node | None) -> tuple[str, str] | None:
    """Return the source and target names in a migration entry, or None if they are missing or differ from the given
    nodes.
    """
    names = (entry.element.get("migrate_source"), entry.element.get("migrate_target"))
    if names[0] is None or names[1] is None:
        return None
    for name, node in zip(names, (source, target), strict=True):
        if node is not None and name is not None and name.lower() != node.name.lower():
            return None
    return names[0], names[1]


def read_migration_source(entry: Entry) -> None:
    """Apply a successful migrate_to. The resource's state then depends on the migrate_from on the target node."""
    resource = entry.resource
    cluster = resource.cluster
    ends = _ends(entry, entry.node, None)
    if ends is None:
        return
    source, target = ends
    if _is_announced(entry):
        _read_announced_source(entry, target)
        return
    source_changed = _state_change_after(resource, source, entry.element)
    migrate_from = _find(resource, "migrate_from", target, source, None)
    exit_code, status = OK, int(Execution.PENDING)
    if migrate_from is not None:
        if source_changed:
            return
        exit_code = integer(migrate_from.get("rc-code")) or 0
        found = integer(migrate_from.get("op-status"))
        status = status if found is None else found
    target_changed = _newer_state(resource, target, entry.element, migrate_from)
    if source_changed and target_changed:
        return
    if exit_code == OK and status == Execution.DONE:
        # Moved, but the source's stop has not been done.
        resource.orig_role = Role.STOPPED
        resource.dangling_sources.append(entry.node)
        return
    resource.orig_role = Role.STARTED
    node = cluster.node(target)
    active_on_target = not target_changed and node is not None and node.online
    if status != Execution.PENDING:
        if active_on_target:
            assert node is not None
            add_running(resource, node, failed=True)
        else:
            _require_full_recovery(resource)
        return
    if node is not None and node.online and _unknown_on(resource, target):
        return
    if active_on_target:
        assert node is not None
        add_running(resource, node, failed=False)
        origin = cluster.node(source)
        if origin is not None and origin.online:
            resource.migration_target = node
            resource.migration_source = origin
    elif not source_changed:
        _require_full_recovery(resource)


def _is_announced(entry: Entry) -> bool:
    return entry.element.get("crm-debug-origin") == ANNOUNCED


def _last_on(resource: Resource, node_name: str, history_id: str) -> str:
    """Classify the resource's last operation on a migration target.

    Return ARRIVAL if it marks the node as expecting the resource, its name if it returned 0, "other" if it returned
    anything else, and "" if there is no result.
    """
    for operation in lrm_entries(resource, node_name, history_id):
        if operation.get("id") == f"{history_id}_last_0" and operation.get("rc-code") != str(UNKNOWN_RESULT):
            if operation.get("crm-debug-origin") == ARRIVAL:
                return ARRIVAL
            return (operation.get("operation") or "") if operation.get("rc-code") == str(OK) else "other"
    return ""


def _read_announced_source(entry: Entry, target: str) -> None:
    resource = entry.resource
    node, last = resource.cluster.node(target), _last_on(resource, target, entry.owner)
    if node is not None and node.online and entry.node.online and last in (ARRIVAL, "monitor", "migrate_from"):
        # Keep it on the target: moving it before the source has been cleaned up would need a restart.
        add_node_score(resource, node, INFINITY, "live migration")
        resource.arriving_on = node
    if last == "migrate_from":
        resource.orig_role = Role.STOPPED
        if not entry.node.is_unreachable:
            resource.dangling_sources.append(entry.node)
        return
    resource.orig_role = Role.STARTED
    if node is not None and has_failed_to_take_over(resource, node, entry.owner):
        resource.must_reconnect = True
    elif node is None or not node.online or last not in (ARRIVAL, "monitor", ""):
        _require_full_recovery(resource)
    elif last:
        add_running(resource, node, failed=False)
        if entry.node.online and not resource.cluster.stops_everything:  # otherwise the target would not be stopped
            resource.migration_source, resource.migration_target = entry.node, node


def _require_full_recovery(resource: Resource) -> None:
    resource.failed = resource.stop_if_failed = True
    resource.migratable = False


def read_failed_migration_source(entry: Entry) -> None:
    """Apply a failed migrate_to. The resource counts as active on the source, and also on the target if it may be
    there.
    """
    resource = entry.resource
    ends = _ends(entry, entry.node, None)
    if ends is None:
        return
    source, target = ends
    resource.orig_role = Role.STARTED
    if _may_have_arrived(entry, source, target):
        node = resource.cluster.node(target)
        if node is not None and node.online:
            add_running(resource, node, failed=False)
    elif not _is_announced(entry) and not _state_change_after(resource, source, entry.element):
        resource.dangling_sources.append(entry.node)


def _may_have_arrived(entry: Entry, source: str, target: str) -> bool:
    resource = entry.resource
    if _is_announced(entry):
        return entry.id.endswith("_last_0") and _last_on(resource, target, entry.owner) == ARRIVAL
    migrate_from = _find(resource, "migrate_from", target, source, OK)
    return not _unknown_on(resource, target) and not _newer_state(resource, target, entry.element, migrate_from)


def read_failed_migration_target(entry: Entry) -> None:
    """Apply a failed migrate_from. The resource counts as active on the target, and also on the source if it may be
    there.
    """
    resource = entry.resource
    ends = _ends(entry, None, entry.node)
    if ends is None:
        return
    source, target = ends
    resource.orig_role = Role.STARTED
    if _is_announced(entry):
        return
    migrate_to = _find(resource, "migrate_to", source, target, OK)
    if not _unknown_on(resource, source) and not _newer_state(resource, source, migrate_to, entry.element):
        node = resource.cluster.node(source)
        if node is not None and node.online:
            add_running(resource, node, failed=True)
