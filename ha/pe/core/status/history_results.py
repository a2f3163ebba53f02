# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 1e: interprets one history entry: whether it is a failure, whether that has expired, and the resulting role."""

from __future__ import annotations

from ha.cib.language.element import Element
from ha.cib.language.history import (
    ANNOUNCED,
    DEGRADED,
    DEGRADED_PROMOTED,
    FAILED_PROMOTED,
    INSUFFICIENT_PRIVILEGES,
    INVALID_PARAMETER,
    LAST_FAILURE,
    NOT_CONFIGURED,
    NOT_INSTALLED,
    NOT_RUNNING,
    OK,
    OUR_ORIGINS,
    RUNNING_PROMOTED,
    UNDER_WAY,
    UNIMPLEMENTED,
    Execution,
    spares_node,
)
from ha.cib.language.scores import MINUS_INFINITY
from ha.cib.language.values import integer, ms_to_s
from ha.pe.core.actions.fencing import can_fence, fence_action
from ha.pe.core.actions.operations import set_next_role, stop_action
from ha.pe.core.actions.orders import order_actions
from ha.pe.core.configuration.digests import Match, compare_with_history, needs_host_address
from ha.pe.core.configuration.operations import (
    find_operation,
    is_probe,
    operation_meta,
    reaction,
    role_after_failure,
)
from ha.pe.core.placement.node_scores import add_node_score, ban_everywhere, replace_by_ban
from ha.pe.core.status.connection_moves import has_failed_to_take_over
from ha.pe.core.status.failcounts import clear_fail_count, fail_count, lrm_entries
from ha.pe.core.status.history_entry import Entry
from ha.pe.core.status.history_facts import history_key
from ha.pe.core.status.migration_history import (
    read_failed_migration_source,
    read_failed_migration_target,
    read_migration_source,
)
from ha.pe.model.action import FIRST_IMPLIES_THEN, OnFail
from ha.pe.model.cluster import FailedOperation, Node, ParameterCheck, Resource
from ha.pe.model.history import Recorded
from ha.pe.model.links import link_failure
from ha.pe.model.roles import Role


class Findings:
    """The last failure and the most severe on-fail reaction found so far in one resource's history on one node."""

    __slots__ = ("last_failure", "on_fail")

    def __init__(self) -> None:
        self.last_failure: Element | None = None
        self.on_fail = OnFail.IGNORE


def read_operation(resource: Resource, node: Node, recorded: Recorded, findings: Findings) -> None:
    """Apply one history entry to the resource's role and failure state, and record any recovery in `findings`."""
    if recorded.execution is None:
        return
    entry = Entry(resource, node, recorded, recorded.execution)
    expired = _check_expiry(entry) or (entry.masks_failure and _has_ended_with_link(entry))
    original_exit = entry.exit_code
    _reinterpret(entry, findings, expired)
    if expired and _drop_expired(entry, original_exit):
        return
    if entry.masks_failure:
        _mask_probe_failure(entry, findings)
        return
    parent = resource if resource.unique else resource.top
    if entry.execution is Execution.PENDING:
        _record_pending(entry, findings.last_failure)
        if entry.task == "start" and ("start", node) in resource.in_flight and findings.on_fail is OnFail.RESTART:
            # An extension. This start is the recovery, and its entry has replaced that of the stop before it.
            _clear_past_failures(resource, findings)
    elif entry.execution is Execution.DONE:
        _update_role(entry, entry.exit_code, findings)
    elif entry.task == "migrate_from" and has_failed_to_take_over(resource, node, entry.owner):
        _ban_target_of_connection(entry)
    elif entry.execution is Execution.NOT_INSTALLED:
        on_fail, role = _failure_handling(entry)
        if on_fail is OnFail.IGNORE:
            findings.on_fail = OnFail.BAN
        add_node_score(parent, node, MINUS_INFINITY, "not installed")
        _apply_failure(entry, on_fail, role, findings)
    else:
        connection = node.remote if node.is_remote_kind else None
        if entry.execution is Execution.NOT_CONNECTED and connection is not None and connection.managed:
            connection.failed = connection.stop_if_failed = True
        _handle_failure(entry, parent, findings)


