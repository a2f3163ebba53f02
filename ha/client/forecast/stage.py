# SPDX-License-Identifier: GPL-2.0-or-later
"""Plays the loss of nodes on a copy of the baseline."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from functools import cached_property

from lxml.etree import _Element as Element
from msgspec.structs import replace

from ha.cib.language.values import integer
from ha.client.fence_state.prediction import Fence
from ha.client.forecast.baseline import Baseline, configuration_of, fencer_of
from ha.client.forecast.convergence import (
    GENERIC_ERROR,
    MAX_TRANSITIONS,
    Converged,
    Simulator,
    outcomes_of,
    unreachable_after,
)
from ha.client.forecast.losses import Loss, Membership
from ha.client.forecast.model import Case, Outcome
from ha.client.forecast.outcomes import Census, compare, instances_by_id, reasons_of, without_nodes
from ha.client.forecast.record import DOWN, FailingStart
from ha.client.forecast.sbd_resets import reset_by_absence
from ha.client.forecast.settings import Settings
from ha.client.problems import Problem, distinct, error
from ha.crm.model.configuration import read_configuration
from ha.pe.core.engine import schedule
from ha.pe.explain.recorded_run import Judgement, judge
from ha.pe.model.cluster import Cluster, Resource
from ha.pe.simulate.edited_cib import EditedCib, Result
from ha.pe.simulate.failures import count_failure
from ha.stonith.model.sbd_lease import describe_reset

MAX_NOTED_STARTS = 3
_PROMOTED, _FAILED_PROMOTED = 8, 9


class LossStage:
    """Plays losses. `ha.client.rehearsal.cases` extends it with the failures of resources."""

    def __init__(self, baseline: Baseline) -> None:
        self._baseline = baseline
        self._positions = {each.resource: position for position, each in enumerate(baseline.resources)}
        self._promoted = baseline.promoted
        self._idle = EditedCib(baseline.cib)
        self._configuration = read_configuration(configuration_of(self._idle), baseline.now_s)
        self._fencer = fencer_of(self._idle, baseline.settings, baseline.now_s)
        self._membership = Membership(baseline.settings, self._configuration, self._idle.status, self._fencer)
        self._simulator = self._simulator_with(baseline.settings.certain_failures)

    def lose(self, nodes: tuple[str, ...]) -> Case:
        """Return the consequences of the loss of these nodes, and of those that sbd then resets. Raises CibError."""
        case = Case(name=f"lose {', '.join(nodes)}", kind="lose", nodes=nodes)
        baseline = self._baseline
        reset = [name for name in reset_by_absence(baseline.settings, baseline.nodes, nodes) if name not in nodes]
        if not reset:
            return self._lose(case)
        text = describe_reset(reset, f"the loss of {', '.join(nodes)}")
        reasons = (error("sbd-disk-lost", (), text, f"repair the disk or its path on {', '.join(reset)}", among=reset),)
        case = self._lose(replace(case, nodes=(*nodes, *reset)))
        outcomes = tuple(replace(each, reasons=reasons) if each.reasons else each for each in case.outcomes)
        return replace(case, nodes=nodes, outcomes=outcomes, notes=(text, *case.notes), is_problem=True)

    def _simulator_with(self, failing: Sequence[FailingStart]) -> Simulator:
        return Simulator(self._fencer, self._baseline.durations, self._baseline.now_s, failing)

    def _lose(self, case: Case) -> Case:
        """Play a loss. What would stay down only if an accepted warning is right is unknown."""
        hoped, failing = self._play_loss(case, self._simulator), self._baseline.settings.failing_starts
        if not any(each.is_accepted for each in failing):
            return hoped
        feared = self._play_loss(case, self._simulator_with(failing))
        down = {each.resource: each.reasons for each in feared.outcomes if each.is_problem}
        outcomes = [
            replace(each, result="unknown", reasons=down[each.resource], recovery=None)
            if each.resource in down and not each.is_problem
            else each
            for each in hoped.outcomes
        ]
        return with_outcomes(hoped, outcomes)

    def _play_loss(self, case: Case, simulator: Simulator) -> Case:
        survivors = [node for node in self._baseline.nodes if node not in case.nodes]
        if not survivors:
            nowhere = {each.resource: replace(each, nodes=(), promoted=()) for each in self._baseline.resources}
            outcomes = compare(self._baseline.resources, Census(nowhere, set()), (), case.nodes, 0)
            reasons = (error("no-node-left", (), "no node is left", "add a node"),)
            return with_outcomes(replace(case, has_quorum=False), [replace(o, reasons=reasons) for o in outcomes])
        cib = EditedCib(self._baseline.cib)
        members = [node for node in case.nodes if node in self._baseline.nodes]
        loss = self._membership.lose(cib, members, survivors) if members else Loss(0, self._decided.quorate)
        for name in (node for node in case.nodes if node not in members):
            self._lose_remote_node(cib, name, members, loss)
        end = simulator.converge(cib, case.nodes, loss.wait_ms, promoted=self._promoted)
        if loss.unnoticed:
            end = end._replace(census=without_nodes(end.census, loss.unnoticed))
        case = replace(case, has_quorum=loss.has_quorum, notes=tuple(loss.notes))
        fences = {**self._unfenceable(case, survivors), **loss.fences, **end.fences}
        return self._conclude(case, cib, end, loss.detection_ms, fences, loss.obstacles)

    def _unfenceable(self, case: Case, survivors: Sequence[str]) -> dict[str, Problem]:
        """Return the lost nodes that no device could fence, even if the scheduler does not ask, as in maintenance."""
        nodes = case.nodes if self._configuration.stonith_enabled else ()
        results = {name: self._fencer.fence(name, survivors, nodes, quorate=True) for name in nodes}
        return {name: each for name, each in results.items() if isinstance(each, Problem)}

    def _lose_remote_node(self, cib: EditedCib, name: str, lost_members: Collection[str], loss: Loss) -> None:
        """Let the node's connection fail, unless its connection host is lost too."""
        connection = self._instances[name][0]
        host = connection.active[0].name
        if monitor_of(self._idle, connection, host) is None:
            text = f"the connection to {name} has no monitor, so the cluster does not notice the loss"
            loss.obstacles.append(error("no-monitor", [name], text, f"add a monitor operation to {name}"))
            loss.notes.append(text)
            loss.unnoticed.add(name)
            return
        if host not in lost_members:
            record_failure(cib, connection, host)
        loss.detection_ms = max(loss.detection_ms, self._detection_ms(connection, host))
        if not self._decided.fencing_enabled:
            loss.notes.append(f"fencing is disabled: nothing stops the resources on {name} if it is only cut off")

    def _detection_ms(self, part: Resource, node: str) -> int:
        """Return the interval and the timeout of the instance's most frequent monitor."""
        monitor = monitor_of(self._idle, part, node)
        assert monitor is not None
        interval_ms = integer(monitor.get("interval")) or 0
        actions = part.actions_by_key.get(f"{part.id}_monitor_{interval_ms}", ())
        return interval_ms + max((integer(each.meta.get("timeout")) or 0 for each in actions), default=0)

    def _conclude(
        self, case: Case, cib: EditedCib, end: Converged, detection_ms: int,
        fences: Mapping[str, Fence | Problem], obstacles: Sequence[Problem],
    ) -> Case:  # fmt: skip
        fenced = {name: fence for name, fence in fences.items() if isinstance(fence, Fence)}
        refusals = {name: each for name, each in fences.items() if isinstance(each, Problem)}
        lost = {*fenced, *(case.nodes if case.kind == "lose" else ())}
        lost |= {guest for guest, host in self._baseline.guest_hosts.items() if host in lost}
        played = sorted(self._positions[name] for name in end.census.placements if name in self._positions)
        before = [self._baseline.resources[position] for position in played]
        outcomes = outcomes_of(before, end, lost, detection_ms)
        outcomes = [each for each in outcomes if case.kind == "fail" or each.resource not in case.nodes]  # connections
        outcomes = self._explained(outcomes, cib, lost, (*refusals.values(), *obstacles), end.failed_starts)
        notes = [*case.notes, *(f"{name} is fenced by {', '.join(fence.devices)}" for name, fence in fenced.items())]
        notes += [refusal.text for refusal in refusals.values()]
        notes += _notes_on(end.failed_starts, outcomes)
        if not end.is_idle:
            notes.append(f"the cluster is still busy after {MAX_TRANSITIONS} transitions")
        notes += (unreachable := unreachable_after(outcomes, end))
        is_problem = bool(refusals or unreachable) or not end.is_idle
        case = replace(case, fenced=tuple(fenced), unfenceable=refusals, notes=tuple(notes), is_problem=is_problem)
        return with_outcomes(case, outcomes)

    def _explained(
        self,
        outcomes: list[Outcome],
        cib: EditedCib,
        lost: Collection[str],
        obstacles: Sequence[Problem],
        failed: Sequence[FailingStart],
    ) -> list[Outcome]:
        if not any(each.result in DOWN or each.is_problem for each in outcomes):
            return outcomes
        judged = judge(cib.root, self._baseline.now_s)
        instances, settings = instances_by_id(judged.cluster), self._baseline.settings
        failed = (*self._baseline.failed_starts, *failed)
        return [
            replace(each, reasons=_reasons(judged, instances[each.resource], each, lost, obstacles, settings, failed))
            if each.result in DOWN or each.is_problem
            else each
            for each in outcomes
        ]

    @cached_property
    def _decided(self) -> Cluster:
        return schedule(self._idle.root, self._baseline.now_s).cluster

    @cached_property
    def _instances(self) -> dict[str, list[Resource]]:
        return instances_by_id(self._decided)


