# SPDX-License-Identifier: GPL-2.0-or-later
"""Turns the diagnoses of all losses into a few warnings, one for each cause.

failover-suspended    one for each node, resource or option that is suspended
failover-needs-node   one for each offline node
no-failover           one for each service that others only follow; or for the lost node, if the cause is the
                      cluster's or many services are hit
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

from ha.client.forecast.diagnosis import QUORUM, Diagnosis
from ha.client.forecast.model import Outcome, Placement
from ha.client.forecast.record import NEEDS_NODE, NO_FAILOVER, SUSPENDED
from ha.client.forecast.suspensions import Suspension
from ha.client.problems import Problem, warning
from ha.config.name_lists import listed
from ha.pe.model.cluster import Node
from ha.pe.view import start_remedy

MAX_SERVICES = 3
"""If a loss hits more services independently, they share one warning."""
MAX_REASONS = 2
MAX_NAMES = 5
_OF_CLUSTER = (
    "no-quorum",
    "peer-unfenced",
    "node-unfenceable",
    "node-unclean",
    "node-unreachable",
    "no-monitor",
    "sbd-disk-lost",
)
_INTENDED = ("kept-away", "not-allowed")
"""The reasons that are named last, because they are usually part of the design."""


class _Threat(NamedTuple):
    """What one cause does after one loss."""

    code: str
    subject: str
    lost: str
    primitives: Collection[str]
    cause: str
    remedy: str


def service_of(placement: Placement) -> str:
    """Return the outermost resource that contains a primitive."""
    return placement.parents[0] if placement.parents else placement.resource


def warnings_of(
    diagnoses: Iterable[Diagnosis], before: Mapping[str, Placement], suspensions: Sequence[Suspension],
    offline: Sequence[Node],
) -> Iterator[Problem]:  # fmt: skip
    """Yield the warnings. `before` has the primitives, by their ids."""
    by_id: dict[tuple[str, str], list[_Threat]] = {}
    for each in diagnoses:
        for threat in (*_failing(each, before), *_suspended(each, before, suspensions), *_needing(each, offline)):
            by_id.setdefault((threat.code, threat.subject), []).append(threat)
    return (_warning(threats, before) for threats in by_id.values())


def _warning(threats: Sequence[_Threat], before: Mapping[str, Placement]) -> Problem:
    """Return one warning for the threats of several losses. It explains those that have the first one's cause."""
    first = threats[0]
    alike = [each for each in threats if each.cause == first.cause]
    names = [name for each in alike for name in each.primitives]
    effects = ["the cluster loses quorum"] if QUORUM in names else []
    if services := dict.fromkeys(service_of(before[name]) for name in names if name != QUORUM):
        effects.append(f"{listed(services, MAX_NAMES)} {'stays' if len(services) == 1 else 'stay'} down")
    text = f"if {_any_of(alike)} fails, {' and '.join(effects)}: {first.cause}"
    if others := [each for each in threats if each.cause != first.cause]:
        text += f" (likewise if {_any_of(others)} fails)"
    hit = (service_of(before[name]) for each in threats for name in each.primitives if name != QUORUM)
    among = hit if first.code == NO_FAILOVER else ()  # an acceptance must not cover a further service
    return warning(first.code, [first.subject], text, first.remedy, among=among)


def _any_of(threats: Iterable[_Threat]) -> str:
    nodes = list(dict.fromkeys(each.lost for each in threats))
    return " or ".join(nodes) if len(nodes) <= 2 else f"one of {listed(nodes, MAX_NAMES)}"


def _suspended(
    diagnosis: Diagnosis, before: Mapping[str, Placement], suspensions: Sequence[Suspension]
) -> Iterator[_Threat]:
    """Attribute each primitive to the suspensions that concern it, or else to those that concern the others."""
    lost, found = diagnosis.node, dict[Suspension, list[str]]()
    orphans = []
    for name, places in diagnosis.suspended.items():
        family = () if name == QUORUM else (name, *before[name].parents)
        own = [each for each in suspensions if each.kind == "cluster"]
        own = own or [each for each in suspensions if _concerns(each, family, places, lost)]
        for each in own:
            found.setdefault(each, []).append(name)
        orphans += [] if own else [name]
    for each in list(found or suspensions) if orphans else ():
        found.setdefault(each, []).extend(orphans)
    for each, names in found.items():
        cause = "; ".join([each.text, *_reports(diagnosis.case.outcomes, names)])
        yield _Threat(SUSPENDED, each.subject, lost, names, cause, f"when the work is done: {each.remedy}")