# Expiry ------------------------------------------------------------------------------------------------------------


def _ignores_failure_timeout(entry: Entry) -> bool:
    # A failed remote node's fail count stays until it has been fenced.
    resource = entry.resource
    if not (resource.remote_reconnect_ms and resource.cluster.fencing_enabled):
        return False
    if entry.interval_ms == 0 or entry.task != "monitor":
        return False
    remote = resource.cluster.node(resource.id)
    return remote is not None and not remote.remote_fenced


def _check_expiry(entry: Entry) -> bool:
    resource, node, cluster = entry.resource, entry.node, entry.resource.cluster
    if entry.execution is Execution.NOT_INSTALLED:
        return False
    if entry.execution is Execution.PENDING and entry.element.get("crm-debug-origin") in (UNDER_WAY, ANNOUNCED):
        return False  # an extension: a running operation must not expire, or the resource could start twice
    is_last_failure = entry.id.endswith(LAST_FAILURE)
    timeout_s = ms_to_s(resource.failure_expiration_ms)
    last_run = integer(entry.element.get("last-rc-change"))
    expired = False
    unexpired = 0
    if timeout_s > 0 and last_run is not None:
        if is_last_failure or not _succeeded(entry):
            cluster.unsettled[resource.outermost.id] = None
        expired = cluster.now >= last_run + timeout_s and not _ignores_failure_timeout(entry)
        unexpired, last_failure = fail_count(node, resource, entry.element, effective=True)
        if unexpired and cluster.now < last_failure + timeout_s + 1:
            cluster.recheck_at(last_failure + timeout_s + 1)
    reason: str | None = None
    if expired:
        if fail_count(node, resource, entry.element)[0]:
            if unexpired == 0:
                reason = "it expired"
            else:
                expired = False
        elif is_last_failure and resource.remote_reconnect_ms > 0:
            reason = "reconnect interval is set"
    if not expired and is_last_failure and _parameters_changed(entry):
        reason = "resource parameters have changed"
    if reason is not None:
        clear = clear_fail_count(resource, node, reason)
        if cluster.fencing_enabled and resource.remote_reconnect_ms > 0:
            remote = cluster.node(resource.id)
            if remote is not None:
                order_actions(fence_action(cluster, remote, None, True, None), clear, FIRST_IMPLIES_THEN)
    if expired and is_probe(entry.task, entry.interval_ms) and entry.exit_code in (
        OK, NOT_RUNNING, RUNNING_PROMOTED, DEGRADED, DEGRADED_PROMOTED,
    ):  # fmt: skip
        # Such a probe result is not a failure, so it does not expire.
        expired = False
    return expired


def _has_ended_with_link(entry: Entry) -> bool:
    """Return True for a failure that a missing link explains, once that link is back. An extension.

    The resource is still recovered from it, but it bans no node and is not shown.
    """
    failure = link_failure(entry.node, entry.owner, entry.element)
    return failure is not None and failure.has_ended


def _succeeded(entry: Entry) -> bool:
    """Return True if the operation completed with the expected, healthy result, which never needs to expire."""
    healthy = (OK, NOT_RUNNING, RUNNING_PROMOTED)
    return (
        entry.execution is Execution.DONE and entry.exit_code == entry.expected_exit_code and entry.exit_code in healthy
    )


def _parameters_changed(entry: Entry) -> bool:
    if entry.task not in ("start", "monitor"):
        return False
    resource = entry.resource
    if needs_host_address(resource):
        resource.cluster.parameter_checks.append(ParameterCheck(entry.element, entry.owner, resource, entry.node, True))
        return False
    digests = compare_with_history(resource, entry.element, entry.node)
    return digests.match not in (Match.UNKNOWN, Match.SAME)


def _drop_expired(entry: Entry, original_exit: int) -> bool:
    resource = entry.resource
    if entry.masks_failure and original_exit != entry.expected_exit_code:
        if resource.orig_role <= Role.STOPPED:
            resource.orig_role = Role.UNKNOWN
        return True
    if entry.exit_code == entry.expected_exit_code:
        return False
    if entry.interval_ms == 0:
        return True
    if entry.node.online and not entry.node.unclean:
        # A recurring operation whose failure expired is restarted, so that its result is fresh.
        resource.cluster.restart_marks.add((entry.node.id, entry.owner, entry.id))
        return True
    return False