def _notes_on(failed: Sequence[FailingStart], outcomes: Sequence[Outcome]) -> list[str]:
    """Return sentences about the failed starts that are no reason of an outcome, because another node takes over."""
    explained = {reason.id for each in outcomes for reason in each.reasons}
    warnings = distinct(each.warning for each in failed if each.warning.id not in explained)
    notes = [f"a start fails during the recovery: {each.text}" for each in warnings[:MAX_NOTED_STARTS]]
    if len(warnings) > len(notes):
        notes.append(f"{len(warnings) - len(notes)} more starts fail")
    return notes


def _reasons(
    judged: Judgement, parts: Sequence[Resource], outcome: Outcome, lost: Collection[str], obstacles: Sequence[Problem],
    settings: Settings, failed: Collection[FailingStart],
) -> tuple[Problem, ...]:  # fmt: skip
    """Return why a primitive is down. The scheduler knows that a node is unclean; `obstacles` say why it stays so."""
    cluster = judged.cluster
    arbiter = "a tie_breaker to ha.cf" if settings.corosync is None else "a quorum device to corosync.conf"
    if cluster.keeps_resources:
        if outcome.result == "blocked":
            text = "one of two nodes takes nothing over until its peer is fenced or confirmed as off"
            remedy = "" if cluster.fencing_enabled else f"configure fencing, or add {arbiter}"
            return (*obstacles, error("peer-unfenced", sorted(lost), text, remedy))
    elif not cluster.quorate and cluster.no_quorum_policy != "ignore":
        text = f"the remaining nodes have no quorum (no-quorum-policy is {cluster.no_quorum_policy})"
        is_explained = any(each.code == "no-arbiter-vote" for each in obstacles)
        remedy = "" if is_explained else f"add a node, or {arbiter} if half of the votes are left"
        return (*obstacles, error("no-quorum", (), text, remedy))
    if outcome.result == "blocked" and obstacles:
        return tuple(obstacles)
    if reasons := reasons_of(judged, parts, lost, failed):
        return reasons
    name, remedy = outcome.resource, f"ha explain {outcome.resource}"
    if all(part.managed for part in parts):
        return (error("no-node-left", [name], "no remaining node can run it", remedy),)
    return (error("resource-unmanaged", [name], "it is not managed, so the cluster does not recover it", remedy),)


