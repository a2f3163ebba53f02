# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether a node's finding about a resource matters, given the nodes on which that resource may run."""

from __future__ import annotations

from collections import defaultdict
from functools import cached_property

from ha.client.problems import Problem
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.possible_nodes import matters_at_boot, possible_nodes
from ha.pe.view import primitives

ABOUT_A_RESOURCE = ("agent", "metadata", "enabled-at-boot", "check", "dlm")
"""The codes whose first subject is a resource or its template."""


class Concerns:
    """The findings of one node, in one view of a cluster. The constraints are read only if a finding needs them."""

    def __init__(self, cluster: Cluster, node: str) -> None:
        self._cluster = cluster
        own = cluster.node(node)
        self._node = node if own is None else own.name

    def applies(self, found: Problem) -> bool:
        """Return False for what this node lacks and never needs, and for a start at boot that does no harm."""
        resources = self._resources_of(found)
        if not resources:
            return True
        if found.code == "enabled-at-boot":
            return any(matters_at_boot(each, self._node, self._possible[each.xml_id]) for each in resources)
        nodes = self._nodes_of(found)
        return self._node in nodes or not nodes

    def has_one_place(self, found: Problem) -> bool:
        """Return True if the finding only prevents a start of a resource that cannot fail over anyway."""
        return found.code != "enabled-at-boot" and bool(self._resources_of(found)) and len(self._nodes_of(found)) < 2

    def _resources_of(self, found: Problem) -> list[Resource]:
        return self._by_subject.get(found.subjects[0], []) if found.code in ABOUT_A_RESOURCE else []

    def _nodes_of(self, found: Problem) -> set[str]:
        return {node for each in self._resources_of(found) for node in self._possible[each.xml_id]}

    @cached_property
    def _possible(self) -> dict[str, frozenset[str]]:
        return possible_nodes(self._cluster)

    @cached_property
    def _by_subject(self) -> dict[str, list[Resource]]:
        """The primitives by their own id, and by that of their template."""
        root = self._cluster.document.root
        derived = root.iterfind("configuration/resources//primitive[@template]")
        templates = {each.get("id"): each.get("template", "") for each in derived}
        found: dict[str, list[Resource]] = defaultdict(list)
        for each in primitives(self._cluster.resources):
            found[each.xml_id].append(each)
            if each.xml_id in templates:
                found[templates[each.xml_id]].append(each)
        return found
