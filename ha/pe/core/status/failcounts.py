# SPDX-License-Identifier: GPL-2.0-or-later
"""Fail counts: how often a resource has failed on a node, and when those failures expire."""

from __future__ import annotations

import re

from ha.cib.language import scores
from ha.cib.language.element import Element, children
from ha.cib.language.history import operation_key
from ha.cib.language.node_names import node_key
from ha.cib.language.values import integer, interval_ms, ms_to_s
from ha.pe.core.actions.operations import make_action
from ha.pe.core.status.history_facts import expected_exit_code, histories_of
from ha.pe.model.cluster import Action, Node, Resource

_FAILURE_ATTRIBUTE = re.compile(r"(fail-count|last-failure)-(.+)#.+_[0-9]+$")


def base_name(id: str) -> str:
    """Return a resource id without its instance number, such as "db" for "db:1"."""
    name, colon, number = id.rpartition(":")
    return name if colon and number.isdecimal() else id


def history_name(resource: Resource) -> str:
    """Return the id under which nodes record a primitive. The instances of an anonymous clone share one."""
    return resource.id if resource.unique else resource.xml_id


def _failure_attributes(node: Node) -> dict[str, list[tuple[str, str, str]]]:
    """Return the node's `failure_attributes`, which are indexed on first use."""
    if node.failure_attributes is None:
        node.failure_attributes = {}
        for name, value in node.attributes.items():
            match = _FAILURE_ATTRIBUTE.match(name)
            if match is not None:
                node.failure_attributes.setdefault(base_name(match[2]), []).append((match[1], match[2], value))
    return node.failure_attributes


def _attributes(node: Node, resource: Resource) -> tuple[int, int]:
    """Return the sum of the resource's fail counts on the node, and the Unix time of its last failure there."""
    count = latest = 0
    name = resource.history_id or resource.id
    for kind, owner, value in _failure_attributes(node).get(base_name(name), []):
        if resource.unique and owner != name:
            continue
        if kind == "fail-count":
            score = scores.parse(value)
            if score is not None:
                count = scores.add(count, score)
        else:
            latest = max(latest, integer(value) or 0)
    return count, latest


def has_fail_counts(node: Node) -> bool:
    """Return True if the node has a fail count attribute for any resource."""
    return any(name.startswith("fail-count-") for name in node.attributes)


def failed_tasks(node: Node, history_id: str) -> list[str]:
    """Return the operations for which the node has a fail count of the resource, such as "monitor"."""
    prefix = f"fail-count-{history_id}#"
    counted = (name for name, value in node.attributes.items() if name.startswith(prefix) and scores.parse(value))
    return sorted({name.removeprefix(prefix).rpartition("_")[0] for name in counted})


def failures_of(node: Node, history_id: str, task: str) -> tuple[int, int]:
    """Return the node's fail count of one operation that does not recur, and the Unix time of its last failure."""
    count, latest = (node.attributes.get(f"{kind}-{history_id}#{task}_0") for kind in ("fail-count", "last-failure"))
    return scores.parse(count) or 0 if count else 0, integer(latest) or 0


def fail_count(
    node: Node,
    resource: Resource,
    operation: Element | None = None,
    effective: bool = False,
    with_launched: bool = False,
) -> tuple[int, int]:
    """Return the resource's fail count on the node, and the Unix time of its last failure, which is 0 without failures.

    With `effective`, the count is 0 once failure-timeout has passed. With `with_launched`, failures of the resources
    that it launched are included. As a side effect, the resource's failure-timeout is disabled if `operation`, or by
    default any operation, failed with on-fail=block.
    """
    count, latest = _attributes(node, resource)
    if count > 0 and resource.failure_expiration_ms > 0 and _blocks(node, resource, operation):
        resource.failure_expiration_ms = 0
    if effective and count > 0 and latest > 0 and resource.failure_expiration_ms > 0:
        resource.cluster.unsettled[resource.outermost.id] = None
        if resource.cluster.now > latest + ms_to_s(resource.failure_expiration_ms):
            count = 0
    if with_launched and resource.launched and not resource.is_bundled:
        for launched in resource.launched:
            other, when = fail_count(node, launched, operation, effective, with_launched)
            count += other
            latest = max(latest, when)
    return count, latest if count > 0 and latest > 0 else 0


def _blocking_operations(resource: Resource, name: str) -> list[Element]:
    cluster = resource.cluster
    if cluster.on_fail_block is None:
        cluster.on_fail_block = {}
        for primitive in cluster.document.root.iter("primitive"):
            blocking = [op for op in primitive.iter("op") if op.get("on-fail") == "block"]
            if blocking:
                cluster.on_fail_block.setdefault(primitive.get("id") or "", []).extend(blocking)
    return cluster.on_fail_block.get(name, [])


def _blocks(node: Node, resource: Resource, operation: Element | None) -> bool:
    name = base_name(resource.id)
    for config in _blocking_operations(resource, name):
        if operation is not None:
            if _is_failure_of(name, config, operation):
                return True
            continue
        for entry in history_entries(resource, node, name):
            if (
                entry.get("operation") == config.get("name")
                and entry.get("interval") == str(interval_ms(config.get("interval")))
                and _is_failure_of(name, config, entry)
            ):
                return True
    return False


def history_entries(resource: Resource, node: Node, history_id: str) -> list[Element]:
    """Return the lrm_rsc_op elements of a resource on a node, in document order."""
    return lrm_entries(resource, node.name, history_id)


def lrm_entries(resource: Resource, node_name: str, history_id: str) -> list[Element]:
    entry = lrm_resource(resource, node_name, history_id)
    return [] if entry is None else children(entry, "lrm_rsc_op")


def lrm_resource(resource: Resource, node_name: str, history_id: str) -> Element | None:
    """Return the lrm_resource element that holds a resource's history on a node, or None if there is none."""
    cluster = resource.cluster
    if cluster.lrm_index is None:
        cluster.lrm_index = {}
        for state in cluster.document.root.iterfind("status/node_state"):
            known = cluster.lrm_index.setdefault(node_key(state.get("uname") or ""), {})
            for history in histories_of(cluster, state):
                known.setdefault(history.id or "", history.element)
    return cluster.lrm_index.get(node_key(node_name), {}).get(history_id)


def _is_failure_of(name: str, config: Element, operation: Element) -> bool:
    task = config.get("name") or ""
    interval = interval_ms(config.get("interval"))
    if interval != (integer(operation.get("interval")) or 0):
        return False
    if task.lower() != (operation.get("operation") or "").lower():
        return False
    identity = (operation.get("id") or "").lower()
    if identity == operation_key(name, "last_failure").lower():
        return True
    if identity != operation_key(name, task, interval).lower():
        return False
    return (integer(operation.get("rc-code")) or 0) != expected_exit_code(operation)


def clear_fail_count(resource: Resource, node: Node, reason: str) -> Action:
    """Create and return the action that clears the resource's fail count on the node."""
    action = make_action(resource, operation_key(resource.id, "clear_failcount"), "clear_failcount", node, False)
    action.meta["op_no_wait"] = "true"
    resource.cluster.reporter.action(action, "required", reason)
    return action


def threshold_reached(resource: Resource, node: Node) -> Resource | None:
    """Return the resource to ban from the node if `resource` has reached its migration-threshold there, else None.

    For an instance of an anonymous clone, the result is the whole clone.
    """
    if resource.ban_after_failures == 0 or resource.ignore_failure:
        return None
    count, _ = fail_count(node, resource, effective=True, with_launched=True)
    if count <= 0 or resource.ban_after_failures - count > 0:
        return None
    return resource if resource.unique else resource.top
