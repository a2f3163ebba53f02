# SPDX-License-Identifier: GPL-2.0-or-later
"""What the scheduler makes of a CIB: the actions that are due, those that it cannot do, and the monitors that must run.

The DC is idle both when all is done and when nothing more can be done, so its state alone proves nothing.
"""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct
from msgspec.structs import replace

from ha.client.check import cib as check
from ha.client.problems import Problem, error, told_apart, warning
from ha.client.status.model import Status
from ha.pe.core.check_retries import planned_retries
from ha.pe.core.engine import decide_on
from ha.pe.model.action import OPTIONAL, PSEUDO, RUNNABLE
from ha.pe.model.cluster import Action, Cluster, Resource
from ha.pe.model.constraint import LossPolicy
from ha.pe.model.document import CibError
from ha.pe.view import is_there, primitives

_CHANGES = ("stop", "demote", "start", "promote")
"""The tasks that change a resource's role, in the order in which they run."""
_NODE_TASKS = {"stonith": "fencing", "do_shutdown": "shutdown"}


class Monitor(Struct, frozen=True):
    """A recurring operation that the CIB has as running, and that is to go on."""

    resource: str
    """The id in the node's history, with the instance number only for a globally unique clone."""
    operation: str
    interval_ms: int
    node: str


class NextRetry(Struct, frozen=True):
    """When and where the cluster next tries a resource whose check has failed."""

    at_s: int
    within_s: int
    nodes: tuple[str, ...]


class SchedulerRun(Struct, frozen=True, kw_only=True):
    """The result of one scheduler run, as far as the verdict needs it."""

    errors: tuple[Problem, ...] = ()
    """The order cycles and the frozen resources. Or why the CIB cannot be scheduled, with the other fields empty."""
    work: tuple[str, ...] = ()
    """The actions of the next transition, in words."""
    blocked: tuple[Problem, ...] = ()
    """For each instance, the first action that it needs and that cannot run. The first subject is the resource."""
    monitors: tuple[Monitor, ...] = ()
    unmonitored: tuple[str, ...] = ()
    """The running resources that have no monitor for their role. Fence devices are tested by stonithd instead."""
    retries: dict[str, NextRetry] = {}
    """By the id of the primitive."""


def run_scheduler(cluster: Cluster) -> SchedulerRun:
    """Schedule a cluster that has just been read. This modifies it."""
    try:
        cycles = list(check.cycles(cluster))
        graphed = {synapse.action for synapse in decide_on(cluster).synapses}
    except CibError as failure:
        text = f"the scheduler fails, so no resource is recovered: {failure}"
        return SchedulerRun(errors=(error("scheduler-fails", (), text, "ha config check"),))
    work = [action for action in cluster.actions if action.id in graphed and _is_work(action)]
    changing = {action.resource for action in work}
    parts = list(primitives(cluster.resources))
    monitors = {part: list(_monitors(part)) for part in parts if part not in changing and _is_monitorable(part)}
    unmonitored = (part.xml_id for part, own in monitors.items() if not (own or part.fence_device))
    return SchedulerRun(
        work=tuple(map(_in_words, work)),
        blocked=tuple(told_apart(filter(None, map(_blocked, parts)))),
        errors=(*cycles, *(found for part in parts for found in _frozen(part))),
        monitors=tuple(monitor for own in monitors.values() for monitor in own),
        unmonitored=tuple(dict.fromkeys(unmonitored)),
        retries=_next_retries(cluster),
    )


def with_retries(status: Status, run: SchedulerRun) -> Status:
    """Return the status with the time of each resource's next retry."""
    resources = (
        replace(each, retry_at_s=run.retries[each.id].at_s) if each.id in run.retries else each
        for each in status.resources
    )
    return replace(status, resources=tuple(resources))


def _next_retries(cluster: Cluster) -> dict[str, NextRetry]:
    nodes: dict[str, dict[int, dict[str, None]]] = {}
    for resource, ban, at_s in planned_retries(cluster):
        nodes.setdefault(resource.xml_id, {}).setdefault(max(at_s, cluster.now), {})[ban.node.name] = None
    earliest = {name: min(by_time) for name, by_time in nodes.items()}
    return {name: NextRetry(at_s, at_s - cluster.now, tuple(nodes[name][at_s])) for name, at_s in earliest.items()}


