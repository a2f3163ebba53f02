# SPDX-License-Identifier: GPL-2.0-or-later
"""Stage 7b, an extension: lifts the bans that a resource's check has caused, once the resource has no node left.

Problem. A check also fails while something that the service needs is down. It then fails on every node, and the bans
would keep the service stopped after the outage.

Rule. A *check ban* is a reached migration-threshold that the latest failure on that node has caused, if only the check
failed in it and on-fail is the default. The bans stay while the resource has another node. Otherwise that one failure
is taken off the fail count after a pause, and the next run places the resource as usual.

* A node on which a required link is down counts as no node, also for what would have to move along. Their bans are
  lifted only on the nodes on which that link is up.
* The pause doubles with the failures in a row, which lrmd counts. So it does not depend on the DC.
* A retry that may disturb running resources has a longer limit for its pause. That is one for which a colocation would
  move another resource, and one of a clone that runs elsewhere.
* While a retry that disturbs nothing is possible, one that does needs a reason to expect more of its node: the resource
  served there last, or has not been tried there since. So a node with a fault of its own does not keep the others.
* The failure stays in the history. It shows the reason, and lets a later DC repeat a lift that attrd has not received.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from ha.cib.language import scores
from ha.cib.language.history import LAST_FAILURE, LOWERS_TO, OF_INTERVAL, OF_OPERATION, failed_checks
from ha.cib.language.values import integer
from ha.pe.core.configuration.operations import find_operation, operation_meta, reaction
from ha.pe.core.configuration.resources import is_disabled
from ha.pe.core.constraints.colocation import this_with_colocations, with_this_colocations
from ha.pe.core.placement.required_links import colocated_with, has_steady_link, stranded
from ha.pe.core.status.failcounts import (
    clear_fail_count,
    fail_count,
    has_fail_counts,
    history_entries,
    history_name,
    threshold_reached,
)
from ha.pe.model.action import OnFail
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.node import available
from ha.pe.model.operation_rules import TRIAL
from ha.pe.model.parts import primitives
from ha.pe.model.roles import Role

FIRST_PAUSE_S = 5
MAX_PAUSE_S = 30
MAX_DISTURBING_PAUSE_S = 300


class CheckBan(NamedTuple):
    node: Node
    operation: str
    interval_ms: int
    remaining: int
    """The operation's fail count without the latest failure."""
    in_a_row: int
    failed_at_s: int


class Retry(NamedTuple):
    """The check ban of a resource that has no node, and the Unix time at which it is lifted."""

    resource: Resource
    ban: CheckBan
    at_s: int


def schedule_retries(cluster: Cluster) -> None:
    """Lift the check bans that are due, and request a run for the others. Call it after the assignment."""
    for resource, ban, at_s in planned_retries(cluster):
        cluster.unsettled[resource.outermost.id] = None
        if at_s > cluster.now:
            cluster.recheck_at(at_s)
            continue
        action = clear_fail_count(resource, ban.node, "only its check failed, and no other node is left")
        action.meta |= {OF_OPERATION: ban.operation, OF_INTERVAL: str(ban.interval_ms), LOWERS_TO: str(ban.remaining)}


def planned_retries(cluster: Cluster) -> list[Retry]:
    """Return the retries of a cluster whose resources have been assigned."""
    nodes = [node for node in cluster.nodes if has_fail_counts(node) and available(node)]
    if not nodes or cluster.stop_all:
        return []
    refuges = _refuges(cluster, nodes)
    needed: dict[str, tuple[Resource, list[Node]]] = {}
    for part in primitives(cluster.resources):
        if part.assigned is None and _is_wanted(part):
            needed[history_name(part)] = part, nodes
        elif part.xml_id in refuges and _is_wanted(part):
            needed.setdefault(history_name(part), (part, refuges[part.xml_id]))
    return [retry for part, candidates in needed.values() for retry in _retries_of(part, candidates)]


def _refuges(cluster: Cluster, nodes: list[Node]) -> dict[str, list[Node]]:
    """Return the nodes with a carrier for each primitive that is left without one, or would have to move along."""
    parts = [part for part, _, _ in stranded(cluster)]
    refuges: dict[str, list[Node]] = {}
    for node in nodes if parts else ():
        for name in colocated_with(cluster, {part.xml_id for part in parts if has_steady_link(part, node)}):
            refuges.setdefault(name, []).append(node)
    return refuges


