# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs one drill: asks the nodes for their facts, then for the controls and the holdings, and records the findings."""

from __future__ import annotations

import secrets
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import TypeVar

import msgspec
from msgspec.structs import replace

from ha.client.drill import databases, recording
from ha.client.drill.asking import Gap, run_jobs, unfit_nodes
from ha.client.drill.differences import Standby
from ha.client.drill.inquiries import firewall_plans, holdings_plans, standbys_of
from ha.client.drill.judging import Comparison
from ha.client.drill.model import Circumstances, Drill, Note, Result
from ha.client.drill.nodes import compare_nodes
from ha.client.drill.tasks import Task, circumstances_of, tasks_of
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.problems import distinct, not_checked
from ha.client.source.cib import read_cib
from ha.client.source.idle import await_idle
from ha.client.source.workers import require_running_cluster
from ha.client.status import drills
from ha.client.status.drills import Record
from ha.client.status.model import Finding
from ha.drill.model import Control, Outcome, Plan, Report, Subject
from ha.ipc.client import NotConnected
from ha.ipc.limits import MAX_PROGRAM_FRAME_BYTES
from ha.pe.model.cluster import Cluster
from ha.pe.model.document import CibError
from ha.pe.view import view_of
from ha.rmd.io.mode import haresources_mode
from ha.root import Root

DEFAULT_TIMEOUT_S = 600
ATTEMPTS = 3
IDLE_WAIT_S = 30
MAX_BATCH_BYTES = MAX_PROGRAM_FRAME_BYTES // 2

T = TypeVar("T")


def drill(root: Root, name: str | None = None, *, timeout_s: float = DEFAULT_TIMEOUT_S) -> Drill:
    """Drill all resources, or one with its members, and update the warnings of the status. Raises ClientError."""
    require_running_cluster("a drill")
    if haresources_mode(root):
        raise ClientError(Exit.UNIMPLEMENTED, "a drill needs the CRM, and this cluster runs in haresources mode")
    deadline = time.monotonic() + timeout_s
    for attempt in range(1, ATTEMPTS + 1):
        cluster = current_view(root)
        circumstances = circumstances_of(cluster, compares_nodes=name is None and not root.prefix)
        run = Run(root, tasks_of(cluster, name), deadline, circumstances=circumstances)
        if not run.is_interrupted or attempt == ATTEMPTS:
            break
        with ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED):
            await_idle(root, min(deadline, time.monotonic() + IDLE_WAIT_S))
    now_s, failed = int(time.time()), tuple(x for x, gap in run.gaps.items() if gap.code != drills.NEEDS_UPGRADE)
    record = run.recorded(drills.load(root), now_s)
    if name is None and not failed:
        record = replace(recording.only_for(record, run.tasks), drilled_at_s=now_s)
    drills.store(root, record)
    problems = distinct(problem for each in (*run.results, *run.node_results) for problem in each.problems)
    return Drill(tuple(run.results), tuple(problems), failed, tuple(run.node_results))


def current_view(root: Root, cib: bytes | None = None) -> Cluster:
    with ClientError.wrapping(CibError, Exit.CONFIGURATION, "the CIB cannot be read: "):
        return view_of(cib or read_cib(root, "ha"), int(time.time()))