# Interpreting results ----------------------------------------------------------------------------------------------


_NOT_DEGRADED = {DEGRADED: OK, DEGRADED_PROMOTED: RUNNING_PROMOTED}


def _reinterpret(entry: Entry, findings: Findings, expired: bool) -> None:
    node = entry.node
    original = entry.exit_code
    entry.exit_code = _NOT_DEGRADED.get(original, original)
    if entry.exit_code != original and not expired and (not node.shutdown or node.online):
        record_failure(entry)
    if entry.masks_failure and (entry.execution is not Execution.DONE or entry.exit_code != NOT_RUNNING):
        entry.execution = Execution.DONE
        entry.exit_code = NOT_RUNNING
    if entry.execution in (Execution.NO_FENCE_DEVICE, Execution.NO_SECRETS):
        entry.execution = Execution.ERROR_HARD
        return
    if entry.execution not in (Execution.DONE, Execution.ERROR):
        return
    if entry.expected_exit_code >= 0 and entry.exit_code == entry.expected_exit_code:
        entry.execution = Execution.DONE
    else:
        entry.execution = Execution.ERROR
    _by_exit_code(entry, findings, expired)


def _by_exit_code(entry: Entry, findings: Findings, expired: bool) -> None:
    resource, code = entry.resource, entry.exit_code
    probe = is_probe(entry.task, entry.interval_ms)
    if code == OK:
        if probe and entry.expected_exit_code == NOT_RUNNING:
            entry.execution = Execution.DONE
    elif code == NOT_RUNNING:
        if probe or entry.expected_exit_code == code or not resource.managed:
            entry.execution = Execution.DONE
            resource.orig_role = Role.STOPPED
            findings.on_fail = OnFail.IGNORE
            set_next_role(resource, Role.UNKNOWN, "not running")
    elif code == RUNNING_PROMOTED:
        if probe and code != entry.expected_exit_code:
            entry.execution = Execution.DONE
        if not expired or code == entry.expected_exit_code:
            resource.orig_role = Role.PROMOTED
    elif code == FAILED_PROMOTED:
        if not expired:
            resource.orig_role = Role.PROMOTED
        entry.execution = Execution.ERROR
    elif code == NOT_CONFIGURED:
        entry.execution = Execution.ERROR_FATAL
    elif code == UNIMPLEMENTED and entry.interval_ms > 0:
        entry.execution = Execution.NOT_SUPPORTED
    elif code in (UNIMPLEMENTED, NOT_INSTALLED, INVALID_PARAMETER, INSUFFICIENT_PRIVILEGES):
        if not expired:
            _block_if_unrecoverable(entry)
        entry.execution = Execution.ERROR_HARD
    elif entry.execution is Execution.DONE:
        entry.execution = Execution.ERROR


def _block_if_unrecoverable(entry: Entry) -> None:
    # A stop that can never succeed, on a node that cannot be fenced.
    if (
        entry.task == "stop"
        and not entry.node.is_in_other_partition
        and not can_fence(entry.resource.cluster, entry.node)
    ):
        entry.resource.managed = False
        entry.resource.blocked = True


def set_active(resource: Resource) -> None:
    resource.orig_role = Role.UNPROMOTED if resource.top.promotable else Role.STARTED


_ROLE_AFTER = {"start": Role.STARTED, "stop": Role.STOPPED, "promote": Role.PROMOTED, "migrate_from": Role.STARTED}


