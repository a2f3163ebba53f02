# SPDX-License-Identifier: GPL-2.0-or-later
"""Compares an idle cluster with the state that a plan predicted.

A resource that the plan acts on must end where the plan put it. Any other resource must be as it was, unless something
else has happened too: another write, a failure, or a change of a node. Where no prediction is possible, for example
because agents set the scores or a new resource is found running, a difference is only a note.
"""

from __future__ import annotations

import hashlib
from collections.abc import Collection, Iterable, Iterator
from typing import NamedTuple

from lxml.etree import _Element as Element

from ha.cib.model.version import version_of
from ha.client.plan.model import Plan, Snapshot, configured_name
from ha.pe import view
from ha.pe.model.cluster import Cluster
from ha.pe.model.roles import Role

_PROMOTED = " (promoted)"
_ALWAYS_READ = ("master-", "#health")
_NAMING_ATTRIBUTE = ("attribute", "score-attribute", "node-attribute")


class Deviation(NamedTuple):
    """A sentence about a resource that is not as planned."""

    resource: str
    text: str
    is_failure: bool


def placements(cluster: Cluster) -> dict[str, tuple[str, ...]]:
    """Return the nodes of each primitive. A promoted instance is written `NODE (promoted)`."""
    nodes: dict[str, set[str]] = {}
    for instance in view.primitives(cluster.resources):
        suffix = _PROMOTED if instance.orig_role is Role.PROMOTED else ""
        nodes.setdefault(instance.xml_id, set()).update(node.name + suffix for node in instance.active)
    return {name: tuple(sorted(each)) for name, each in nodes.items()}


def has_promoted(nodes: Iterable[str]) -> bool:
    """Return True if one of a primitive's `placements` is promoted."""
    return any(_PROMOTED in node for node in nodes)


def fenced_for_stops(cluster: Cluster) -> set[str]:
    """Return a sentence for each stop that has got its node fenced. That has erased its result."""
    return {
        f"{node.name} is fenced, because the stop of {name} has failed there; see ha timeline"
        for node in cluster.nodes
        for name in node.stop_bans
    }


def snapshot(cluster: Cluster) -> Snapshot:
    """Return where the resources run, and digests of what the scheduler's choice depends on."""
    cib = cluster.document.root
    read = {each.get(key) for each in cib.iterfind("configuration//*") for key in _NAMING_ATTRIBUTE}
    scores = [
        (node.name, name, value)
        for node in cluster.nodes
        for name, value in node.attributes.items()
        if name.startswith(_ALWAYS_READ) or (name in read and not name.startswith("#"))
    ]
    events = [
        cluster.quorate,
        *((node.name, node.online, node.unclean, node.standby, node.maintenance) for node in cluster.nodes),
        *((each.key, each.node.name, each.element.get("transition-key")) for each in cluster.failed),
        *((ticket.id, ticket.granted, ticket.standby) for ticket in cluster.tickets.values()),
    ]
    running = {name: nodes for name, nodes in placements(cluster).items() if nodes}
    promotable = {each.xml_id for each in view.primitives(cluster.resources) if each.top.promotable}
    unpromoted = tuple(name for name, nodes in running.items() if name in promotable and not has_promoted(nodes))
    return Snapshot(placements=running, scores=_digest(scores), events=_digest(events), unpromoted=unpromoted)


def _digest(facts: Iterable[object]) -> str:
    return hashlib.sha256("\n".join(sorted(map(repr, facts))).encode()).hexdigest()[:16]


def start_digests(cib: Element) -> dict[str, str]:
    """Return, by `RESOURCE NODE`, a text that changes when the resource is started there again."""
    return {
        f"{name} {node}": _digest([operation.get("transition-key")])
        for name, node, operation in _operations(cib)
        if operation.get("operation") == "start"
    }


def _operations(cib: Element) -> Iterator[tuple[str, str, Element]]:
    for state in cib.iterfind("status/node_state"):
        for history in state.iterfind("lrm/lrm_resources/lrm_resource"):
            for operation in history.iterfind("lrm_rsc_op[@interval='0']"):
                yield configured_name(history.get("id", "")), state.get("uname", ""), operation


def deviations(plan: Plan, cluster: Cluster, failed: Collection[str] = ()) -> list[Deviation]:
    """Return how the idle cluster differs from the plan, apart from the resources that are known to have `failed`."""
    forecast = plan.forecast
    if forecast is None:
        return []
    cib, now, end = cluster.document.root, snapshot(cluster), forecast.end
    is_firm = forecast.is_firm and now.scores == end.scores
    is_quiet = is_firm and now.events == end.events and version_of(cib).epoch == forecast.epoch
    is_quiet = is_quiet and cib.find("configuration//date_expression") is None
    acted_on = {configured_name(step.resource) for step in plan.steps if not step.is_minor}
    added = {each.name for each in plan.differences if each.action == "add"}
    concerned = acted_on | added
    has_taken_over = any(name in added and _is_found_running(operation) for name, _, operation in _operations(cib))
    found = {}
    for name in {**end.placements, **now.placements}:
        planned, actual = (each.placements.get(name, ()) for each in (end, now))
        if not is_firm:
            planned, actual = (tuple(node.removesuffix(_PROMOTED) for node in each) for each in (planned, actual))
        if planned != actual and (is_quiet or name in acted_on or (is_firm and name in concerned)):
            state = f"runs on {', '.join(actual)}" if actual else "is stopped"
            wanted = f"run on {', '.join(planned)}" if planned else "be stopped"
            text = f"{name} {state}, but was planned to {wanted}"
            is_excused = has_taken_over and bool(actual)
            found[name] = Deviation(name, text, not is_excused and (is_quiet or (is_firm and forecast.is_binding)))
    starts = start_digests(cib)
    for place, digest in starts.items() if is_quiet else ():
        name, _, node = place.partition(" ")
        if name not in acted_on and forecast.starts.get(place) != digest:
            text = f"{name} was restarted on {node}, which the plan did not show"
            found.setdefault(name, Deviation(name, text, is_failure=True))
    for name, node in _found_running(plan, cib):
        text = f"{name} was already running on {node}, so the cluster did not start it"
        found.setdefault(name, Deviation(name, text, is_failure=False))
    return [each for each in found.values() if each.resource not in failed]


def _found_running(plan: Plan, cib: Element) -> Iterator[tuple[str, str]]:
    """Yield each resource and node for which a probe has made the planned start unnecessary."""
    planned = {(configured_name(step.resource), step.node) for step in plan.steps if step.operation == "start"}
    for name, node, operation in _operations(cib):
        if operation.get("id", "").endswith("_last_0") and _is_found_running(operation) and (name, node) in planned:
            yield name, node


def _is_found_running(operation: Element) -> bool:
    return (operation.get("operation"), operation.get("rc-code")) == ("monitor", "0")
