# SPDX-License-Identifier: GPL-2.0-or-later
"""List and change constraints. Functions that return a Proposal change nothing: see `ha.client.proposals`.

All functions raise ClientError.
"""

from __future__ import annotations

import copy
import re
from collections.abc import Mapping, Sequence

from lxml.etree import _Element as Element
from msgspec import Struct

from ha.client import changes
from ha.client.editing import references
from ha.client.editing.definitions import require_unused, with_added
from ha.client.editing.given_values import as_text, given
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.proposals import Proposal, Proposer, proposes
from ha.client.source.names import unknown_name
from ha.config.validation.names import RESOURCE_ATTRIBUTES
from ha.root import Root

_TOLD_IN_THE_TEXT = ("id", "rsc", "rsc-pattern", "with-rsc", "first", "then", "node", "ticket")


class Constraint(Struct, frozen=True):
    """One constraint. `ha config export` shows the rules and sets that `text` only summarizes."""

    id: str
    kind: str
    """location, colocation, order or ticket."""
    resources: tuple[str, ...]
    text: str
    attributes: dict[str, str]
    """The XML attributes of the constraint's element."""


def configured(root: Root, resource: str | None = None) -> list[Constraint]:
    """Return all constraints, or those that name a resource or the group or clone around it."""
    proposer = Proposer(root)
    found = [described(each) for each in proposer.before.iterfind("configuration/constraints/*")]
    if resource is None:
        return found
    names, outer = set(), proposer.editor.resource(resource)
    for each in (outer, outer.parent, outer.outermost):
        names |= {each.xml_id} if each is not None else set()
    return [each for each in found if not names.isdisjoint(each.resources)]


@proposes
def location(
    root: Root,
    resource: str,
    node: str,
    *,
    score: str | int = "INFINITY",
    role: str | None = None,
    id: str | None = None,
) -> Proposal:
    """Make a resource prefer a node, or with a negative score avoid it."""
    proposer = Proposer(root)
    known = proposer.editor.cluster.node(node)
    name = known.name if known is not None else proposer.editor.node(node) if changes.is_live() else node
    return _add(
        proposer,
        "location",
        [resource],
        given(id=id, resource=resource, node=name, score=spelled_score(score), role=role),
    )


@proposes
def colocation(
    root: Root, resource: str, other: str, *, score: str | int = "INFINITY", role: str | None = None,
    with_role: str | None = None, id: str | None = None,
) -> Proposal:  # fmt: skip
    """Place a resource where `other` runs, or with a negative score elsewhere."""
    keys = given(id=id, resource=resource, with_=other, score=spelled_score(score), role=role, with_role=with_role)
    return _add(Proposer(root), "colocation", [resource, other], keys)


@proposes
def order(
    root: Root, first: str, then: str, *, first_action: str | None = None, then_action: str | None = None,
    kind: str | None = None, id: str | None = None,
) -> Proposal:  # fmt: skip
    """Start `first` before `then`, and stop them in reverse."""
    keys = given(id=id, first=first, then=then, first_action=first_action, then_action=then_action, kind=kind)
    return _add(Proposer(root), "order", [first, then], keys)


def spelled_score(score: str | int) -> str:
    """Return a score as the CIB spells it. crmsh's `inf` and `-inf` are accepted in any letter case."""
    text = as_text(score)
    if not text.strip():
        raise ClientError(Exit.USAGE, "the score is empty: expected a number, INFINITY or -INFINITY")
    return re.sub(r"^([+-]?)inf(inity)?$", r"\1INFINITY", text, flags=re.IGNORECASE)


def _add(proposer: Proposer, kind: str, resources: Sequence[str], keys: dict[str, object]) -> Proposal:
    """Propose a new constraint. One that differs only in its id or score from an existing one is refused (108)."""
    cib = proposer.before
    others = {each.get("id") for path in ("tags/tag", "resources/template") for each in cib.iterfind(f"*/{path}")}
    for name in resources:
        if name not in others:
            proposer.editor.whole_resource(name)
    _require_distinct(resources)
    if "id" in keys:
        require_unused(cib, str(keys["id"]))
    configuration = with_added(cib, {"constraints": [{kind: keys}]}, proposer.catalog)
    *existing, new = configuration.iterfind("constraints/*")
    for each in existing:
        if _subject(each) == _subject(new) and not str(each.get("id")).startswith("cli-"):
            text = f"there is such a constraint already: {described(each).text}"
            raise ClientError(
                Exit.EXISTS, f"{text}. ", f"To replace it, first run: ha constraint delete {each.get('id')}"
            )
    return proposer.propose(configuration=configuration, check=True)


