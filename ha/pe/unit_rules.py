# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides on which nodes only the cluster may start each systemd unit. `ha.lib.unit_guards` has the mechanism.

A unit is guarded on every cluster node on which its resource may ever run. A node from which it is banned for good is
the operator's, and so is a clone with an instance for each of its nodes: it cannot run twice, and may be sshd.

Only the configuration is read, so that no failure or attribute takes a guard away.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping

from lxml import etree

from ha.cib.language import scores
from ha.cib.language.element import Element
from ha.cib.language.parse import parse_own
from ha.cib.language.values import is_true
from ha.pe.core.configuration.resources import is_disabled
from ha.pe.core.constraints.section import read_constraints
from ha.pe.core.kinds.clone import Clone
from ha.pe.core.kinds.group import Group
from ha.pe.core.reading import read
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.model.roles import Role
from ha.pe.msg import UnitRule
from ha.pe.possible_nodes import GUARDED_CLASSES, possible_nodes
from ha.pe.view import primitives

_CLASSES = (*GUARDED_CLASSES, "lsb")
"""An init script gets no guard. It is listed because its unit must not count as a part of another resource."""
_HAS_UNIT = re.compile(rb' class="(?:systemd|service)"')
_FIXED_ATTRIBUTES = ("#uname", "#id", "#kind")
_MOVE_PREFIX = "cli-"
"""The ids of the constraints that a move or a ban writes, and that `clear` removes."""


class UnitRules:
    """Keeps the rules for as long as the configuration is the same, because every scheduler run reports them."""

    def __init__(self) -> None:
        self._configuration = b""
        self._valid_until_s: int | None = None
        self._rules: tuple[UnitRule, ...] = ()

    def of(self, cib: bytes, now_s: int) -> tuple[UnitRule, ...]:
        """Return the rules in the order of the configuration, for a CIB that the scheduler has accepted."""
        configuration = cib[cib.find(b"<configuration") : cib.rfind(b"</configuration>")]
        if not _HAS_UNIT.search(configuration):
            return ()
        if configuration != self._configuration or (self._valid_until_s and now_s >= self._valid_until_s):
            root = parse_own(b"<cib>%b</configuration><status/></cib>" % configuration)
            _drop_passing_bans(root)
            cluster = read(root, now_s)
            self._rules = tuple(_rules(cluster))
            self._configuration, self._valid_until_s = configuration, cluster.recheck_by
        return self._rules


def _rules(cluster: Cluster) -> Iterator[UnitRule]:
    possible = possible_nodes(cluster)
    everywhere = _clones_for_all_nodes(cluster, possible)
    seen: set[str] = set()
    for resource in primitives(cluster.resources):
        if resource.xml.get("class") in _CLASSES and not resource.is_bundled and resource.xml_id not in seen:
            seen.add(resource.xml_id)
            is_guarded = resource.xml.get("class") in GUARDED_CLASSES and resource.outermost not in everywhere
            yield _rule(resource, possible[resource.xml_id] if is_guarded else frozenset())


def _clones_for_all_nodes(cluster: Cluster, possible: Mapping[str, frozenset[str]]) -> set[Resource]:
    """Return the clones that have an instance for each of their nodes, and need not follow one that has fewer."""
    clones = {
        each
        for each in cluster.resources
        if isinstance(each, Clone) and all(each.clone_max >= len(possible[x.xml_id]) for x in primitives([each]))
    }
    if clones:
        read_constraints(cluster)
    bonds = [
        each
        for each in cluster.colocations
        if each.score >= scores.INFINITY and each.dependent_role is Role.UNKNOWN and each.node_attribute == "#uname"
    ]
    while confined := clones & {
        each.dependent.outermost
        for each in bonds
        if each.primary.outermost not in clones or each.primary_role is Role.PROMOTED
    }:
        clones -= confined
    return set(clones)


def _rule(resource: Resource, guarded_on: frozenset[str]) -> UnitRule:
    nodes = [node for node in resource.cluster.nodes if node.name in guarded_on and not node.is_remote_kind]
    # A resource that is stopped on a node in maintenance starts elsewhere, unless it is disabled.
    in_maintenance = [node for node in nodes if is_true(node.attributes.get("maintenance")) and is_disabled(resource)]
    unmanaged, parent = in_maintenance if resource.managed else nodes, resource.parent
    return UnitRule(
        resource_id=resource.xml_id,
        agent_type=resource.xml.get("type") or "",
        guarded_on=tuple(node.name for node in nodes),
        unmanaged_on=tuple(node.name for node in unmanaged),
        group=parent.xml_id if isinstance(parent, Group) and parent.ordered and parent.colocated else "",
    )


def _drop_passing_bans(root: Element) -> None:
    """Change the location constraints so that they keep a resource only off the nodes that it never runs on."""
    for location in root.findall("configuration/constraints/rsc_location"):
        if _is_for_good(location):
            continue
        rules = location.findall("rule")
        if all(scores.parse_or(each.get("score")) < 0 for each in rules or [location]):
            location.getparent().remove(location)  # type: ignore[union-attr]
        elif rules:  # with symmetric-cluster=false, it may admit any node later
            for each in (*rules, *location.findall("lifetime")):
                location.remove(each)
            rule = etree.SubElement(location, "rule", id=f"{location.get('id')}-anywhere", score="0")
            etree.SubElement(rule, "expression", id=f"{rule.get('id')}-node", attribute="#uname", operation="defined")


def _is_for_good(location: Element) -> bool:
    """Return True if only a change of this constraint can change its effect, or if it turns off the probes."""
    if location.get("resource-discovery", "always") != "always":
        return True
    if location.get("id", "").startswith(_MOVE_PREFIX):
        return False
    if location.xpath(".//date_expression | .//rule[@id-ref or @score-attribute]"):
        return False
    return all(each.get("attribute") in _FIXED_ATTRIBUTES for each in location.iter("expression"))
