# SPDX-License-Identifier: GPL-2.0-or-later
"""Puts the scheduler's reasons into words: where a resource is and will be, and how each node's score came about."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from msgspec import Struct

from ha.cib.language.scores import INFINITY, MINUS_INFINITY, readable
from ha.pe.core.configuration.resources import target_role
from ha.pe.core.graph.causes import causes_of
from ha.pe.core.instances.databases import FAILED_BEFORE, failure_rank
from ha.pe.core.placement import stop_bans
from ha.pe.core.placement.node_scores import NODE_STATE, SYMMETRIC_DEFAULT
from ha.pe.core.placement.required_links import stranded
from ha.pe.core.status.failcounts import fail_count
from ha.pe.degradations import degradations, promotion_obstacles
from ha.pe.explain.recorded_run import GROUP_MEMBERS, Judgement, planned_nodes, present, reaches, subject
from ha.pe.model.action import OPTIONAL, PSEUDO, RUNNABLE
from ha.pe.model.cluster import Node, Resource
from ha.pe.model.node import available
from ha.pe.model.reasons import Term, counting
from ha.pe.model.roles import Role
from ha.pe.view import is_degraded, primitives, reason_of

_RULES = {
    NODE_STATE: "the node is down, leaving, or a container",
    "masked probe failure": "the probe failed there: the agent or a program that it needs is missing",
    "fatal error": "the agent reported an invalid configuration, which bans it from every node",
    "hard error": "the agent reported that this node cannot run it",
    stop_bans.CAUSE: "its stop failed there and got the node fenced, so it stays away while it has another node",
    "resource-stickiness": "it runs there (resource-stickiness)",
    "migration-threshold": "it failed there as often as migration-threshold allows",
    "no sbd daemon": "no sbd daemon runs there, so the node could not be fenced",
    "target-role": "it is disabled (target-role)",
    "promotion score": "the promotion score that its agent gives the node",
    "total for promotion": "its promotion score together with the clone's preferences for the node",
    "remote_connection_default": "a remote connection may run anywhere",
    GROUP_MEMBERS: "the members of its group run together",
}
"""The wording for each built-in rule that a score term can name. Other causes are constraint ids or plain text."""
_TASKS = ("stop", "start", "promote", "demote", "migrate_to", "migrate_from", "reload-agent")


def whereabouts(judged: Judgement, resource: Resource) -> str:
    """Return one sentence that says where the resource runs now, and where it will run."""
    here = present(resource)
    there = planned_nodes(judged.cluster, resource)
    lost = [node.name for node in judged.cluster.nodes if node.name in here and (node.unclean or node.is_unreachable)]
    if lost and lost == here:
        elsewhere = ", ".join(name for name in there if name not in lost)
        outlook = f"it will start on {elsewhere} once that is safe" if elsewhere else "it cannot be recovered yet"
        return f"{resource.id} was last seen on {', '.join(lost)}, which is lost; {outlook}"
    if not here:
        if not there:
            return f"{resource.id} is not running, and the cluster will not start it"
        return f"{resource.id} is not running yet; it will start on {', '.join(there)}"
    if not there:
        return f"{resource.id} runs on {', '.join(here)} and will be stopped"
    if sorted(here) == sorted(there):
        return f"{resource.id} runs on {', '.join(here)} and will stay there"
    return f"{resource.id} runs on {', '.join(here)}; it will run on {', '.join(there)}"


def circumstances(judged: Judgement, resource: Resource) -> Iterator[str]:
    """Yield a sentence for each condition that restricts the resource on all nodes, such as a lack of quorum."""
    cluster = judged.cluster
    level: Resource | None = resource
    while level is not None:
        if target_role(level) == Role.STOPPED:
            yield f"target-role of {level.id} is Stopped"
        level = level.parent
    if not resource.managed and not resource.is_on_lost_peer and not _lacks_fence_device(judged):
        yield "it is not managed: the cluster neither starts nor stops it"
    if resource.any_within("blocked"):
        yield "it is blocked after a failure: fix the cause, then run `ha resource cleanup`"
    for part, node, reason in stranded(cluster):
        if part is resource or part.is_within(resource):
            yield f"{reason} on {node.name}, but {part.xml_id} cannot move to a node that has a steady carrier"
    if resource.removed:
        yield "it is not in the configuration any more"
    if cluster.in_maintenance:
        yield "the whole cluster is in maintenance-mode"
    if cluster.stop_all:
        yield "stop-all-resources is set"
    if cluster.keeps_resources:
        yield "the peer is lost and not fenced yet: this node only keeps what it has been running"
    elif not cluster.quorate and cluster.no_quorum_policy != "ignore":
        yield f"this partition has no quorum (no-quorum-policy is {cluster.no_quorum_policy})"
    if _lacks_fence_device(judged):
        remedy = "ha fencing add NAME AGENT KEY=VALUE..."
        yield f"fencing is enabled and there is no fence device, so nothing is started or stopped: {remedy}"


def planned(judged: Judgement, resource: Resource) -> Iterator[str]:
    """Yield a sentence for each action that is planned for the resource or is blocked, with its reason."""
    for instance in primitives([resource]):
        for action in instance.actions:
            if action.has(OPTIONAL) or action.task not in _TASKS or (action.has(PSEUDO) and action.has(RUNNABLE)):
                continue
            where = "" if action.node is None else f" on {action.node.name}"
            reported = judged.reasons.causes(action)
            if action.has(RUNNABLE):
                yield f"{action.task} of {instance.id}{where} is planned: {causes_of(action, reported)[0]}"
            else:
                against = [action.reason] if action.reason else [cause for cause in reported if "unrunnable" in cause]
                because = f": {against[0]}" if against else ""
                yield f"{action.task} of {instance.id}{where} is wanted, but cannot be done{because}"


# One node ----------------------------------------------------------------------------------------------------------


class ScoreTerm(Struct, frozen=True):
    """One contribution to a node's score."""

    score: str
    reason: str


