# SPDX-License-Identifier: GPL-2.0-or-later
"""The constraints of a partial form.

Problem. Most constraints have no name in a file. Applying the file again must not add them again, and a new score must
not leave the old one beside it. But a constraint that somebody else has made for the same resource must stay.

Rule. A constraint without an id replaces the one with the same subject: kind, resources, roles, actions, and the node,
ticket or conditions. Any other is added, with a warning if a constraint that stays may be its former version.
"""

from __future__ import annotations

from collections.abc import Hashable, Iterator, Mapping

from lxml import etree

from ha.cib.language import scores
from ha.cib.language.node_names import is_same_node, node_key
from ha.cib.model.document import attributes_of
from ha.config.form.constraints import RESOURCE_ATTRIBUTES
from ha.config.form.drafts import Draft
from ha.config.form.fields import Element
from ha.config.form.matching import match_by_key, meaning
from ha.config.form.mistakes import Mistake
from ha.config.form.preserved import CLONE_TAGS, is_temporary_constraint

_SUBJECT_ATTRIBUTES = (
    "rsc-pattern", "ticket", "node-attribute", "rsc-instance", "with-rsc-instance", "first-instance", "then-instance",
)  # fmt: skip
_ROLES = {"Master": "Promoted", "Slave": "Unpromoted", "Started": None}


def kept_constraints(constraints: Draft, old: Element, resources: Draft | None) -> list[Element]:
    """Give the drafts the ids of the constraints that they replace, and return the other constraints."""
    contents = _contents_of_clones(old, resources)
    entries = old.findall("constraints/*")
    given = {each.attributes.get("id") for each in constraints.children}
    free = [each for each in entries if each.get("id") not in given and not is_temporary_constraint(each)]
    unnamed = [each for each in constraints.children if "id" not in each.attributes]
    for draft, replaced in match_by_key(unnamed, free, lambda each: _subject(each, contents)).items():
        draft.attributes["id"] = replaced.get("id", "")
    given = {each.attributes.get("id") for each in constraints.children}
    kept = [each for each in entries if each.get("id") not in given]

    known = {each.get("id") for each in entries}
    by_resource: dict[tuple[object, str], list[Element]] = {}
    for entry in (each for each in kept if not is_temporary_constraint(each)):
        for name in _resources(entry, contents):
            by_resource.setdefault((entry.tag, name), []).append(entry)
    for draft in (each for each in constraints.children if each.attributes.get("id") not in known):
        new = draft.as_element()
        near = dict.fromkeys(
            each for name in _resources(new, contents) for each in by_resource.get((new.tag, name), ())
        )
        draft.warnings += (_twin_warning(draft, each) for each in near if _are_alike(new, each, contents))
    return kept


def _contents_of_clones(old: Element, resources: Draft | None) -> dict[str, str]:
    """Return the resource in each clone, before and after the change. A constraint may name either of the two."""
    clones = [*old.iterfind("resources/*"), *(each.as_element() for each in (resources.children if resources else ()))]
    return {
        clone.get("id", ""): content.get("id", "")
        for clone in clones
        if clone.tag in CLONE_TAGS
        for content in clone.iterchildren("primitive", "group")
    }


def _subject(constraint: Element, contents: Mapping[str, str]) -> Hashable:
    first_action = constraint.get("first-action", "start")
    sets = tuple(
        (frozenset(_resources(each, contents)), each.get("id-ref"), _role(each, "role"), each.get("action", "start"))
        for each in constraint.iterchildren("resource_set")
    )
    return (
        constraint.tag,
        *(contents.get(name, name) for name in (constraint.get(key, "") for key in RESOURCE_ATTRIBUTES)),
        *(_role(constraint, key) for key in ("role", "rsc-role", "with-rsc-role")),
        *map(constraint.get, _SUBJECT_ATTRIBUTES),
        (first_action, constraint.get("then-action", first_action)),
        node_key(constraint.get("node", "")),
        sets,
        tuple(map(conditions, constraint.iterchildren("rule", "lifetime"))),
    )


def conditions(rule: Element) -> Hashable:
    """Return a value that is equal for rules that differ only in their ids and scores."""
    values = ((key, meaning(str(rule.tag), key, value)) for key, value in attributes_of(rule).items())
    own = frozenset((key, value) for key, value in values if value and key not in ("id", "score", "score-attribute"))
    return rule.tag, own, frozenset(map(conditions, rule.iterchildren(etree.Element)))


def _role(element: Element, key: str) -> str | None:
    role = element.get(key, "Started")
    return _ROLES.get(role, role)


def _resources(element: Element, contents: Mapping[str, str]) -> list[str]:
    names = [*map(element.get, (*RESOURCE_ATTRIBUTES, "rsc-pattern"))]
    names += (each.get("id") for each in element.iter("resource_ref"))
    return list(dict.fromkeys(contents.get(name, name) for name in names if name))


def _are_alike(new: Element, kept: Element, contents: Mapping[str, str]) -> bool:
    """Return True if two constraints of one kind, which share a resource, may contradict each other."""
    if new.tag == "rsc_ticket":
        return True
    if new.tag != "rsc_location":
        return len(set(_resources(new, contents)).intersection(_resources(kept, contents))) > 1
    if "node" in new.attrib and "node" in kept.attrib:
        is_positive = {scores.parse_or(each.get("score")) > 0 for each in (new, kept)}
        return len(is_positive) == 1 or is_same_node(new.get("node"), kept.get("node"))
    return not set(_tested(new)).isdisjoint(_tested(kept))


def _tested(location: Element) -> Iterator[str]:
    """Yield the node attributes that a location's rules test, and a word for a test of the time."""
    return (each.get("attribute", "#date") for each in location.iter("expression", "date_expression"))


def _twin_warning(draft: Draft, kept: Element) -> Mistake:
    return Mistake(
        draft.place,
        f"this constraint is added, and the similar constraint {kept.get('id')} stays. ",
        f"If only the new one is meant to apply, run: ha constraint delete {kept.get('id')}",
    )
