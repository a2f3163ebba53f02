# SPDX-License-Identifier: GPL-2.0-or-later
"""Completes a primitive from its agent's metadata: the full name of the agent, monitors and timeouts.

The advice is written into the CIB, because the scheduler and the takeover grace read only that. A list of operations
that equals the stored one is left as it is, so that applying an export changes nothing.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from ha.cib.language import tolerance
from ha.cib.language.values import interval_ms, is_true
from ha.cib.model.document import attributes_of
from ha.cib.schema.attribute_types import attribute_type
from ha.config.agents import Action, Agent, AgentError, Catalog
from ha.config.form.drafts import Draft
from ha.config.form.fields import Element, is_zero
from ha.config.form.mistakes import Mistake, Place
from ha.config.form.operation_defaults import OperationDefaults
from ha.config.form.resources import name_op, op_draft
from ha.lrm.model.stop_limits import MARGIN_S, MAX_ADVISED_S
from ha.lrm.model.units import UNIT_CLASSES
from ha.pe.core.configuration.operations import DEFAULT_TIMEOUT_MS

DEFAULT_MONITOR_INTERVAL = "60s"
"""The monitor interval for agents whose metadata advises none, such as fence agents."""
_PROMOTED = ("Promoted", "Master")
_MIGRATIONS = ("migrate_to", "migrate_from")
_CALLED = ("start", "stop", "promote", "demote", "notify", *_MIGRATIONS, "reload", "reload-agent")
"""The operations that the cluster calls whether they are configured or not."""


def complete_agent(draft: Draft, old: Element | None, catalog: Catalog | None) -> Iterator[Mistake]:
    """Replace a short agent name by the full one. A resource that exists keeps its provider."""
    name = draft.attributes.get("type")
    if name is None or "class" in draft.attributes:
        return
    place = draft.places["type"]
    if old is not None and old.get("type") == name and old.get("class") == "ocf":
        agent = Agent("ocf", old.get("provider", ""), name)
    elif old is not None and old.get("class") == "systemd" and name == f"{old.get('type')}.service":
        agent = Agent("systemd", "", old.get("type", ""))  # another spelling would restart it
    elif catalog is None:
        yield Mistake(place, f"expected the agent's full name, such as ocf:heartbeat:{name}")
        return
    else:
        try:
            agent = catalog.resolve(name)
        except AgentError as error:
            yield Mistake(place, error.text, error.remedy)
            return
    del draft.attributes["type"]  # so that it comes last
    for attribute, value in (("class", agent.agent_class), ("provider", agent.provider), ("type", agent.type)):
        if value:
            draft.set(attribute, value, place)


def agent_of(draft: Draft) -> Agent | None:
    values = draft.attributes
    return Agent(values["class"], values.get("provider", ""), values.get("type", "")) if "class" in values else None


class Primitive(Struct, frozen=True):
    """A primitive or template of the file, with what its operations depend on."""

    draft: Draft
    agent: Agent | None
    """Its own, or its template's."""
    parents: Sequence[Draft]
    """The group, clone or bundle around it."""
    old: Element | None
    inherited: Collection[str | None]
    """The names of its template's operations."""


def complete_operations(primitive: Primitive, catalog: Catalog | None, defaults: OperationDefaults) -> None:
    """Add the advised monitors, intervals and timeouts that the file leaves open."""
    draft, agent = primitive.draft, primitive.agent
    ops = operations_of(draft)
    if _is_as_stored(primitive):
        return
    actions = [] if agent is None or catalog is None else _actions(catalog, agent, primitive.old)
    if agent is None or catalog is None or _is_shared(draft):
        _advise_intervals(ops, actions)
        return
    _add_monitors(primitive, ops, actions)
    listed = {op.attributes["name"] for op in ops if is_zero(op.attributes["interval"])} | {*primitive.inherited}
    listed |= set(_MIGRATIONS) if "migrate" in listed else set()
    unlisted = [op_draft(draft.place, {"name": name, "interval": "0s"}) for name in _CALLED if name not in listed]
    expected = _expected_operations(primitive)
    for op in (each for each in (*ops, *unlisted) if not _has_timeout(each)):
        name, timeout = op.attributes["name"], _advised(actions, op).timeout
        default_ms = defaults.timeout_ms(agent, op)
        if name == "stop" and agent.agent_class in UNIT_CLASSES:
            timeout = _unit_stop_timeout(primitive, timeout, catalog.stop_limit_ms(agent), default_ms)
        elif default_ms and not (draft.wants_advice and "template" not in draft.attributes):
            continue  # beside a list of operations, the user's default holds even if it is shorter than the advice
        if op in unlisted and name not in expected:
            default_ms = max(default_ms, DEFAULT_TIMEOUT_MS)
        if interval_ms(timeout) > default_ms:
            op.attributes["timeout"] = timeout
    set_operations(draft, ops + [op for op in unlisted if "timeout" in op.attributes])