class NodeAccount(NamedTuple):
    """The explanation of why a resource will, or will not, run on one node."""

    reason: str
    terms: tuple[ScoreTerm, ...]
    failures: tuple[str, ...]


def node_account(judged: Judgement, resource: Resource, node: Node) -> NodeAccount:
    """Return the reason for or against the node, the terms of its score, and the resource's failures there."""
    one = subject(judged, resource, node)
    entry = one.allowed.get(node.id)
    terms = counting(judged.reasons.terms(one, node)) if entry is not None else []
    if _lacks_fence_device(judged):
        return NodeAccount("there is no fence device, so nothing is started or moved", (), ())
    if reaches(resource, node):
        reason = "without a score" if entry is None else f"{_whose(resource, one)} there is {readable(entry.score)}"
    else:
        reason = "; ".join(dict.fromkeys(_obstacles(judged, resource, one, node)))
    scores = tuple(
        ScoreTerm(readable(term.amount), cause_in_words(judged, term.cause)) for term in _terms_to_show(terms)
    )
    return NodeAccount(reason, scores, tuple(dict.fromkeys(_failures(resource, node))))


def verdict(judged: Judgement, resource: Resource, node: Node) -> Iterator[str]:
    """Yield the result of `node_account` as lines of text."""
    found = node_account(judged, resource, node)
    yield f"why {'on' if reaches(resource, node) else 'not on'} {node.name}: {found.reason}"
    yield from (f"{term.score:>12}  {term.reason}" for term in found.terms)
    yield from (f"{'':12}  {failure}" for failure in found.failures)


def _lacks_fence_device(judged: Judgement) -> bool:
    """Return True if fencing is enabled without a fence device. Every resource is then unmanaged."""
    return judged.cluster.fencing_enabled and not judged.cluster.have_fencing


def _obstacles(judged: Judgement, resource: Resource, one: Resource, node: Node) -> Iterator[str]:
    if not available(node):
        words = [word for word in ("unclean", "standby", "maintenance", "pending", "shutdown") if getattr(node, word)]
        if not node.online:
            words.insert(0, "offline")
        connection = None if node.online else node.remote
        cause = "" if connection is None else f": see ha explain {(connection.launcher or connection).id}"
        yield f"the node is {', '.join(words)}{cause}"
    level: Resource | None = one
    while level is not None:
        yield from judged.reasons.refusals(level)
        level = level.parent
    yield from _score_obstacles(resource, one, node)


def _score_obstacles(resource: Resource, one: Resource, node: Node) -> Iterator[str]:
    entry = one.allowed.get(node.id)
    if entry is None:
        yield _why_absent(resource, node)
        return
    whose = _whose(resource, one)
    if entry.score < 0:
        yield f"{whose} there is {readable(entry.score)}"
        return
    if not available(node):
        return
    if one.assigned is not None and one.assigned.node is node:
        yield "it is assigned to that node, but cannot be started"
        return
    home = None if one.assigned is None else one.assigned.node
    best = None if home is None else one.allowed.get(home.id)
    if home is None or best is None:
        yield f"{whose} there is {readable(entry.score)}, but it is assigned to no node"
    elif best.score > entry.score:
        yield f"{whose} there is {readable(entry.score)}, on {home.name} it is {readable(best.score)}"
    else:
        yield (
            f"{whose} is {readable(entry.score)} there as on {home.name}: a tie goes to the node with fewer "
            "resources, then to the current one, then to the first by name"
        )