def _require_distinct(resources: Sequence[str]) -> None:
    if len(set(resources)) < len(resources):
        raise ClientError(Exit.USAGE, f"a constraint between {resources[0]} and itself has no meaning")


def _subject(constraint: Element) -> tuple[object, ...]:
    return constraint.tag, len(constraint), {k: v for k, v in constraint.items() if k not in ("id", "score")}


def definition(cib: Element, name: str) -> Element:
    """Return the element of a constraint."""
    known = {each.get("id", ""): each for each in cib.iterfind("configuration/constraints/*")}
    if name not in known:
        raise unknown_name("constraint", name, known)
    return known[name]


@proposes
def set_attributes(root: Root, name: str, attributes: Mapping[str, str | None]) -> Proposal:
    """Set XML attributes of a constraint. The value None removes one. Its rules and sets stay."""
    proposer = Proposer(root)
    cib = copy.deepcopy(proposer.before)
    element = definition(cib, name)
    for key, value in attributes.items():
        if value is None:
            element.attrib.pop(key, "")
        else:
            element.set(key, value)
    _require_distinct([value for key in RESOURCE_ATTRIBUTES if (value := element.get(key))])
    return proposer.propose(configuration=cib.find("configuration"), check=True)


@proposes
def delete(root: Root, ids: Sequence[str]) -> Proposal:
    """Delete constraints by their ids."""
    proposer = Proposer(root)
    for name in ids:
        definition(proposer.before, name)
    configuration = proposer.configuration()
    references.delete_with_references(configuration, "constraints", ids)
    return proposer.propose(configuration=configuration)


def described(element: Element) -> Constraint:
    """Return the record for a constraint's element."""
    attributes = {str(key): str(value) for key, value in element.items()}
    kind = str(element.tag).removeprefix("rsc_")
    named = [attributes[key] for key in RESOURCE_ATTRIBUTES if key in attributes]
    sets = [[str(each.get("id")) for each in one.iterfind("resource_ref")] for one in element.iterfind("resource_set")]
    parts = [f"({' '.join(each)})" for each in sets] or named or [f"/{attributes.get('rsc-pattern', '')}/"]
    is_negative = attributes.get("score", "").startswith("-")
    if kind == "order":
        text = " then ".join(parts)
    elif kind == "colocation":
        text = (" apart from " if is_negative else " with ").join(parts)
    elif kind == "ticket":
        text = f"{' '.join(parts)} needs ticket {attributes.get('ticket')}"
    elif "node" in attributes:
        text = f"{' '.join(parts)} {'avoids' if is_negative else 'prefers'} {attributes['node']}"
    else:
        text = f"{' '.join(parts)} by rule: {'; '.join(map(rule_text, element.iterfind('rule')))}"
    details = ", ".join(f"{key} {value}" for key, value in attributes.items() if key not in _TOLD_IN_THE_TEXT)
    resources = (*named, *(name for each in sets for name in each))
    return Constraint(attributes.get("id", ""), kind, resources, f"{text} ({details})" if details else text, attributes)


def rule_text(rule: Element, *, with_score: bool = True) -> str:
    """Return a <rule> in words."""
    terms = []
    for term in rule.iterchildren("*"):
        keys = ("attribute", "operation", "value", "start", "end")
        words = " ".join(value for key in keys if (value := term.get(key)))
        if term.tag == "rule":
            terms.append(f"({rule_text(term, with_score=with_score)})")
        elif term.tag in ("rsc_expression", "op_expression"):
            terms.append(" and ".join(f"{key!s} is {value!s}" for key, value in term.items() if key != "id"))
        else:
            terms.append(words if term.tag == "expression" else f"date {words}")
    score = rule.get("score") or rule.get("score-attribute")
    text = f" {rule.get('boolean-op', 'and')} ".join(terms) or str(rule.get("id-ref"))
    return f"score {score} if {text}" if score and with_score else text
