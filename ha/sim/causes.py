# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether each start, stop or change of role in a round of faults and commands had a cause.

A round begins and ends with a healthy, idle cluster whose resources are sticky. Only three things justify touching a
resource in between:

* a restart, of the resource or of one that it is ordered after;
* a relocation, of any resource that constraints connect with it. A failure counts as one;
* the loss, shutdown or standby of a node on which one of those resources was, or of the guest node that one contains.

Cleanups, refreshes, maintenance, slow agents and failed workers justify nothing. The swarm and `make chaos` both use
these rules.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import pairwise

from lxml import etree

from ha.lib.reachability import reachable

Graph = dict[str, set[str]]


class Causes:
    """The causes and the agents' actions of one round. `cib` is the CIB at its beginning."""

    def __init__(self, cib: etree._Element, places: Mapping[str, Iterable[str]]) -> None:
        self._followers, self._neighbours = _graphs(cib)
        self._guests = {
            str(each.xpath("string(ancestor::primitive/@id)")): each.get("value", "")
            for each in cib.iterfind("configuration/resources//nvpair[@name='remote-node']")
        }
        self._remote_nodes = {
            each.get("uname", "") for each in cib.iterfind("configuration/nodes/node[@type='remote']")
        }
        self._visits = {(node, resource_id) for resource_id, nodes in places.items() for node in nodes}
        self._actions: list[tuple[str, str]] = []
        self._restarted: set[str] = set()
        self._relocated: set[str] = set()
        self._nodes: set[str] = set()

    def add_restart(self, resource_id: str) -> None:
        self._restarted.add(resource_id)

    def add_relocation(self, resource_id: str) -> None:
        self._relocated.add(resource_id)

    def add_nodes(self, nodes: Iterable[str]) -> None:
        """Record that these nodes were lost or vacated. Each may have held the connection to any remote node."""
        for node in nodes:
            self._nodes |= {node, *self._remote_nodes}

    def on_action(self, node: str, resource_id: str, description: str) -> None:
        """Record that an agent has changed the state of a resource on a node."""
        self._visits.add((node, resource_id))
        self._actions.append((resource_id, description))

    def unexplained(self) -> list[str]:
        """Return the descriptions of the actions that have no cause."""
        explained = self._explained(self._nodes)
        if guests := {guest for container, guest in self._guests.items() if container in explained}:
            explained = self._explained(self._nodes | guests)
        return [description for resource_id, description in self._actions if resource_id not in explained]

    def _explained(self, nodes: set[str]) -> set[str]:
        displaced = {resource_id for node, resource_id in self._visits if node in nodes}
        displaced |= {container for container, guest in self._guests.items() if guest in self._nodes}
        return {*reachable(self._restarted, self._followers), *reachable(self._relocated | displaced, self._neighbours)}


def _graphs(cib: etree._Element) -> tuple[Graph, Graph]:
    """Return for each primitive those that are ordered after it, and those that any constraint or group joins to it."""

    def members(resource_id: str | None) -> list[str]:
        (resource,) = cib.iterfind(f"configuration/resources//*[@id='{resource_id}']")
        return [each.get("id", "") for each in resource.iter("primitive")]

    def pairs(tag: str, one: str, other: str) -> list[tuple[str, str]]:
        constraints = cib.iterfind(f"configuration/constraints/{tag}")
        return [(a, b) for each in constraints for a in members(each.get(one)) for b in members(each.get(other))]

    groups = cib.iterfind("configuration/resources//group")
    ordered = [two for each in groups for two in pairwise(members(each.get("id")))]
    ordered += pairs("rsc_order", "first", "then")
    followers: Graph = {}
    neighbours: Graph = {}
    for first, then in ordered:
        followers.setdefault(first, set()).add(then)
    for one, other in ordered + pairs("rsc_colocation", "rsc", "with-rsc"):
        neighbours.setdefault(one, set()).add(other)
        neighbours.setdefault(other, set()).add(one)
    return followers, neighbours
