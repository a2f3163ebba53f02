# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the scheduler with its reasons recorded, and finds where a resource will run according to the result."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cached_property

from lxml.etree import _Element as Element

from ha.pe.core.engine import decide_without_graph
from ha.pe.core.reading import read
from ha.pe.model.action import OPTIONAL, RUNNABLE, newest_action
from ha.pe.model.cluster import Cluster, FailedOperation, Node, Ordering, Resource
from ha.pe.model.reasons import Reasons, counting
from ha.pe.model.resource import with_descendants
from ha.pe.model.roles import Role
from ha.pe.view import primitives

GROUP_MEMBERS = "#group-members"
"""The id of the implicit colocation between the members of a group."""


class Judgement:
    """A scheduled cluster and its reasons. The indexes let a caller explain every resource in linear time."""

    def __init__(self, cluster: Cluster, reasons: Reasons) -> None:
        self.cluster = cluster
        self.reasons = reasons

    @cached_property
    def scored_elements(self) -> dict[str | None, tuple[Element, Element]]:
        """By id: each location, colocation, rule and resource set, and the constraint that it is or belongs to."""
        found: dict[str | None, tuple[Element, Element]] = {}
        for constraint in self.cluster.document.root.iterfind("configuration/constraints/*"):
            for element in constraint.iter("rsc_location", "rsc_colocation", "rule", "resource_set"):
                found.setdefault(element.get("id"), (element, constraint))
        return found

    @cached_property
    def orderings_before(self) -> dict[Resource | None, list[Ordering]]:
        """The orderings, by the resource that waits."""
        found: dict[Resource | None, list[Ordering]] = {}
        for ordering in self.cluster.orderings:
            found.setdefault(ordering.then_resource, []).append(ordering)
        return found

    @cached_property
    def failures(self) -> dict[tuple[str, Node], list[FailedOperation]]:
        """The failed operations, by the primitive's id in the configuration and the node."""
        found: dict[tuple[str, Node], list[FailedOperation]] = {}
        for failure in self.cluster.failed:
            if (failed := self.cluster.find(failure.resource_id)) is not None:
                found.setdefault((failed.xml_id, failure.node), []).append(failure)
        return found


def judge(cib: bytes | Element, now_s: int) -> Judgement:
    """Schedule a CIB, and return the scheduled cluster with the recorded reasons. May raise CibError."""
    reasons = Reasons()
    return Judgement(decide_without_graph(read(cib, now_s, reasons)), reasons)


def reaches(resource: Resource, node: Node) -> bool:
    """Return True if the resource will be running on the node after the transition.

    For a group, all members must be. For a clone or bundle, one instance is enough.
    """
    if resource.is_primitive:
        return _primitive_reaches(resource, node)
    inside = [reaches(part, node) for part in resource.instances()]
    return bool(inside) and (all(inside) if resource.is_group else any(inside))


def _primitive_reaches(resource: Resource, node: Node) -> bool:
    place = resource.assigned
    if place is None or place.node is not node or resource.next_role is Role.STOPPED:
        return False
    start = newest_action(resource, "start", place)
    if node in resource.active:
        stop = newest_action(resource, "stop", place)
        is_stopping = stop is not None and stop.has(RUNNABLE) and not stop.has(OPTIONAL)
        if not is_stopping:
            return True
    return start is not None and start.has(RUNNABLE)


def planned_nodes(cluster: Cluster, resource: Resource) -> list[str]:
    """Return the names of the nodes on which the resource will be running after the transition."""
    return [node.name for node in cluster.nodes if reaches(resource, node)]


def present(resource: Resource) -> list[str]:
    """Return the names of the nodes on which any part of the resource runs now, each once.

    A bundle runs where its containers do.
    """
    found: list[str] = []
    for one in (each for each in primitives([resource]) if each.replica_container or not resource.is_bundle):
        found.extend(node.name for node in one.active if node.name not in found)
    return found


def subject(judged: Judgement, resource: Resource, node: Node) -> Resource:
    """Return the primitive within `resource` whose score decides whether the resource can run on the node.

    In a group, that is the first member that is banned from the node, or else the first member. In a clone or bundle,
    it is the instance that will run there, or else an unassigned one.
    """
    while not resource.is_primitive:
        inside = resource.instances()
        if not inside:
            return resource
        if resource.is_group:
            resource = next((member for member in inside if _refuses(judged, member, node)), inside[0])
        else:
            resource = next(
                (part for part in inside if reaches(part, node)),
                next((part for part in inside if not part.places(assigned=True)), inside[0]),
            )
    return resource


def _refuses(judged: Judgement, member: Resource, node: Node) -> bool:
    entry = member.allowed.get(node.id)
    if entry is None or entry.score >= 0:
        return entry is None
    # A ban that only comes from following the first member does not explain why that member is elsewhere.
    terms = counting(judged.reasons.terms(member, node))
    return any(term.amount < 0 and term.cause != GROUP_MEMBERS for term in terms)


def lineage(resource: Resource) -> Iterator[Resource]:
    """Yield the resource's ancestors, the resource itself, and all its descendants."""
    outer = resource.parent
    while outer is not None:
        yield outer
        outer = outer.parent
    yield from with_descendants(resource)
