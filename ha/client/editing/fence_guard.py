# SPDX-License-Identifier: GPL-2.0-or-later
"""The fence guard: settings that keep the failures of an unproven resource from costing a node.

Even a disabled resource is probed on every node. A failed probe leads to a stop, and a failed stop to fencing. The
guard gives the stop on-fail=block, and replaces on-fail=fence and standby of the other operations. Every DC honours
that. Each operation keeps its former value in the meta attribute on-fail-when-enabled.
"""

from __future__ import annotations

from collections.abc import Iterable

from lxml import etree
from lxml.etree import _Element as Element

from ha.client.editing.operation_elements import Operations, interval_of, pairs_named, remove
from ha.client.editing.values import META
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib.errors import Error
from ha.pe.model.cluster import Node, Resource
from ha.pe.model.operation_rules import DEFAULT_ON_FAIL, ON_FAIL_WHEN_ENABLED, TRIAL, guard_on_fail, has_guard
from ha.pe.view import disabled, is_blocked_by_failure, primitives, running_nodes, view_of

_ID_WORD = "guard"
"""Follows the resource's name in the id of an operation that only the guard needs."""
_IMPLIED_ACTIONS = ("start", "monitor", "demote")
"""These can run without an <op> element, and then take their on-fail from op_defaults."""


def is_guarded(primitive: Element) -> bool:
    return any(pairs_named(each, META, ON_FAIL_WHEN_ENABLED) for each in primitive.iterfind("operations/op"))


def guarded_ids(cib: Element) -> set[str]:
    marks = cib.iterfind(f"configuration/resources//op/{META}/nvpair[@name='{ON_FAIL_WHEN_ENABLED}']")
    return {each.get("id", "") for mark in marks for each in mark.iterancestors("primitive")}


def add(configuration: Element, primitive: Element) -> None:
    """Guard a primitive, or renew its guard. Raises ClientError if it shares its operations."""
    release(configuration, primitive)
    operations = Operations(configuration, primitive)
    by_default = any(map(_may_cost_node, configuration.iterfind("op_defaults")))
    needed = ("stop", *(_IMPLIED_ACTIONS if by_default else ()))
    configured = (*operations.own(), *operations.inherited())
    risky = [each.get("name", "") for each in configured if by_default or _may_cost_node(each)]
    for action in dict.fromkeys((*needed, *risky)):
        named = operations.named(action, _ID_WORD)
        if action in needed and all(map(interval_of, named)):
            named.append(operations.add(_bare(action), _ID_WORD))
        for each in named:
            if action == "stop" or _may_cost_node(each) or (by_default and each.get("on-fail") is None):
                operations.set_pair(each, META, ON_FAIL_WHEN_ENABLED, each.get("on-fail", DEFAULT_ON_FAIL))
                each.set("on-fail", guard_on_fail(action))


def release(configuration: Element, primitive: Element) -> None:
    """Remove a primitive's guard, if it has one. What others have changed in its operations since then stays."""
    inherited = configuration.findall("resources/template/operations/op")
    for operation in primitive.findall("operations/op") if is_guarded(primitive) else ():
        for pair in pairs_named(operation, META, ON_FAIL_WHEN_ENABLED):
            if operation.get("on-fail") == guard_on_fail(operation.get("name", "")):
                operation.set("on-fail", pair.get("value", DEFAULT_ON_FAIL))
            if operation.get("on-fail") == DEFAULT_ON_FAIL:
                del operation.attrib["on-fail"]
            remove(pair)
        is_added = operation.get("id", "").startswith(f"{primitive.get('id')}-{_ID_WORD}-")
        if is_added and _content(operation) in map(_content, (_bare(operation.get("name", "")), *inherited)):
            remove(operation)


def check_change(before: Element, after: Element, now_s: int) -> None:
    """Refuse a change of the <cib> that removes a guard which is still needed. Raises ClientError.

    The code is 107 if a failure would then cost a node, and 75 if the stop of a trial is still to come.
    """
    if not (guarded := guarded_ids(before)):
        return
    cluster, released = view_of(etree.tostring(before), now_s), guarded - guarded_ids(after)
    failed = [each for each in cluster.failed if each.resource_id.partition(":")[0] in guarded]
    contained = [each for each in failed if not _is_lost(each.node)]
    on_trial = released & {each.xml_id for each in primitives(cluster.resources) if each.active and TRIAL in each.meta}
    if not contained and not on_trial:
        return
    changed = view_of(etree.tostring(after), now_s)
    for failure in contained:
        if (node := changed.node(failure.node.name)) is not None and _is_lost(node):
            name, effect = failure.resource_id.partition(":")[0], "fenced" if node.unclean else "put into standby"
            text = f"{name} has failed on {node.name}, and with this change the node would be {effect} for that"
            raise ClientError(Exit.UNSAFE, f"{text}. The change is not made.\n", _way_out(name))
    enabled = {each.xml_id for each in primitives(changed.resources) if not (each.removed or disabled(each))}
    if stopping := sorted(on_trial - enabled):
        text = f"{stopping[0]} is still active from a trial, and with this change a failed stop would fence its node"
        raise ClientError(Exit.TRY_AGAIN, text, "try again when it has stopped")


def _is_lost(node: Node) -> bool:
    return node.unclean or node.fail_standby


def blocked(parts: Iterable[Resource]) -> dict[str, Error]:
    """Return an error for each of these primitives that is guarded, and blocked by a failure."""
    return {
        part.xml_id: Error(
            f"{part.xml_id} is blocked on {', '.join(running_nodes(part))}, where it has failed and may still "
            "be active. No node is fenced for it.\n",
            _way_out(part.xml_id),
        )
        for part in parts
        if is_blocked_by_failure(part) and has_guard(part.operations)
    }


def _way_out(name: str) -> str:
    """Return the advice for a guarded resource that is blocked."""
    return (
        f"Correct its parameters or stop it by hand. Afterwards run: ha resource cleanup {name}\n"
        f"To give it up once nothing of it runs, run: ha resource delete {name} --abandon"
    )


def _may_cost_node(holder: Element) -> bool:
    """Return True if an <op> or <op_defaults> has on-fail=fence or standby under any rule, or may refer to it."""
    own = holder.get("on-fail")
    values = [own] if own else [each.get("value", "") for each in pairs_named(holder, META, "on-fail")]
    is_unknown = not own and holder.find(".//*[@id-ref]") is not None
    return is_unknown or any(each.lower() in ("fence", "standby") for each in values)


def _bare(action: str) -> Element:
    return etree.Element("op", name=action, interval="0s")


def _content(operation: Element) -> list[object]:
    return [(each.tag, {**dict(each.items()), "id": ""}) for each in operation.iter("*")]
