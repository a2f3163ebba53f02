# SPDX-License-Identifier: GPL-2.0-or-later
"""Rewrites of single elements into syntax that Pacemaker accepts. Each keeps the meaning that the element has for us.

A rewrite may remove an element that an id-ref names. `fitting` restores it at the place of the reference.
"""

from __future__ import annotations

import copy

from lxml import etree

from ha.cib.language.element import Element
from ha.cib.language.references import References
from ha.cib.language.values import is_true
from ha.cib.model.document import Document, attributes_of
from ha.cib.model.edit import Transaction
from ha.cib.model.pacemaker_syntax.misfit import Rewrite
from ha.cib.model.upgrade import FreeIds, upgrade_acls

_PARTS_OF_DATES = {
    "in_range": ("start", "end", "duration"), "gt": ("start",), "lt": ("end",), "date_spec": ("date_spec",),
}  # fmt: skip

# Any element ---------------------------------------------------------------------------------------------------------


def remove(element: Element, ids: FreeIds) -> None:
    if (parent := element.getparent()) is not None:
        parent.remove(element)


def without(*names: str) -> Rewrite:
    """Return a rewrite that removes these attributes."""
    return lambda element, _: _remove_attributes(element, *names)


def with_value(name: str, value: str) -> Rewrite:
    return lambda element, _: element.set(name, value)


def plain_boolean(name: str) -> Rewrite:
    return lambda element, _: element.set(name, "true" if is_true(element.get(name)) else "false")


def keeping(count: int, tag: str) -> Rewrite:
    """Return a rewrite that removes all but the first `count` children with this tag."""

    def rewrite(element: Element, ids: FreeIds) -> None:
        for child in element.findall(tag)[count:]:
            element.remove(child)

    return rewrite


def merging(tag: str) -> Rewrite:
    """Return a rewrite that merges the children with this tag into the first of them."""

    def rewrite(element: Element, ids: FreeIds) -> None:
        first, *others = element.findall(tag)
        for other in others:
            first.extend(list(other))
            element.remove(other)

    return rewrite


def add_id(element: Element, ids: FreeIds) -> None:
    element.set("id", ids.claim(str(element.tag), element.get("name", "")))


def _remove_attributes(element: Element, *names: str) -> None:
    for name in names:
        element.attrib.pop(name, "")


def _take(element: Element, *names: str) -> dict[str, str]:
    """Remove these attributes, and return those that were set."""
    taken = {name: value for name, value in attributes_of(element).items() if name in names}
    _remove_attributes(element, *names)
    return taken


def _resolved(element: Element) -> Element:
    found = References(element.getroottree().getroot()).resolve(element)
    return element if found is None else found


def duplicate(element: Element, ids: FreeIds) -> Element:
    """Return a deep copy with new ids."""
    twin = copy.deepcopy(element)
    for each in twin.iter("*"):
        if each.tag != "resource_ref" and (identity := each.get("id")):
            each.set("id", ids.claim(identity))
    return twin


# Attribute sets and resources ----------------------------------------------------------------------------------------


def add_meta(element: Element, name: str, value: str, ids: FreeIds) -> None:
    """Give the element a meta attribute that takes precedence over those that it has."""
    identity = ids.claim(element.get("id", ""), name)
    holder = etree.SubElement(element, "meta_attributes", id=identity)
    if element.find("meta_attributes[@score]") is not None:
        holder.set("score", "INFINITY")
    etree.SubElement(holder, "nvpair", id=ids.claim(identity, "value"), name=name, value=value)


def copy_referenced_value(pair: Element, ids: FreeIds) -> None:
    value = _resolved(pair).get("value")
    pair.set("id", ids.claim(*_take(pair, "id-ref").values(), pair.get("name", "")))
    if value is not None:
        pair.set("value", value)


def master_to_clone(master: Element, ids: FreeIds) -> None:
    master.tag = "clone"
    add_meta(master, "promotable", "true", ids)


def masters_to_promoted_max(container: Element, ids: FreeIds) -> None:
    container.set("promoted-max", container.get("promoted-max", _take(container, "masters")["masters"]))


def start_delay_to_meta(op: Element, ids: FreeIds) -> None:
    add_meta(op, "start-delay", _take(op, "start-delay")["start-delay"], ids)


