# SPDX-License-Identifier: GPL-2.0-or-later
"""Constraints of a Heartbeat 2 CIB.

An order reads "`action` `from` `type` `to_action` `to`", such as "start web after promote disk". A colocation puts
`from` with `to`. A resource is named by its id, or by its long name: the ids of its parents and its own, with colons.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypeAlias

from lxml import etree

from ha.cib.language.values import is_true
from ha.cib.model.upgrade import FreeIds
from ha.config.convert.attribute_sets import copy_with_new_ids
from ha.config.convert.cib_text import remove, rename_attributes, take
from ha.config.convert.dtd_resources import CLONES, RESOURCES
from ha.config.convert.dtd_rules import ROLES
from ha.config.convert.model import Remarks

Resources: TypeAlias = Mapping[str, etree._Element]
"""Resources by the names that the old CIB's constraints may use."""

_REFERENCES = ("rsc", "from", "to")
_ACTIONS = {
    "start": "start", "started": "start", "stop": "stop", "stopped": "stop",
    "promote": "promote", "promoted": "promote", "demote": "demote", "demoted": "demote",
}  # fmt: skip
_COLOCATION_NAMES = {
    "from": "rsc", "to": "with-rsc", "from_role": "rsc-role", "to_role": "with-rsc-role",
    "node_attribute": "node-attribute",
}  # fmt: skip
_REVERSED = {"rsc": "with-rsc", "with-rsc": "rsc", "rsc-role": "with-rsc-role", "with-rsc-role": "rsc-role"}


def resolve_references(root: etree._Element) -> Resources:
    """Index the resources before their ids are repaired. Of two with the same name, constraints meant the first."""
    found: dict[str, etree._Element] = {}
    for resource in root.iter(*RESOURCES):
        path = [each.get("id", "") for each in (resource, *resource.iterancestors(*RESOURCES))]
        found.setdefault(path[0], resource)
        found.setdefault(":".join(reversed(path)), resource)
    return found


def rewrite(root: etree._Element, resources: Resources, ids: FreeIds, remarks: Remarks) -> None:
    present = set(root.iter(*RESOURCES))
    resources = {name: resource for name, resource in resources.items() if resource in present}
    by_id = {resource.get("id", ""): resource for resource in present}
    for constraint in root.findall("configuration/constraints/*"):
        is_kept = _follow_references(constraint, resources, remarks)
        if is_kept and constraint.tag == "rsc_location":
            is_kept = _location(constraint, remarks)
        elif is_kept and constraint.tag == "rsc_order" and "from" in constraint.attrib:
            is_kept = _order(constraint, by_id, remarks)
        elif is_kept and constraint.tag == "rsc_colocation":
            _colocation(constraint, ids, remarks)
        if not is_kept:
            remove(constraint)


def _follow_references(constraint: etree._Element, resources: Resources, remarks: Remarks) -> bool:
    """Point the constraint at the resources' present ids. Return False if a resource does not exist."""
    for attribute in _REFERENCES:
        name = constraint.get(attribute)
        if name is None:
            continue
        if name in resources:
            constraint.set(attribute, resources[name].get("id", ""))
            if _is_cloned(resources[name]):
                remarks.changed(
                    constraint,
                    f"{name} is inside a clone: Heartbeat 2 ignored this constraint, but it may take effect now",
                    "name the clone, or delete the constraint",
                )
            continue
        base, _, number = name.rpartition(":")
        if number.isdecimal() and base in resources and _is_cloned(resources[base]):
            remarks.lost(constraint, f"removed: {name} is a single instance of a clone",
                         "constrain the whole clone")  # fmt: skip
        else:
            remarks.changed(constraint, f"removed: resource {name!r} does not exist, so the constraint had no effect")
        return False
    return True


def _is_cloned(resource: etree._Element) -> bool:
    return next(resource.iterancestors(*CLONES), None) is not None


def _location(location: etree._Element, remarks: Remarks) -> bool:
    """Keep either the node and score, or the rules. Return False if the constraint has neither."""
    description = take(location, "description")
    if description:
        remarks.changed(location, f"removed the description {description!r}: constraints no longer have one")
    if "node" in location.attrib and "score" in location.attrib:
        for rule in location.findall("rule"):
            remarks.changed(rule, "removed: a rule had no effect in a constraint with a node and a score")
            location.remove(rule)
        return True
    for name in ("node", "score"):
        if take(location, name) is not None:
            remarks.changed(location, f"removed {name}: node and score have an effect only together")
    if location.find("rule") is None:
        remarks.changed(location, "removed: the constraint has neither a rule nor a node with a score")
        return False
    location.extend(location.findall("lifetime"))
    return True


def _order(order: etree._Element, resources: Resources, remarks: Remarks) -> bool:
    """Write out both sides and both actions. Return False if an action cannot be ordered today."""
    action, to_action = take(order, "action") or "start", take(order, "to_action")
    if to_action is None and action != "start":
        remarks.changed(
            order, f"added to_action={action}, which Heartbeat 2 assumed, although its DTD gives start as the default"
        )
    sides = [(take(order, "from") or "", action), (take(order, "to") or "", to_action or action)]
    if take(order, "type") != "before":
        sides.reverse()
    for side, (resource, word) in zip(("first", "then"), sides, strict=True):
        if word.lower() not in _ACTIONS:
            remarks.lost(order, f"removed: the action {word!r} cannot be ordered",
                         "order start, stop, promote or demote")  # fmt: skip
            return False
        order.set(side, resource)
        order.set(f"{side}-action", _ACTIONS[word.lower()])
    score = order.get("score", "INFINITY")
    if score.startswith("-"):
        order.set("score", "0")
        remarks.lost(order, f"score={score} forced the first action when the second was due: the order is optional now",
                     "add a mandatory order in the other direction")  # fmt: skip
    elif score == "0" and _restarts_with_others(resources.get(sides[1][0])):
        remarks.lost(order, f"restart_type=restart: {sides[1][0]} no longer restarts with {sides[0][0]}",
                     "give the order score=INFINITY")  # fmt: skip
    return True


def _restarts_with_others(resource: etree._Element | None) -> bool:
    path = "meta_attributes/nvpair[@name='restart-type'][@value='restart']"
    return resource is not None and any(
        each.find(path) is not None for each in (resource, *resource.iterancestors(*RESOURCES))
    )


def _colocation(colocation: etree._Element, ids: FreeIds, remarks: Remarks) -> None:
    """Rename the attributes, and add the reverse of a symmetrical one."""
    rename_attributes(colocation, _COLOCATION_NAMES)
    for name in ("rsc-role", "with-rsc-role"):
        role = colocation.get(name)
        if role is None:
            continue
        if role.capitalize() in ROLES:
            colocation.set(name, role.capitalize())
        else:
            take(colocation, name)
            remarks.changed(colocation, f"removed the invalid role {role!r}, which had no effect")
    if is_true(take(colocation, "symmetrical")):
        reverse = copy_with_new_ids(colocation, ids)
        rename_attributes(reverse, _REVERSED)
        colocation.addnext(reverse)
        remarks.changed(
            colocation, f"the constraint was symmetrical: added {reverse.get('id')} for the other direction"
        )
