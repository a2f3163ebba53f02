# SPDX-License-Identifier: GPL-2.0-or-later
"""The fence guard: settings that keep the failures of an unproven resource from costing a node.

Even a disabled resource is probed on every node. A failed probe leads to a stop, and a failed stop to fencing. The
guard gives the stop on-fail=block, and replaces on-fail=fence and standby of the other operations. Every DC honours
that. Each operation keeps its former value in the meta attribute on-fail-when-enabled.
"""

from __future__ import annotations

from lxml import etree
from lxml.etree import _Element as Element

from ha.client.editing.operations import Operations, interval_of, pairs_named, remove
from ha.client.editing.values import META
from ha.pe.model.operation_rules import DEFAULT_ON_FAIL, ON_FAIL_WHEN_ENABLED

_ID_WORD = "guard"
"""Follows the resource's name in the id of an operation that only the guard needs."""
_IMPLIED_ACTIONS = ("start", "monitor", "demote")
"""These can run without an <op> element, and then take their on-fail from op_defaults."""


def is_guarded(primitive: Element) -> bool:
    return any(pairs_named(each, META, ON_FAIL_WHEN_ENABLED) for each in primitive.iterfind("operations/op"))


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
                each.set("on-fail", _safe_reaction(each))


def release(configuration: Element, primitive: Element) -> None:
    """Remove a primitive's guard, if it has one. What others have changed in its operations since then stays."""
    inherited = configuration.findall("resources/template/operations/op")
    for operation in primitive.findall("operations/op") if is_guarded(primitive) else ():
        for pair in pairs_named(operation, META, ON_FAIL_WHEN_ENABLED):
            if operation.get("on-fail") == _safe_reaction(operation):
                operation.set("on-fail", pair.get("value", DEFAULT_ON_FAIL))
            if operation.get("on-fail") == DEFAULT_ON_FAIL:
                del operation.attrib["on-fail"]
            remove(pair)
        is_added = operation.get("id", "").startswith(f"{primitive.get('id')}-{_ID_WORD}-")
        if is_added and _content(operation) in map(_content, (_bare(operation.get("name", "")), *inherited)):
            remove(operation)


def _safe_reaction(operation: Element) -> str:
    return "block" if operation.get("name") == "stop" else "restart"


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