def port_or_range(mapping: Element, ids: FreeIds) -> None:
    _remove_attributes(mapping, "internal-port" if mapping.get("port") is None else "range")


def port_to_range(mapping: Element, ids: FreeIds) -> None:
    mapping.set("range", _take(mapping, "port")["port"])


# Constraints and rules -----------------------------------------------------------------------------------------------


def role_to_sets(location: Element, ids: FreeIds) -> None:
    role = _take(location, "role")["role"]
    for resource_set in location.findall("resource_set"):
        if resource_set.get("id-ref") is not None:
            location.replace(resource_set, duplicate(_resolved(resource_set), ids))
    for resource_set in location.findall("resource_set"):
        resource_set.set("role", resource_set.get("role", role))


def score_or_kind(element: Element, ids: FreeIds) -> None:
    is_order = element.tag == "rsc_order" or next(element.iterancestors("rsc_order"), None) is not None
    _remove_attributes(element, "score" if is_order else "kind")


def lifetime_first(constraint: Element, ids: FreeIds) -> None:
    constraint.insert(0, constraint.findall("lifetime")[0])


def one_location_per_rule(location: Element, ids: FreeIds) -> None:
    _split(location, "rule", ids)


def _split(location: Element, tag: str, ids: FreeIds) -> list[Element]:
    """Move each further `tag` child to a copy of the constraint, and return the constraint and its copies."""
    further = location.findall(tag)[1:]
    keeping(1, tag)(location, ids)
    made = [location]
    for child in further:
        twin = duplicate(location, ids)
        twin.replace(twin.findall(tag)[0], child)
        made[-1].addnext(twin)
        made.append(twin)
    return made


def lifetime_to_rule(location: Element, ids: FreeIds) -> None:
    """Make the lifetime of a location with a node, or with one rule, a condition of its rule."""
    for each in _split(location, "resource_set", ids):
        rule = etree.SubElement(each, "rule", id=ids.claim(each.get("id", ""), "rule"))
        if node := _take(each, "node").get("node"):
            effect = _take(each, "score", "role")
            for resource_set in each.findall("resource_set"):
                effect |= attributes_of(_resolved(resource_set))
            identity = ids.claim(rule.get("id", ""), "node")
            etree.SubElement(rule, "expression", id=identity, attribute="#uname", operation="eq", value=node)
        else:
            effect = attributes_of(_resolved(each.findall("rule")[0]))
            rule.extend(each.findall("rule")[:-1])
        rule.attrib.update({name: effect[name] for name in ("score", "score-attribute", "role") if name in effect})
        for lifetime in each.findall("lifetime"):
            lifetime.tag = "rule"
            lifetime.attrib.update({"id": ids.claim(each.get("id", ""), "lifetime"), "boolean-op": "or"})
            rule.append(lifetime)


def trim_date(expression: Element, ids: FreeIds) -> None:
    """Remove the parts that the operation does not read. An incomplete expression becomes one that never passes."""
    parts = _PARTS_OF_DATES.get(expression.get("operation", ""), ())
    _remove_attributes(expression, *({"start", "end"} - set(parts)))
    for tag in ("duration", "date_spec"):
        keeping(int(tag in parts and expression.get("end") is None), tag)(expression, ids)
    if expression.xpath("*[not(@id)] or not(@start or @end or date_spec)"):
        expression[:] = []
        _remove_attributes(expression, "start")
        expression.attrib.update({"operation": "lt", "end": "1970-01-02"})


# Access control ------------------------------------------------------------------------------------------------------


def current_acls(element: Element, ids: FreeIds) -> None:
    upgrade_acls(Transaction(Document(element.getroottree().getroot())))


def selectors_to_xpath(permission: Element, ids: FreeIds) -> None:
    """Replace the reference, object type and attribute of a permission by an XPath that selects the same elements."""
    given = _take(permission, "reference", "object-type", "attribute")
    if permission.get("xpath"):
        return
    conditions = {"reference": "[@id='{}']", "attribute": "[@{}]"}
    predicates = "".join(form.format(given[name]) for name, form in conditions.items() if name in given)
    permission.set("xpath", f"//{given.get('object-type', '*')}{predicates}")
    if not given:
        remove(permission, ids)