def _is_shared(draft: Draft) -> bool:
    """Return True if the operations refer to others or are a named set. They may then serve several agents."""
    blocks = [each for each in draft.children if each.tag == "operations"]
    is_set = len(blocks) > 1 or any(block.attributes for block in blocks)
    return is_set or any("id-ref" in op.attributes for op in operations_of(draft))


def _is_as_stored(primitive: Primitive) -> bool:
    """Return True if the file lists the operations that the resource has, as an export does."""
    draft, old = primitive.draft, primitive.old
    if old is None or (draft.wants_advice and "template" not in draft.attributes):
        return False
    if any(old.get(key) != draft.attributes.get(key) for key in ("class", "provider", "type", "template")):
        return False
    stored = Counter(_summary(attributes_of(op)) for op in old.iterfind("operations/op"))
    return stored == Counter(_summary(op.attributes) for op in operations_of(draft))


def _summary(op: Mapping[str, str]) -> tuple[object, ...]:
    interval = op.get("interval", "0")
    return op.get("name"), op.get("role"), op.get("timeout"), interval_ms(interval) if interval else None


def _advise_intervals(ops: Sequence[Draft], actions: Sequence[Action]) -> None:
    for op in ops:
        if op.attributes.get("interval") == "":
            op.attributes["interval"] = _advised(actions, op).interval or DEFAULT_MONITOR_INTERVAL
            op.is_interval_advised = True
            name_op(op)


def _add_monitors(primitive: Primitive, ops: list[Draft], actions: Sequence[Action]) -> None:
    """Append a monitor if there is none, and one for the role that a promotable resource's only one leaves out."""
    monitors = [op for op in ops if op.attributes["name"] == "monitor"]
    if not monitors and "monitor" not in primitive.inherited:
        monitors.append(op_draft(primitive.draft.place, {"name": "monitor", "interval": ""}))
        ops += monitors
    is_interval_given = any(op.attributes["interval"] for op in monitors)
    _advise_intervals(ops, actions)
    if len(monitors) != 1 or not _is_promotable(primitive) or "monitor" in primitive.inherited:
        return
    if not is_zero(monitors[0].attributes["interval"]) and monitors[0].attributes.get("role") != "Stopped":
        ops.append(_monitor_of_other_role(monitors[0], [] if is_interval_given else actions))


def _is_promotable(primitive: Primitive) -> bool:
    return any(each.tag == "master" or _has_flag(each, "promotable") for each in primitive.parents)


def _expected_operations(primitive: Primitive) -> list[str]:
    """Return the operations that the resource's settings call for.

    Any other is written only if it needs more than the built-in timeout, because a later setting may call for it.
    """
    names = ["start", "stop", *(["promote", "demote"] if _is_promotable(primitive) else [])]
    names += ["notify"] if any(_has_flag(each, "notify") for each in primitive.parents) else []
    return [*names, *(_MIGRATIONS if _has_flag(primitive.draft, "allow-migrate") else ())]


def _has_timeout(op: Draft) -> bool:
    """Return True if the operation has a timeout, or refers to meta attributes that may have one."""
    if "timeout" in op.attributes or any("id-ref" in each.attributes for each in op.children):
        return True
    return any(pair.attributes.get("name", "timeout") == "timeout" for pair in meta_pairs(op))


