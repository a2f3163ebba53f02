# SPDX-License-Identifier: GPL-2.0-or-later
"""Estimates whether one of two nodes could take over from the other. If not, it must not win their fence race.

The scheduler cannot be asked, because the fencing must not wait for it. So this reads the usual reasons from the CIB.
A wrong estimate changes only which node survives, or delays a fencing (`ha.stonith.model.fence_race`).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping

from lxml import etree

from ha.cib.language.attribute_sets import read_sets
from ha.cib.language.node_names import is_same_node
from ha.cib.language.references import References
from ha.cib.language.required_links import CARRIERS, read_links, target_of
from ha.cib.language.rule_input import RuleInput
from ha.cib.language.rules import evaluate, is_within_lifetime
from ha.cib.language.scores import INFINITY, parse_or
from ha.cib.language.values import is_true
from ha.cib.model.resource_tree import meta_values, outermost, outermost_ids, templates
from ha.crm.model.configuration import Configuration
from ha.crm.model.history import is_promoted
from ha.crm.model.status import MAINTENANCE, SHUTDOWN, NodeRecord

FAIL_COUNT = "fail-count-"


def services_to_take_over(own: NodeRecord, peer: NodeRecord) -> set[str]:
    """Return the primitives that are active only on the peer, or are promoted there."""
    return {
        name.partition(":")[0]
        for name in peer.active_resources()
        if not own.is_active(name) or is_promoted(peer.resources[name].operations.values())
    }


def is_unfit(
    cib: etree._Element, configuration: Configuration, node: str, services: Collection[str], now_s: int
) -> bool:
    """Return True if the node may start nothing, or if each of these services depends on one that it may not run."""
    element = cib.find("configuration")
    assert element is not None
    given = RuleInput(now_s, References(element).resolve, {"#uname": node})
    attributes = given.node_attributes = _node_attributes(cib, node, given)
    if _may_start_nothing(attributes, configuration):
        return True
    banned = {
        *_banned_by_constraints(element, node, given),
        *_banned_by_failures(element, attributes),
        *_banned_by_links(element, configuration, attributes, given),
    }
    return bool(services) and all(banned & configuration.tied.get(name, {name}) for name in services)


def _node_attributes(cib: etree._Element, node: str, given: RuleInput) -> dict[str, str]:
    """Return the node's attributes. A transient one overrides a permanent one."""
    attributes = {"#uname": node, "#kind": "cluster"}
    for holder in (*cib.iterfind("status/node_state"), *cib.iterfind("configuration/nodes/node")):
        if is_same_node(holder.get("uname", ""), node):
            parent = holder if holder.tag == "node" else holder.find("transient_attributes")
            read_sets(parent, "instance_attributes", given, attributes)
    return attributes


def _may_start_nothing(attributes: Mapping[str, str], configuration: Configuration) -> bool:
    is_red = any(name.startswith("#health") and value == "red" for name, value in attributes.items())
    if is_red and configuration.options.node_health_strategy in ("migrate-on-red", "only-green"):
        return True
    is_leaving = attributes.get(SHUTDOWN, "0") not in ("", "0")
    return is_leaving or is_true(attributes.get("standby")) or is_true(attributes.get(MAINTENANCE))


def _banned_by_constraints(configuration: etree._Element, node: str, given: RuleInput) -> Iterator[str]:
    """Yield the primitives that a location constraint keeps off the node, or from being promoted there."""
    tops, homes = {top.get("id", ""): top for top in outermost(configuration)}, outermost_ids(configuration)
    for location in configuration.iterfind("constraints/rsc_location"):
        scores = [rule.get("score") for rule in location.iterfind("rule") if evaluate(rule, given)]
        if is_same_node(location.get("node", ""), node):
            scores.append(location.get("score"))
        if any(parse_or(score) <= -INFINITY for score in scores) and is_within_lifetime(location, given):
            names = [location.get("rsc", ""), *(each.get("id", "") for each in location.iter("resource_ref"))]
            banned = (tops[home] for name in names for home in homes.get(name, ()))
            yield from (primitive.get("id", "") for top in banned for primitive in top.iter("primitive"))


def _banned_by_failures(configuration: etree._Element, attributes: Mapping[str, str]) -> Iterator[str]:
    """Yield the primitives whose fail counts have reached their migration-threshold."""
    counts: Counter[str] = Counter()
    for name, value in attributes.items():
        if name.startswith(FAIL_COUNT):
            instance = name.removeprefix(FAIL_COUNT).partition("#")[0]
            counts[instance.partition(":")[0]] += parse_or(value)
    known, defaults = templates(configuration), configuration.find("rsc_defaults")
    for primitive in configuration.iterfind("resources//primitive"):
        if count := counts[primitive.get("id", "")]:
            values = next(meta_values(primitive, "migration-threshold", known, defaults), [""])
            if 0 < parse_or(values[0] or None, INFINITY) <= count:
                yield primitive.get("id", "")


def _banned_by_links(
    element: etree._Element, configuration: Configuration, attributes: Mapping[str, str], given: RuleInput
) -> Iterator[str]:
    """Yield the primitives whose required link has no carrier on the node."""
    links = read_links(attributes.get(CARRIERS, ""))
    down = {target for target, link in links.items() if link.state.is_down}
    for primitive in element.iterfind("resources//primitive") if down else ():
        parameters: dict[str, str] = {}
        read_sets(primitive, "instance_attributes", given, parameters)
        if target_of(configuration.links.values.get(primitive.get("id", ""), ""), parameters) in down:
            yield primitive.get("id", "")