def _concerns(suspension: Suspension, family: Collection[str], places: Collection[str], lost: str) -> bool:
    """Return True if it applies to one of the resources in `family`, which would serve on `places` without it."""
    if suspension.resource and suspension.resource not in family:
        return False
    is_held_there = suspension.kind == "maintenance" and suspension.node == lost
    return not suspension.node or suspension.node in places or is_held_there


def _needing(diagnosis: Diagnosis, offline: Sequence[Node]) -> Iterator[_Threat]:
    found: dict[Node, list[str]] = {}
    voters = [node for node in offline if not node.is_remote_kind]
    for name, places in diagnosis.needing_nodes.items():
        hosts = [node for node in offline if node.name in places] if diagnosis.case.has_quorum else voters
        for node in hosts or offline:
            found.setdefault(node, []).append(name)
    for node, names in found.items():
        name = node.name
        remedy = f"to see why: ha explain {name}" if node.is_remote_kind else start_remedy(name)
        cause = "; ".join([f"{name} is offline", *_reports(diagnosis.case.outcomes, names)])
        yield _Threat(NEEDS_NODE, name, diagnosis.node, names, cause, remedy)


def _reports(outcomes: Iterable[Outcome], names: Collection[str]) -> list[str]:
    """Return the agents' own reasons why the replicas of these primitives would not be promoted."""
    primaries = (each for each in outcomes if each.resource in names and each.promoted_before)
    reasons = (reason for each in primaries for reason in each.reasons)
    return [each.text for each in reasons if each.code == "resource-degraded"][:MAX_REASONS]


def _failing(diagnosis: Diagnosis, before: Mapping[str, Placement]) -> Iterator[_Threat]:
    lost, failing = diagnosis.node, diagnosis.failing
    outcomes = {name: outcome for name, outcome in failing.items() if outcome is not None}
    general = [each for outcome in outcomes.values() for each in outcome.reasons if each.code in _OF_CLUSTER]
    if general:
        yield _Threat(NO_FAILOVER, lost, lost, list(failing), general[0].text, general[0].remedy)
        return
    if QUORUM in failing:
        remedy = "add a node, or an arbiter if half of the votes are left; to see the votes: ha rehearse"
        yield _Threat(NO_FAILOVER, lost, lost, list(failing), "the other nodes have too few votes", remedy)
        return
    roots = {name: _root(outcome, outcomes) for name, outcome in outcomes.items()}
    by_service: dict[str, list[str]] = {}
    for name, root in roots.items():
        by_service.setdefault(service_of(before[root]), []).append(name)
    for service, names in by_service.items():
        cause, remedy = _explained(outcomes[roots[names[0]]], service)
        if len(by_service) > MAX_SERVICES:
            remedy = f"{remedy}; for the others: ha rehearse"
            yield _Threat(NO_FAILOVER, lost, lost, list(failing), f"for example, {cause}", remedy)
            return
        yield _Threat(NO_FAILOVER, service, lost, names, cause, remedy)


def _root(outcome: Outcome, outcomes: Mapping[str, Outcome]) -> str:
    """Return the failing primitive that this one only follows, or else its own id."""
    name = outcome.resource
    pairs = (reason.subjects[:2] for reason in outcome.reasons if len(reason.subjects) > 1)
    return next((other for first, other in pairs if first == name and other in outcomes), name)


def _explained(outcome: Outcome, service: str) -> tuple[str, str]:
    """Return the main causes of an outcome, and the remedy for the first."""
    reasons = sorted(outcome.reasons, key=lambda each: each.code in _INTENDED)
    if reasons[0].code == "not-promoted":
        others = listed(outcome.after, MAX_NAMES)
        cause = f"the promotion score of {service} on {others} does not allow a promotion"
        if reports := _reports([outcome], [outcome.resource]):
            remedy = f"fix what the agent reports, so that it raises the score; see: ha explain {service}"
            return "; ".join([cause, *reports]), remedy
        remedy = f"repair the instance on {others}, so that its agent raises the score; see: ha explain {service}"
        return cause, remedy
    remedy = reasons[0].remedy or f"see: ha explain {service}"
    cause = "; ".join(each.text for each in reasons[:MAX_REASONS])
    return cause, f"add a node that can run it; or: {remedy}" if reasons[0].code in _INTENDED else remedy
