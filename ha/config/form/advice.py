# SPDX-License-Identifier: GPL-2.0-or-later
"""Completes a primitive from its agent's metadata: the full name of the agent, monitors and timeouts."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from ha.cib.language import tolerance
from ha.cib.language.values import interval_ms, is_true
from ha.cib.schema.attribute_types import attribute_type
from ha.config.agents import Action, Agent, AgentError, Catalog
from ha.config.form.drafts import Draft
from ha.config.form.fields import Element, is_zero
from ha.config.form.mistakes import Mistake, Place
from ha.config.form.resources import name_op, op_draft

DEFAULT_MONITOR_INTERVAL = "60s"
"""The monitor interval for agents whose metadata advises none, such as fence agents."""
_PROMOTED = ("Promoted", "Master")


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


def needs_metadata(draft: Draft) -> bool:
    return draft.wants_advice or any(op.attributes.get("interval") == "" for op in operations_of(draft))


def complete_operations(
    draft: Draft, parents: Sequence[Draft], old: Element | None, catalog: Catalog | None, default_timeout_ms: int
) -> None:
    """Add the advised operations, intervals and timeouts that the file leaves open.

    An advised timeout is left out if the configured default for all operations is at least as long.
    """
    agent = agent_of(draft)
    is_advised = draft.wants_advice and agent is not None and catalog is not None
    actions = [] if agent is None or catalog is None else _actions(catalog, agent, old)
    ops = operations_of(draft)
    is_promotable = any(each.tag == "master" or _has_flag(each, "promotable") for each in parents)
    if is_advised and not ops:
        ops.append(op_draft(draft.place, {"name": "monitor", "interval": ""}))
    is_interval_given = bool(ops and ops[0].attributes.get("interval"))
    for op in ops:
        if op.attributes.get("interval") == "":
            op.attributes["interval"] = _advised(actions, op).interval or DEFAULT_MONITOR_INTERVAL
            op.is_interval_advised = True
            name_op(op)
    if not is_advised:
        return
    if (
        is_promotable
        and len(ops) == 1
        and "role" not in ops[0].attributes
        and not is_zero(ops[0].attributes["interval"])
    ):
        ops.append(_promoted_monitor(ops[0], [] if is_interval_given else actions))
    wanted = ["start", "stop", *(["promote", "demote"] if is_promotable else [])]
    wanted += ["notify"] if any(_has_flag(each, "notify") for each in parents) else []
    wanted += ["migrate_to", "migrate_from"] if _has_flag(draft, "allow-migrate") else []
    ops += [op_draft(draft.place, {"name": name, "interval": "0s"}) for name in wanted]
    for op in ops:
        timeout = _advised(actions, op).timeout
        if interval_ms(timeout) > default_timeout_ms:
            op.attributes.setdefault("timeout", timeout)
    ops = [op for op in ops if op.attributes["name"] not in wanted or "timeout" in op.attributes]
    draft.children = [each for each in draft.children if each.tag != "operations"]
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


def _promoted_monitor(monitor: Draft, actions: Sequence[Action]) -> Draft:
    """Return a monitor for the promoted role, which `monitor` does not cover. The two need different intervals."""
    promoted = op_draft(monitor.place, {**monitor.attributes, "role": "Promoted"})
    promoted.attributes.pop("id", None)
    promoted.is_interval_advised = monitor.is_interval_advised
    for pair in (each for each in meta_pairs(monitor) if each.attributes.get("name") == tolerance.NAME):
        own = replace(pair, attributes={key: value for key, value in pair.attributes.items() if key != "id"})
        promoted.children = [Draft("meta_attributes", pair.place, children=[own], id_words=("meta",))]
    other_ms = interval_ms(monitor.attributes["interval"])
    interval = _advised(actions, promoted).interval
    if interval_ms(interval) in (0, other_ms):
        interval = f"{other_ms // 1000 + (-1 if other_ms >= 2000 else 1)}s"
    promoted.attributes["interval"] = interval
    return name_op(promoted)