def retry_problems(run: SchedulerRun) -> Iterator[Problem]:
    """Yield a warning for each resource that waits for the end of a pause."""
    for name, retry in run.retries.items():
        when = f"in {retry.within_s} s" if retry.within_s else "now"
        nodes = ", ".join(retry.nodes)
        text = f"{name} has no usable node left after its check failed; the cluster tries {nodes} again {when}"
        remedy = f"repair what the check tests; to try at once: ha resource cleanup {name}"
        yield warning("check-retry", [name], text, remedy, among=retry.nodes)


def scheduler_problems(run: SchedulerRun, status: Status, *, is_settled: bool) -> Iterator[Problem]:
    """Yield what the scheduler cannot do, and the work that an idle DC has left undone.

    A resource that is missing or blocked has its error already. An action may also be blocked only until the others
    have run, for example until a node is probed, so it counts only if there are none.
    """
    yield from run.errors
    known = {each.id for each in status.resources if each.is_missing or each.state == "blocked"}
    is_changing = bool(run.work) or any(node.state == "pending" for node in status.nodes)
    yield from (each for each in run.blocked if not is_changing and each.subjects[0] not in known)
    if run.work and is_settled:
        more = f" and {len(run.work) - 1} more actions are" if len(run.work) > 1 else " is"
        remedy = "it looks again within cluster-recheck-interval, or after any change"
        text = f"the DC is idle, although {run.work[0]}{more} due"
        yield warning("actions-overdue", (), text, f"{remedy}; to see the actions: crm_simulate -LR")


def _is_work(action: Action) -> bool:
    return action.task == "stonith" or not action.has(PSEUDO)


def _in_words(action: Action) -> str:
    where = "" if action.node is None else action.node.name
    if action.resource is None:
        return f"{_NODE_TASKS.get(action.task, action.task)} of {where}"
    task = "probe" if action.task == "monitor" and not action.interval_ms else action.task
    return f"{task} of {action.resource.xml_id}{where and f' on {where}'}"


def _blocked(part: Resource) -> Problem | None:
    if not part.managed or not part.active:
        return None
    for task in _CHANGES:
        for action in part.actions_by_task.get(task, ()):
            if action.node is not None and not action.flags & (OPTIONAL | RUNNABLE):
                name, because = part.xml_id, f" ({action.reason})" if action.reason else ""
                text = f"{_in_words(action)} is wanted but cannot be done{because}"
                return error("action-blocked", [name, task, action.node.name], text, f"to see why: ha explain {name}")
    return None


def _frozen(part: Resource) -> Iterator[Problem]:
    level: Resource | None = part if part.blocked and part.active and not part.failed else None
    while level is not None:
        name, freezing = level.xml_id, (each.ticket for each in level.tickets if each.loss_policy is LossPolicy.FREEZE)
        for ticket in (each.id for each in freezing if not each.granted):
            text = f"{name} is frozen, because the ticket {ticket} is not granted"
            remedy = f"grant {ticket} to this site again, or stop {name} by hand before another site gets the ticket"
            yield error("resource-frozen", [name, ticket], f"{text}: the cluster does not stop or recover it", remedy)
        level = level.parent


def _is_monitorable(part: Resource) -> bool:
    """Return True if the resource runs undisturbed on one node. The other cases are problems of their own."""
    if len(part.active) != 1 or part.failed or part.blocked or part.removed or part.maintenance or part.pending_action:
        return False
    node = part.active[0]
    is_staying = part.assigned is not None and part.assigned.node is node
    return is_staying and is_there(node) and not (node.unclean or node.maintenance)


def _monitors(part: Resource) -> Iterator[Monitor]:
    node, name = part.active[0], (part.history_id or part.id) if part.unique else part.xml_id
    recurring = (each for each in part.actions if each.node is node and each.interval_ms and each.task != "cancel")
    yield from dict.fromkeys(Monitor(name, each.task, each.interval_ms, node.name) for each in recurring)