def _update_role(entry: Entry, exit_code: int, findings: Findings) -> None:
    """Update the resource's role as if the operation had returned `exit_code`. A success may clear earlier failures."""
    resource = entry.resource
    clears_failures = False
    if exit_code == NOT_INSTALLED or entry.masks_failure:
        resource.orig_role = Role.STOPPED
    elif exit_code == NOT_RUNNING:
        clears_failures = True
    elif entry.task == "monitor":
        last = findings.last_failure
        clears_failures = last is not None and entry.key == history_key(last)
        if resource.orig_role < Role.STARTED:
            set_active(resource)
    elif entry.task in _ROLE_AFTER:
        resource.orig_role = _ROLE_AFTER[entry.task]
        clears_failures = True
    elif entry.task == "demote":
        clears_failures = findings.on_fail is OnFail.DEMOTE
        resource.orig_role = Role.UNPROMOTED
    elif entry.task == "migrate_to":
        read_migration_source(entry)
    elif resource.orig_role < Role.STARTED:
        set_active(resource)
    if clears_failures:
        _clear_past_failures(resource, findings)


def _clear_past_failures(resource: Resource, findings: Findings) -> None:
    if findings.on_fail in (OnFail.STOP, OnFail.BAN, OnFail.STANDBY_NODE, OnFail.FENCE_NODE):
        return
    if findings.on_fail is OnFail.RESET_REMOTE and resource.remote_reconnect_ms != 0:
        return
    findings.on_fail = OnFail.IGNORE
    set_next_role(resource, Role.UNKNOWN, "clear past failures")


def _mask_probe_failure(entry: Entry, findings: Findings) -> None:
    banned = entry.resource if entry.resource.unique else entry.resource.top
    _update_role(entry, entry.expected_exit_code, findings)
    record_failure(entry)
    add_node_score(banned, entry.node, MINUS_INFINITY, "masked probe failure")


def _ban_target_of_connection(entry: Entry) -> None:
    """Apply the failed migrate_from of a remote node's connection, which is not a failure of the connection itself."""
    resource, node = entry.resource, entry.node
    resource.orig_role = Role.STOPPED
    record_failure(entry)
    add_node_score(resource, node, MINUS_INFINITY, "cannot reach the remote node")
    is_stopped = any(each.get("operation") == "stop" for each in lrm_entries(resource, node.name, entry.owner))
    if node.online and not (is_stopped or node.is_unreachable or node in resource.dangling_sources):
        resource.dangling_sources.append(node)


def _record_pending(entry: Entry, last_failure: Element | None) -> None:
    resource = entry.resource
    if entry.element.get("crm-debug-origin") == UNDER_WAY and not entry.node.is_unreachable:
        resource.in_flight += ((entry.task, entry.node),)
    if _failure_is_newer(entry, last_failure):
        return
    if entry.task == "start":
        resource.start_pending = True
        set_active(resource)
    elif entry.task == "promote":
        resource.orig_role = Role.PROMOTED
    elif entry.task == "migrate_to" and entry.node.unclean:
        # The resource may have reached the target, so stop it there.
        target = resource.cluster.node(entry.element.get("migrate_target"))
        if target is not None:
            stop_action(resource, target, False)
    if resource.pending_action is None and not is_probe(entry.task, entry.interval_ms):
        resource.pending_action = entry.task
        resource.pending_node = entry.node


def _failure_is_newer(entry: Entry, last_failure: Element | None) -> bool:
    """Return True if `last_failure` is the same operation as the pending `entry`, and is at least as recent.

    An entry without a timestamp counts as oldest.
    """
    if last_failure is None or entry.task != last_failure.get("operation"):
        return False
    if entry.interval_ms != integer(last_failure.get("interval")):
        return False
    mine = integer(entry.element.get("last-rc-change")) or 0
    return (integer(last_failure.get("last-rc-change")) or 0) >= mine


# Failures ----------------------------------------------------------------------------------------------------------


def record_failure(entry: Entry) -> None:
    """Add a failure to the list for the status display, once per operation and node. Offline nodes are skipped."""
    if not entry.node.online or _has_ended_with_link(entry):
        return
    cluster = entry.resource.cluster
    if (entry.key, entry.node.id) in cluster.failed_keys:
        return
    cluster.failed_keys.add((entry.key, entry.node.id))
    cluster.failed.append(FailedOperation(entry.element, entry.node, entry.resource.id, entry.key))


