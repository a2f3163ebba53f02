# SPDX-License-Identifier: GPL-2.0-or-later
"""The actions that have been running for more than a few seconds."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from ha.client.problems import Problem, warning
from ha.client.status.model import Action
from ha.client.status.observations import Observations
from ha.pe.core.configuration.operations import find_operation, operation_meta
from ha.pe.core.status.failcounts import base_name
from ha.pe.model.cluster import Cluster

SLOW_MS = 3_000
MAX_ACTIONS = 64


def is_slow(age_ms: int) -> bool:
    """Return True if an action of this age is shown."""
    return age_ms >= SLOW_MS


def slow_actions(observed: Observations) -> tuple[Action, ...]:
    """Return the slow actions, oldest first. lrmd's age replaces the DC's, which includes the wait in lrmd's queue.

    A run of a recurring monitor counts only after half of its timeout, because some always take several seconds.
    """
    found = [
        Action(each.resource_id, each.operation, each.node, each.age_ms, each.timeout_ms, each.interval_ms)
        for each in (observed.dc.running if observed.dc else ())
    ]
    for name, member in observed.reports.items():
        if (report := member.report) is None:
            continue
        found += (
            Action(
                each.resource_id, each.operation, each.node or name, each.age_ms, each.timeout_ms,
                is_queued=not each.is_running,
            )
            for each in report.operations
        )  # fmt: skip
        found += (
            Action(each.resource_id, each.operation, name, each.running_ms, each.timeout_ms, each.interval_ms)
            for each in report.recurring
            if each.running_ms is not None and 2 * each.running_ms > each.timeout_ms
        )
    latest = {(each.resource, each.operation, each.node, each.interval_ms): each for each in found}
    slow = (each for each in latest.values() if is_slow(each.age_ms))
    return tuple(sorted(slow, key=lambda each: -each.age_ms)[:MAX_ACTIONS])


def slow_stop_problems(cluster: Cluster, actions: Iterable[Action]) -> Iterator[Problem]:
    """Yield a warning for each stop that has used half of its timeout, with what its failure would lead to."""
    for action in actions:
        if action.operation == "stop" and not action.is_queued and 2 * action.age_ms > action.timeout_ms:
            name = base_name(action.resource)
            outcome = f"{action.node} is fenced" if _failed_stop_fences(cluster, action) else "it counts as failed"
            used = f"has used more than half of its timeout of {action.timeout_ms / 1000:g} s"
            text = f"the stop of {name} on {action.node} {used}: if it times out, {outcome}"
            remedy = f"find out on {action.node} what keeps {name} from stopping"
            yield warning("stop-slow", [name, action.node], text, remedy)


def _failed_stop_fences(cluster: Cluster, action: Action) -> bool:
    resource = cluster.find(action.resource) or cluster.find(f"{action.resource}:0")
    if resource is None or not cluster.fencing_enabled:
        return cluster.fencing_enabled
    meta = operation_meta(resource, cluster.node(action.node), "stop", 0, find_operation(resource, "stop", 0))
    return meta.get("on-fail", "fence") == "fence"
