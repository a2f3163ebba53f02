# SPDX-License-Identifier: GPL-2.0-or-later
"""Determines the order in which the operations in the history were executed."""

from __future__ import annotations

from ha.cib.language.element import Element, children
from ha.cib.language.history import key_of_magic
from ha.cib.language.values import integer
from ha.pe.model.table_order import merge_sorted


def _transition(operation: Element) -> tuple[str, int] | None:
    key = key_of_magic(operation.get("transition-magic"))
    return None if key is None else (key.te_uuid, key.transition_id)


def compare_operations(one: Element, other: Element) -> int:
    """Return 1 if `one` was executed after `other`, -1 if before, and 0 if the history does not show their order."""
    same_node = (one.get("on_node") or "").lower() == (other.get("on_node") or "").lower()
    if same_node and one.get("id") == other.get("id"):
        return 0
    call = _number(one, "call-id")
    other_call = _number(other, "call-id")
    if call == -1 and other_call == -1:
        return 0
    if same_node and 0 <= call < other_call:
        return -1
    if same_node and other_call >= 0 and call > other_call:
        return 1
    if call >= 0 and other_call >= 0 and (not same_node or call == other_call):
        changed = _number(one, "last-rc-change")
        other_changed = _number(other, "last-rc-change")
        if 0 <= changed < other_changed:
            return -1
        return 1 if 0 <= other_changed < changed else 0
    return _compare_transitions(one, other, call, other_call)


def _compare_transitions(one: Element, other: Element, call: int, other_call: int) -> int:
    # One of them is pending and has no call id, so compare the transitions that requested them.
    first, second = _transition(one), _transition(other)
    if first is None or second is None:
        return 0
    if first[0].lower() != second[0].lower() or first[1] == second[1]:
        if other_call == -1:
            return -1
        return 1 if call == -1 else 0
    if 0 <= first[1] < second[1] or second[1] == -1:
        return -1
    return 1


def _number(operation: Element, name: str) -> int:
    value = integer(operation.get(name))
    return -1 if value is None else value


def sorted_operations(entry: Element) -> list[Element]:
    """Return the operations of an lrm_resource element, oldest first.

    The comparison is not transitive if an operation is pending, so the sort algorithm must be the same as Pacemaker's.
    """
    operations = children(entry, "lrm_rsc_op")
    if len(operations) < 2:
        return operations
    operations.reverse()
    return merge_sorted(operations, compare_operations)


def active_span(operations: list[Element]) -> tuple[int, int]:
    """Return the indexes of the operation that last started the resource and of its last stop, each -1 if there is
    none.

    If there is no start, a promote, a demote or a successful monitor counts as one.
    """
    start = stop = implied_start = implied_monitor = -1
    for index, operation in enumerate(operations):
        task = (operation.get("operation") or "").lower()
        if task == "stop" and operation.get("op-status") == "0":
            stop = index
        elif task in ("start", "migrate_from"):
            start = index
        elif implied_monitor <= stop and task == "monitor":
            if operation.get("rc-code") in ("0", "8"):
                implied_monitor = index
        elif task in ("promote", "demote"):
            implied_start = index
    if start == -1:
        start = implied_start if implied_start != -1 else implied_monitor
    return start, stop