def check_ban(resource: Resource, node: Node) -> CheckBan | None:
    """Return the primitive's check ban on a node, or None if it is not banned there or has a ban that must stay."""
    if TRIAL in resource.meta or threshold_reached(resource, node) is None:
        return None
    name = history_name(resource)
    entries = history_entries(resource, node, name)
    failure = next((each for each in entries if each.get("id") == name + LAST_FAILURE), None)
    if failure is None or not (in_a_row := failed_checks(failure)):
        return None
    task, interval_ms = failure.get("operation") or "", integer(failure.get("interval")) or 0
    meta = operation_meta(resource, node, task, interval_ms, find_operation(resource, task, interval_ms))
    if reaction(resource, task, interval_ms, meta.get("on-fail")) is not OnFail.RESTART:
        return None
    own = f"fail-count-{name}#{task}_{interval_ms}"
    count = scores.parse_or(node.attributes.get(own))
    remaining = count - 1 if 0 < count < scores.INFINITY else 0
    others = (value for key, value in node.attributes.items() if key.startswith(f"fail-count-{name}#") and key != own)
    if count <= 0 or remaining + sum(map(scores.parse_or, others)) >= resource.ban_after_failures:
        return None
    failed_at_s = fail_count(node, resource)[1]
    is_ahead = failed_at_s > resource.cluster.now + MAX_PAUSE_S  # the clock was set back
    return CheckBan(node, task, interval_ms, remaining, in_a_row, 0 if is_ahead else failed_at_s)


def _retries_of(resource: Resource, nodes: list[Node]) -> Iterator[Retry]:
    bans = [ban for node in nodes if (ban := check_ban(resource, node)) is not None]
    if not bans:
        return
    round_at_s = max(ban.failed_at_s for ban in bans) + _pause_s(max(ban.in_a_row for ban in bans), MAX_PAUSE_S)
    quiet = [ban for ban in bans if not _may_disturb(resource, ban.node)]
    served = {node: _served_until_s(resource, node) for node in resource.cluster.nodes}
    ended_s = max(served.values())
    for ban in bans:
        if ban in quiet:
            yield Retry(resource, ban, round_at_s)
        elif not quiet or ban.failed_at_s < ended_s or 0 < ended_s == served[ban.node]:
            own_at_s = ban.failed_at_s + _pause_s(ban.in_a_row, MAX_DISTURBING_PAUSE_S)
            yield Retry(resource, ban, max(round_at_s, own_at_s))


def _served_until_s(resource: Resource, node: Node) -> int:
    """Return the Unix time of the last failure of a monitor on the node, which follows a passed check, or else 0."""
    prefix = f"last-failure-{history_name(resource)}#monitor_"
    return max((integer(value) or 0 for name, value in node.attributes.items() if name.startswith(prefix)), default=0)


def _pause_s(in_a_row: int, limit_s: int) -> int:
    return min(FIRST_PAUSE_S << min(in_a_row - 1, 10), limit_s)


def _may_disturb(resource: Resource, node: Node) -> bool:
    """Return True if a start on this node can move a running resource, or restart one that is ordered after a clone."""
    if resource.top.is_clone and any(_is_serving(each) for each in primitives([resource.top])):
        return True
    for other, role, score in _partners(resource):
        parts = (each for each in primitives([other]) if role is not Role.PROMOTED or each.next_role is Role.PROMOTED)
        places = [each.assigned.node for each in parts if each.assigned is not None and abs(score) >= each.stickiness]
        if places and (node in places if score < 0 else node not in places):
            return True
    return False


def _partners(resource: Resource) -> Iterator[tuple[Resource, Role, int]]:
    """Yield the other side, its role and the score of each colocation of the resource, or of what starts with it."""
    for each in this_with_colocations(resource):
        yield each.primary, each.primary_role, each.score
    for part in primitives([resource.top]):
        for each in with_this_colocations(part) if part.assigned is None else ():
            yield each.dependent, each.dependent_role, each.score


def _is_serving(instance: Resource) -> bool:
    return instance.assigned is not None and bool(instance.active) and not (instance.failed or instance.start_pending)


def _is_wanted(resource: Resource) -> bool:
    return resource.managed and not resource.removed and not is_disabled(resource)
