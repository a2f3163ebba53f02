# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the settings that ask of a resource what it cannot do: promotion, live migration or an unknown operation.

Also finds the clones whose agent needs notifications and gets none.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language import notifications
from ha.cib.language.element import Element
from ha.cib.language.values import integer, is_true
from ha.config.agents import Catalog
from ha.config.spelling import nearest
from ha.config.validation.attributes import META
from ha.config.validation.finding import Finding
from ha.config.validation.parameters import PARAMETERS
from ha.config.validation.tree import Tree, label

_PROMOTION_WORDS = frozenset(("promoted", "unpromoted", "master", "slave", "promote", "demote"))
_PROMOTION_LIMITS = ("promoted-max", "promoted-node-max", "master-max", "master-node-max")
_SUBJECTS = {
    "role": "rsc", "rsc-role": "rsc", "with-rsc-role": "with-rsc", "first-action": "first", "then-action": "then",
}  # fmt: skip
"""The attributes of a constraint that hold a role or an action, and the attribute that names its resource."""
_OPERATIONS = (
    "start", "stop", "monitor", "status", "promote", "demote", "notify", "reload", "reload-agent", "migrate_to",
    "migrate_from", "meta-data", "validate-all",
)  # fmt: skip


def ability_findings(tree: Tree, catalog: Catalog) -> Iterator[Finding]:
    """Yield a warning for each role, action and meta attribute that cannot apply to its resource."""
    plain = {label(each) for each in tree.resources if each.tag != "template" and not _is_promotable(tree, each)}
    for constraint in tree.configuration.findall("constraints/*"):
        for key, word, name in _roles_and_actions(constraint):
            if word.lower() in _PROMOTION_WORDS and name in plain:
                yield _not_promotable(f"constraint {label(constraint)}", constraint, key, word, name)
    for resource in tree.resources:
        if label(resource) in plain:
            yield from _promotion_settings(tree, resource)
        if resource.tag == "primitive":
            yield from _missing_actions(tree, resource, catalog, is_promotable=label(resource) not in plain)
            yield from _without_notify(tree, resource, is_promotable=label(resource) not in plain)


def _is_promotable(tree: Tree, resource: Element) -> bool:
    """Return True if the resource is a promotable clone or bundle, or is inside one."""
    for each in (resource, *resource.iterancestors("clone", "master", "bundle")):
        parts = each.iterchildren("*") if each.tag == "bundle" else ()
        if any(integer(part.get("promoted-max") or part.get("masters")) for part in parts):
            return True
        holders = (each, *tree.configuration.findall("rsc_defaults")) if each.tag in ("clone", "bundle") else ()
        pairs = (pair for holder in holders for pair in tree.pairs(holder, META))
        if each.tag == "master" or any(pair.name == "promotable" and is_true(pair.value) for pair in pairs):
            return True
    return False


def _roles_and_actions(constraint: Element) -> Iterator[tuple[str, str, str]]:
    """Yield the attribute, its value and the resource that it applies to."""
    for key, subject in _SUBJECTS.items():
        yield key, constraint.get(key, ""), constraint.get(subject, "")
    if constraint.get("then-action") is None:
        yield "then-action", constraint.get("first-action", ""), constraint.get("then", "")
    for rule in constraint.findall("rule"):
        yield "role", rule.get("role", ""), constraint.get("rsc", "")
    for resource_set in constraint.findall("resource_set"):
        for member in resource_set.findall("resource_ref"):
            yield from ((key, resource_set.get(key, ""), label(member)) for key in ("role", "action"))


def _promotion_settings(tree: Tree, resource: Element) -> Iterator[Finding]:
    """Yield the settings that only a promotable resource could use. Timeouts for promote and demote do no harm."""
    name = label(resource)
    for pair in tree.pairs(resource, META):
        is_role = pair.name == "target-role" and pair.value.lower() in _PROMOTION_WORDS
        if is_role or (resource.tag == "clone" and pair.name in _PROMOTION_LIMITS):
            yield _not_promotable(f"resource {name}", resource, pair.name, pair.value, name)
    for op in resource.findall("operations/op"):
        for key in ("role", "on-fail"):
            if op.get(key, "").lower() in _PROMOTION_WORDS:
                yield _not_promotable(f"operation {label(op)}", op, key, op.get(key, ""), name)


def _not_promotable(place: str, holder: Element, key: str, word: str, name: str) -> Finding:
    text = f"{place}: {key}={word} cannot apply, because {name} is not promotable"
    remedy = f"correct or remove {key}, or make {name} a promotable clone"
    return Finding("warning", "no-effect", label(holder), key, text, value=f"{word} {name}", remedy=remedy)


def _without_notify(tree: Tree, primitive: Element, *, is_promotable: bool) -> Iterator[Finding]:
    agent = tree.agent_of(primitive)
    if agent is None or (key := (agent.type, agent.agent_class, agent.provider)) not in notifications.AGENTS:
        return
    for clone in primitive.iterancestors("clone", "master"):
        holders = (clone, *tree.configuration.findall("rsc_defaults"))
        given = ([pair.value for pair in tree.pairs(each, META) if pair.name == "notify"] for each in holders)
        parameters = tree.values(primitive, PARAMETERS)
        found = notifications.without_notify(label(clone), key, parameters, is_promotable=is_promotable)
        if found and not any(map(is_true, next(filter(None, given), []))):
            yield Finding("warning", "missing-parameter", label(clone), "notify", found[0], remedy=found[1])


def _missing_actions(tree: Tree, primitive: Element, catalog: Catalog, *, is_promotable: bool) -> Iterator[Finding]:
    agent, name = tree.agent_of(primitive), label(primitive)
    actions = set() if agent is None else {each.name for each in catalog.known_metadata(agent).actions}
    if not actions:
        return
    for op in primitive.findall("operations/op"):
        if (word := op.get("name")) and word not in actions and word not in _OPERATIONS:
            text = f"resource {name}: the operation {word!r} has no effect: {agent} has no such action"
            suggestion = nearest(word, {*actions, *_OPERATIONS})
            yield Finding("warning", "no-effect", label(op), "name", text, suggestion, word, remedy="correct its name")
    is_alone = all(len(group.findall("primitive")) == 1 for group in primitive.iterancestors("group"))
    if is_promotable and is_alone and "promote" not in actions:
        text = f"resource {name} is promotable, but {agent} has no action 'promote'"
        yield Finding("warning", "no-effect", name, "type", text, remedy="use a plain clone, or another agent")
    if is_true(tree.values(primitive, META).get("allow-migrate")) and "migrate_to" not in actions:
        text = f"resource {name} has allow-migrate, but {agent} has no action 'migrate_to', so a move would fail"
        yield Finding("warning", "no-effect", name, "allow-migrate", text, remedy="remove allow-migrate")