def _whose(resource: Resource, one: Resource) -> str:
    """Name the score of `one`, which is `resource` or a part of it. An anonymous instance's number means nothing."""
    return "its score" if one is resource else f"the score of {one.printable_id}"


def _why_absent(resource: Resource, node: Node) -> str:
    """Return the reason why the node has no entry in the resource's score table."""
    if node.is_bundle_node:
        return "the node is a container: only what its bundle contains runs there"
    if not resource.cluster.symmetric:
        return "no constraint lets it run there, and symmetric-cluster is false"
    return "its constraints limit it to other nodes (resource-discovery)"


def _terms_to_show(terms: list[Term]) -> list[Term]:
    """Return the score terms worth displaying: the non-zero ones or, if the node is banned, each distinct ban."""
    found: list[Term] = []
    banned = any(term.amount <= MINUS_INFINITY for term in terms)
    for term in terms:
        if term.amount == 0 or (banned and term.amount > MINUS_INFINITY):
            continue
        if not (banned and any(term.cause == known.cause for known in found)):
            found.append(term)
    return found


def cause_in_words(judged: Judgement, cause: str) -> str:
    """Return a readable description of a score term's cause, which is a built-in rule or a constraint's id."""
    known = _RULES.get(cause)
    if known is not None:
        return known
    if cause == SYMMETRIC_DEFAULT:
        return "resources may run anywhere (symmetric-cluster)"
    constraint = constraint_named(judged, cause)
    if constraint is None:
        return cause
    tag, more = constraint
    return f"{tag} {cause}{more}"


def constraint_named(judged: Judgement, id: str) -> tuple[str, str] | None:
    """Return the kind and a short description of the constraint, rule or set with this id, or None if there is none."""
    if id not in judged.scored_elements:
        return None
    element, constraint = judged.scored_elements[id]
    if element.tag == "rsc_colocation" and element.get("rsc"):
        return "colocation", f" ({element.get('rsc')} with {element.get('with-rsc')})"
    if element.tag == "rule":
        return "rule", f" of location {constraint.get('id')}"
    return str(element.tag).removeprefix("rsc_").replace("_", " "), ""


def _failures(resource: Resource, node: Node) -> Iterator[str]:
    ids = {instance.id for instance in primitives([resource])}
    for failure in resource.cluster.failed:
        if failure.node is node and failure.resource_id in ids and not is_degraded(failure.element):
            yield f"{failure.element.get('operation')} of {failure.resource_id} failed: {reason_of(failure)}"
    yield from (each.text for each in degradations(resource.cluster) if each.node is node and each.instance.id in ids)
    for instance in primitives([resource]):
        count = fail_count(node, instance)[0]
        if count:
            limit = instance.ban_after_failures
            shown = "INFINITY" if count >= INFINITY else str(count)
            outcome = f"migration-threshold {limit} reached" if count >= limit else "still allowed there"
            yield f"{instance.printable_id} failed {shown} times there ({outcome})"


# Promotion ---------------------------------------------------------------------------------------------------------


def promotions(judged: Judgement, resource: Resource) -> Iterator[str]:
    """For a promotable clone, yield a sentence per instance with its next role and the terms of its promotion score."""
    for clone in (resource, *resource.children):
        if not clone.is_clone or not clone.promotable:
            continue
        obstacles = list(promotion_obstacles(judged.cluster))
        for instance in clone.children:
            place = instance.location(assigned=True)
            terms = counting(judged.reasons.promotion_terms(instance))
            if place is None or not terms:
                continue
            role = "promoted" if instance.state(False) is Role.PROMOTED else "unpromoted"
            causes = "; ".join(f"{cause_in_words(judged, term.cause)} ({readable(term.amount)})" for term in terms)
            parts = list(primitives([instance]))
            reports = "".join(f". Its agent reports: {each.reason}" for each in obstacles if each.instance in parts)
            if any(failure_rank(instance, place.node)):
                reports += f". {FAILED_BEFORE.capitalize()}; to end that: ha resource cleanup {clone.id}"
            yield f"{instance.printable_id} will be {role} on {place.node.name}: {causes}{reports}"