def _unit_stop_timeout(primitive: Primitive, advised: str, limit_ms: int | AgentError | None, default_ms: int) -> str:
    """Return the timeout for a unit's stop, or "" if the user's default applies.

    A stored timeout that may be another node's advice is never shortened, and stays if systemd cannot be asked.
    Otherwise the configuration would depend on the node on which the file was last applied.
    """
    old, draft = primitive.old, primitive.draft
    is_same_unit = old is not None and old.get("type") == draft.attributes.get("type")
    stops = old.findall("operations/op[@name='stop']") if old is not None and is_same_unit else []
    stored = stops[0].get("timeout", "") if stops else ""
    if not (re.fullmatch("[0-9]{1,3}s", stored) and MARGIN_S < int(stored[:-1]) <= MAX_ADVISED_S):
        stored = ""
    if default_ms:
        return stored if draft.wants_advice else ""
    if limit_ms is None:
        return advised
    if not isinstance(limit_ms, AgentError):
        return max(advised, stored, key=interval_ms)
    if not stored:
        text = f"cannot read the unit's TimeoutStopSec ({limit_ms}), so its stop gets {advised}"
        draft.warnings.append(Mistake(draft.place, text, "if it needs longer, set the stop's timeout"))
    return stored or advised


def set_operations(draft: Draft, ops: list[Draft]) -> None:
    draft.children = [each for each in draft.children if each.tag != "operations"]
    if ops:
        draft.children.append(Draft("operations", draft.place, children=ops))


def operations_of(draft: Draft) -> list[Draft]:
    return [op for block in draft.children if block.tag == "operations" for op in block.children]


def _has_flag(resource: Draft, name: str) -> bool:
    pairs = (pair.attributes for pair in meta_pairs(resource))
    return any(pair.get("name") == name and is_true(pair.get("value")) for pair in pairs)


def meta_pairs(holder: Draft) -> list[Draft]:
    return [pair for each in holder.children if each.tag == "meta_attributes" for pair in each.children]


def _actions(catalog: Catalog, agent: Agent, old: Element | None) -> list[Action]:
    """Return the usable advice. Without metadata, as on a workstation, the existing operations stand in for it."""
    actions: Sequence[Action] = catalog.advised_actions(agent)
    if not actions and old is not None and old.get("type") == agent.type:
        keys = ("name", "timeout", "interval", "role")
        actions = [Action(*(op.get(key, "") for key in keys)) for op in old.iterfind("operations/op")]
    return _usable(actions)


def advice_for(actions: Sequence[Action], name: str) -> Action:
    """Return the times that an agent's actions advise for an operation without a role."""
    return _advised(_usable(actions), op_draft(Place(""), {"name": name, "interval": ""}))


def _usable(actions: Sequence[Action]) -> list[Action]:
    return [
        replace(action, timeout=_duration(action.timeout), interval=_duration(action.interval))
        for action in actions
        if action.depth in ("", "0")
    ]


def _duration(text: str) -> str:
    if is_zero(text) or not attribute_type("op", "timeout").allows(text):
        return ""
    return f"{text}s" if text.isdigit() else text


def _advised(actions: Sequence[Action], op: Draft) -> Action:
    """Return the advice for an operation, for its role if there is such advice."""
    name, is_promoted = op.attributes.get("name", ""), op.attributes.get("role") in _PROMOTED
    named = [action for action in actions if action.name == name]
    return min(named, key=lambda action: (action.role in _PROMOTED) != is_promoted, default=Action(name))


def _monitor_of_other_role(monitor: Draft, actions: Sequence[Action]) -> Draft:
    """Return a monitor for the role that `monitor` does not cover. The two need different intervals."""
    role = "Unpromoted" if monitor.attributes.get("role") in _PROMOTED else "Promoted"
    added = op_draft(monitor.place, {**monitor.attributes, "role": role})
    added.attributes.pop("id", None)
    if added.attributes.get("on-fail") == "demote" and role != "Promoted":
        del added.attributes["on-fail"]
    added.is_interval_advised = monitor.is_interval_advised
    for pair in (each for each in meta_pairs(monitor) if each.attributes.get("name") == tolerance.NAME):
        own = replace(pair, attributes={key: value for key, value in pair.attributes.items() if key != "id"})
        added.children = [Draft("meta_attributes", pair.place, children=[own], id_words=("meta",))]
    other_ms = interval_ms(monitor.attributes["interval"])
    interval = _advised(actions, added).interval
    if interval_ms(interval) in (0, other_ms):
        interval = f"{other_ms // 1000 + (-1 if other_ms >= 2000 else 1)}s"
    added.attributes["interval"] = interval
    return name_op(added)