class Run:
    """Creating it runs the drill. `budget_ms` limits validate-all on each node, except for the `urgent` resources."""

    def __init__(
        self, root: Root, tasks: Sequence[Task], deadline: float, budget_ms: int | None = None,
        urgent: Collection[str] = (), circumstances: Circumstances = Circumstances(),  # noqa: B008 (it is frozen)
    ) -> None:  # fmt: skip
        self._root, self._deadline, self._urgent = root, deadline, urgent
        self.tasks, self._circumstances, self._salt = tasks, circumstances, secrets.token_hex(16)
        nodes = list(dict.fromkeys((*(node for task in tasks for node in task.sites), *circumstances.machines)))
        self.gaps: dict[str, Gap] = unfit_nodes(root, nodes) if nodes else {}
        self.results: list[Result] = []
        self.node_results: list[Result] = []
        self.postponed: list[str] = []
        """The resources whose validate-all the budget did not cover."""
        self.processor_ms = 0
        """What the jobs of all nodes have cost."""
        batches = list(_batches(tasks, _largest_subject))
        for batch in batches:
            machines = circumstances.machines if batch is batches[0] else ()
            self._drill(batch, machines, None if budget_ms is None else budget_ms // len(batches))

    @property
    def is_interrupted(self) -> bool:
        return any(each.is_interrupted for each in self.gaps.values())

    def recorded(self, record: Record | None, now_s: int) -> Record:
        """Return the record with the results of this drill in place of the earlier ones."""
        record = recording.updated(record, self.tasks, self.results, self.gaps, now_s, self.postponed)
        return recording.with_nodes(record, self.node_results, self.gaps, now_s)

    def _drill(self, tasks: list[Task], machines: Sequence[str], budget_ms: int | None) -> None:
        subjects: dict[str, list[Subject]] = defaultdict(list, {node: [] for node in machines})
        for task in tasks:
            for node, site in task.sites.items():
                if site.is_running:  # validate-all could only fail where it does not matter
                    subjects[node].append(replace(site.subject, validation_timeout_ms=0, meta={}))
                else:
                    subjects[node].append(replace(site.subject, is_urgent=task.name in self._urgent))
        plan, began = replace(self._empty_plan(), budget_ms=budget_ms, wants_node=True), time.monotonic()
        reports = self._ask({node: replace(plan, subjects=tuple(each)) for node, each in subjects.items()})
        is_rolling = self._circumstances.is_rolling
        self.node_results += compare_nodes(machines, reports, time.monotonic() - began, is_rolling=is_rolling)
        pairs = ((task, node) for task in tasks for node in task.sites if node in reports)
        comparisons = {
            (task.name, node): Comparison(task, node, reports, is_rolling=is_rolling) for task, node in pairs
        }
        self.postponed += [name for (name, _), each in comparisons.items() if each.is_postponed]
        controls = self._run_controls(comparisons)
        differences = self._compare_uses(standbys_of(tasks, reports, comparisons), reports)
        for key, found in self._compare_servers(databases.database_tasks(tasks, reports), reports):
            differences[key] += found
        for task in tasks:
            for node, site in task.sites.items():
                if node in reports:
                    result = comparisons[task.name, node].result(
                        controls[task.name, node], differences[task.name, node]
                    )
                else:
                    item = not_checked(self.gaps[node].code, [task.name, node], self.gaps[node].reason)
                    result = Result(
                        task.name, node, "unchecked", site.is_running, unchecked=(item.text,), unchecked_items=(item,)
                    )
                self.results.append(result)
            self.results += [Result(task.name, node, "unchecked", notes=(why,)) for node, why in task.omitted.items()]

    def _run_controls(
        self, comparisons: dict[tuple[str, str], Comparison]
    ) -> dict[tuple[str, str], list[tuple[Control, Outcome]]]:
        """Return the controls of each comparison with their outcomes, as far as its reference has answered.

        The standbys of a resource need the same controls, which are run once.
        """
        wanted = [(key, each.reference or "", x) for key, each in comparisons.items() for x in each.controls()]
        distinct = {(node, msgspec.json.encode(control)): control for _, node, control in wanted}
        outcomes: dict[tuple[str, bytes], Outcome] = {}
        for batch in _batches(distinct, lambda each: len(each[1])):
            asked, plan = defaultdict(list), self._empty_plan()
            for each in batch:
                asked[each[0]].append(each)
            plans = {node: replace(plan, controls=tuple(distinct[x] for x in each)) for node, each in asked.items()}
            for node, report in self._ask(plans).items():
                outcomes.update(zip(asked[node], report.controls, strict=True))
        found = defaultdict(list)
        for key, node, control in wanted:
            if (outcome := outcomes.get((node, msgspec.json.encode(control)))) is not None:
                found[key].append((control, outcome))
        return found

    def _compare_uses(
        self, standbys: list[Standby], reports: dict[str, Report]
    ) -> dict[tuple[str, str], list[Finding | Note]]:
        """Return how each standby differs from the reference in what the running resource uses."""
        found: dict[tuple[str, str], list[Finding | Note]] = defaultdict(list)
        for batch in _batches(standbys, lambda each: len(msgspec.json.encode(each.use))):
            answers = self._ask(holdings_plans(batch, reports, self._empty_plan()))
            controls = self._ask(firewall_plans(batch, answers, self._empty_plan()))
            for each in batch:
                found[each.name, each.node] += each.differences(answers, controls, self._circumstances)
        return found

    def _compare_servers(
        self, tasks: list[Task], reports: dict[str, Report]
    ) -> Iterator[tuple[tuple[str, str], list[Finding]]]:
        """Yield what each node of a database lacks of the things that its primary has, by the resource and node."""
        primaries = self._ask(databases.primary_plans(tasks, reports, self._empty_plan()))
        replicas = self._ask(databases.replica_plans(tasks, reports, primaries, self._empty_plan()))
        for task in tasks:
            model = primaries.get(task.primary)
            for node in task.servers:
                own = model if node == task.primary else replicas.get(node)
                yield (task.name, node), list(databases.server_findings(task, node, model, own))

    def _empty_plan(self) -> Plan:
        """Return a plan whose programs get a third of the remaining time, which leaves enough for the controls."""
        return Plan(self._salt, int((self._deadline - time.monotonic()) * 1000 / 3))

    def _ask(self, plans: dict[str, Plan]) -> dict[str, Report]:
        answers = run_jobs(self._root, {node: plans[node] for node in plans if node not in self.gaps}, self._deadline)
        self.gaps |= {node: each for node, each in answers.items() if isinstance(each, Gap)}
        reports = {node: each for node, each in answers.items() if isinstance(each, Report)}
        self.processor_ms += sum(each.processor_ms for each in reports.values())
        return reports


def _largest_subject(task: Task) -> int:
    return max((len(msgspec.json.encode(each.subject)) for each in task.sites.values()), default=0)


def _batches(items: Iterable[T], size_of: Callable[[T], int]) -> Iterator[list[T]]:
    """Yield as many items at a time as fit into one request to each node. For most clusters, those are all."""
    batch: list[T] = []
    size = 0
    for item in items:
        more = size_of(item)
        if batch and size + more > MAX_BATCH_BYTES:
            yield batch
            batch, size = [], 0
        batch.append(item)
        size += more
    yield batch
