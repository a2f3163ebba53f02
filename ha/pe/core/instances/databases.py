# SPDX-License-Identifier: GPL-2.0-or-later
"""Which servers of our own two database agents may be promoted. An extension.

Problem. In Pacemaker a promotion score is one term of a sum, so a constraint can have a server promoted that is stale
or has not even started. The healthy primary is demoted first, and a failed promotion is repeated on the same node.

Rule. For these agents the score is a permission, and constraints only choose among the servers that have it.

* A running server with a score above 0 may be promoted.
* One with NEEDS_PRIMARY_SCORE may be promoted only in a switchover, while the former primary's server runs.
* A server whose promotion has failed ranks behind the primary and the other candidates, until its fail count ends.

Other agents keep Pacemaker's rules, because some set no score and leave the choice to constraints.
"""

from __future__ import annotations

from enum import Enum

from ha.cib.language import databases
from ha.cib.language.history import LAST, OK
from ha.cib.language.values import integer, ms_to_s
from ha.pe.core.status.failcounts import failures_of, history_entries, history_name
from ha.pe.model.cluster import Node, Resource
from ha.pe.model.parts import primitives
from ha.pe.model.roles import Role

SWITCHOVER_S = 60
"""How long after a demotion the switchover counts as going on. A later lack of a primary has another cause."""
RESCORE_S = 10
"""When to schedule again for a stopped server that has kept its score. Its start may set the same one."""
FAILED_BEFORE = "its promotion has failed there, so other servers come first"


class Obstacle(Enum):
    """Why a server may not be promoted. The values are shown to the operator."""

    NOT_RUNNING = "its server does not run, or has failed"
    NO_SCORE = "its agent has set no promotion score"
    FORBIDDEN = "its promotion score forbids a promotion"
    NEEDS_PRIMARY = "its promotion score allows only a switchover from a primary that keeps running"


def server_of(resource: Resource) -> Resource | None:
    """Return the first primitive in `resource` that has one of our database agents, or None."""
    return next((each for each in primitives([resource]) if each.agent in databases.AGENTS), None)


def _runs_on(server: Resource, node: Node) -> bool:
    return node in server.active and node.online and not (node.unclean or server.stop_if_failed)


def is_primary_on(server: Resource, node: Node) -> bool:
    """Return True if the server is promoted on the node, and has not failed."""
    return server.orig_role is Role.PROMOTED and _runs_on(server, node) and not server.failed


def permits_promotion(score: int | None) -> bool:
    """Return True if a score permits a promotion, at least in a switchover."""
    return score is not None and (score > 0 or score == databases.NEEDS_PRIMARY_SCORE)


def obstacle_to_promotion(server: Resource, node: Node, score: int | None) -> Obstacle | None:
    """Return why a server with this score may not become the primary on the node, or None if it may.

    The instances of its clone must have been assigned to nodes.
    """
    if not _runs_on(server, node):
        if permits_promotion(score) and not server.active:
            _reconsider_at(server, server.cluster.now + RESCORE_S)
        return Obstacle.NOT_RUNNING
    if score is None:
        return Obstacle.NO_SCORE
    if not permits_promotion(score):
        return Obstacle.FORBIDDEN
    others = (each for each in primitives([server.top]) if each.xml_id == server.xml_id and each is not server)
    return None if score > 0 or any(map(_hands_over, others)) else Obstacle.NEEDS_PRIMARY


def _hands_over(server: Resource) -> bool:
    """Return True if the server is the primary or has just been demoted, and keeps running on its node."""
    node = None if server.assigned is None else server.assigned.node
    if node is None or not _runs_on(server, node) or server.failed or server.next_role is Role.STOPPED:
        return False
    if server.orig_role is Role.PROMOTED:
        return True
    end_s = _demoted_at(server, node) + SWITCHOVER_S
    if server.cluster.now >= end_s:
        return False
    _reconsider_at(server, end_s)
    return True


def _demoted_at(server: Resource, node: Node) -> int:
    """Return the Unix time at which the server's demotion has succeeded, or 0 if its last operation was another."""
    for entry in history_entries(server, node, history_name(server)):
        is_demotion = entry.get("operation") == "demote" and integer(entry.get("rc-code")) == OK
        if is_demotion and (entry.get("id") or "").endswith(LAST):
            return (integer(entry.get("last-rc-change")) or 0) + ms_to_s(integer(entry.get("exec-time")) or 0)
    return 0


def _reconsider_at(server: Resource, moment_s: int) -> None:
    server.cluster.recheck_at(moment_s)
    server.cluster.unsettled[server.outermost.id] = None


def failure_rank(instance: Resource, node: Node) -> tuple[int, int]:
    """Return the key by which candidates are sorted before their scores count: (0, 0) without a failed promotion.

    The oldest failure comes first, so candidates that all fail take turns. The primary's earlier failures do not count.
    """
    server = server_of(instance)
    if server is None or not server.managed or is_primary_on(server, node):
        return 0, 0
    count, latest_s = failures_of(node, history_name(server), "promote")
    return (latest_s, count) if count else (0, 0)