def with_outcomes(case: Case, outcomes: Sequence[Outcome]) -> Case:
    """Return the case with these outcomes, and with the recovery time and the verdict that follow."""
    recoveries = [each.recovery for each in outcomes if each.recovery is not None]
    return replace(
        case, outcomes=tuple(outcomes), recovery=max(recoveries, key=lambda each: each.bound_ms, default=None),
        is_problem=case.is_problem or any(each.is_problem for each in outcomes),
    )  # fmt: skip


def monitor_of(cib: EditedCib, part: Resource, node: str) -> Element | None:
    """Return the history entry of the most frequent monitor that runs for the instance."""
    histories = cib.histories(cib.node_state(node))
    names = dict.fromkeys((part.history_id or part.id, part.id, part.xml_id))
    entries = (op for name in names if name in histories for op in histories[name].iterchildren("lrm_rsc_op"))
    running = [
        op for op in entries
        if op.get("operation") == "monitor" and op.get("id") == op.get("operation_key", op.get("id"))
        and op.get("op-status") == "0" and integer(op.get("interval"))
    ]  # fmt: skip
    return min(running, key=lambda op: integer(op.get("interval")) or 0, default=None)


def record_failure(cib: EditedCib, part: Resource, node: str) -> None:
    """Let the instance's monitor report a generic error, and count that failure."""
    monitor = monitor_of(cib, part, node)
    history = None if monitor is None else monitor.getparent()
    assert monitor is not None
    assert history is not None
    name, interval_ms = history.get("id", ""), integer(monitor.get("interval")) or 0
    wanted, exit_code = (
        (_PROMOTED, _FAILED_PROMOTED) if monitor.get("rc-code") == str(_PROMOTED) else (0, GENERIC_ERROR)
    )
    result = Result(name, "monitor", interval_ms, node, exit_code, wanted, None)
    cib.record(history, result)
    for entry in history.iterchildren("lrm_rsc_op"):
        if entry.get("id") in result.entry_ids():
            entry.set("op-digest", monitor.get("op-digest", ""))  # another digest would clear the failure
            entry.set("exit-reason", "rehearsed failure")
    count_failure(cib, cib.node_state(node), (name, "monitor", interval_ms), exit_code, fatal=False)