def _failure_handling(entry: Entry) -> tuple[OnFail, Role]:
    resource = entry.resource
    config = find_operation(resource, entry.task, entry.interval_ms)
    meta = operation_meta(resource, entry.node, entry.task, entry.interval_ms, config)
    on_fail = reaction(resource, entry.task, entry.interval_ms, meta.get("on-fail"))
    if on_fail is OnFail.BLOCK and entry.task != "stop" and _is_committed_to_stop(entry):
        on_fail = OnFail.RESTART
    if on_fail is OnFail.FENCE_NODE and spares_node(entry.element) and meta.get("on-fail", "").lower() != "fence":
        on_fail = OnFail.BLOCK  # an extension: see ha.crm.core.dc.failed_stops
    return on_fail, role_after_failure(resource, entry.task, on_fail)


def _is_committed_to_stop(entry: Entry) -> bool:
    """Return True if a stop commitment obliges this partition to stop the entry's resource, despite on-fail=block.

    An extension that prevents split brain: the partition with quorum does not know of the failure, and will start the
    resource.
    """
    commitments, primitive_id = entry.resource.cluster.commitments, entry.resource.xml.get("id") or ""
    own = commitments.get(entry.node.id)
    if own is not None and primitive_id in own.unmanaged:
        return False
    return any(commitment.stops(primitive_id) for commitment in commitments.values())


def _handle_failure(entry: Entry, parent: Resource, findings: Findings) -> None:
    on_fail, role = _failure_handling(entry)
    if on_fail is OnFail.IGNORE or (on_fail is OnFail.RESTART_CONTAINER and entry.task == "stop"):
        _update_role(entry, entry.expected_exit_code, findings)
        entry.resource.ignore_failure = True
        record_failure(entry)
        if on_fail is OnFail.RESTART_CONTAINER and findings.on_fail <= OnFail.RESTART:
            findings.on_fail = on_fail
        return
    _apply_failure(entry, on_fail, role, findings)
    if entry.execution is Execution.ERROR_FATAL and not _bans_only_its_node(entry):
        ban_everywhere(parent, "fatal error")
    elif entry.execution in (Execution.ERROR_HARD, Execution.ERROR_FATAL) and not _has_ended_with_link(entry):
        add_node_score(parent, entry.node, MINUS_INFINITY, "hard error")


def _bans_only_its_node(entry: Entry) -> bool:
    """Return True if "not configured" must not stop the resource on other nodes, as it does in Pacemaker.

    An extension. Agents also return that code for a file or an interface that only this node lacks.
    """
    return entry.element.get("crm-debug-origin") in OUR_ORIGINS


def _apply_failure(entry: Entry, on_fail: OnFail, role: Role, findings: Findings) -> None:
    resource, node, task = entry.resource, entry.node, entry.task
    findings.last_failure = entry.element
    if resource.cluster.symmetric or entry.exit_code != NOT_INSTALLED:
        record_failure(entry)
    findings.on_fail = max(findings.on_fail, on_fail)
    if task == "stop":
        add_node_score(resource, node, MINUS_INFINITY, "stop failed")
    elif task == "migrate_to":
        read_failed_migration_source(entry)
    elif task == "migrate_from":
        read_failed_migration_target(entry)
    elif task == "promote":
        resource.orig_role = Role.PROMOTED
    elif task == "demote":
        if on_fail is OnFail.BLOCK:
            resource.orig_role = Role.PROMOTED
            set_next_role(resource, Role.STOPPED, "demote with on-fail=block")
        elif entry.exit_code == NOT_RUNNING:
            resource.orig_role = Role.STOPPED
        else:
            resource.orig_role = Role.UNPROMOTED
    if is_probe(task, entry.interval_ms) and entry.exit_code == NOT_INSTALLED:
        resource.orig_role = Role.STOPPED
    elif resource.orig_role < Role.STARTED:
        set_active(resource)
    if role is not Role.STARTED and resource.next_role < role:
        set_next_role(resource, role, "failure")
    if role is Role.STOPPED:
        banned = resource.top if resource.parent is not None and resource.top.is_anonymous_clone else resource
        replace_by_ban(banned, "on-fail=stop")
