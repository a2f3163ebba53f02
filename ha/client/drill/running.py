# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs one drill: asks the nodes for their facts, then the references for the controls, and records the findings."""

from __future__ import annotations

import secrets
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from typing import TypeVar

import msgspec
from msgspec.structs import replace

from ha.client.drill import recording
from ha.client.drill.asking import Gap, run_jobs, unfit_nodes
from ha.client.drill.judging import Comparison
from ha.client.drill.model import Drill, Result
from ha.client.drill.tasks import Task, tasks_of
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.problems import not_checked
from ha.client.source.cib import read_cib
from ha.client.source.idle import await_idle
from ha.client.source.workers import require_running_cluster
from ha.client.status import drills
from ha.drill.model import Control, Outcome, Plan, Report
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
        run = Run(root, tasks_of(current_view(root), name), deadline)
        if not run.is_interrupted or attempt == ATTEMPTS:
            break
        with ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED):
            await_idle(root, min(deadline, time.monotonic() + IDLE_WAIT_S))
    now_s, failed = int(time.time()), tuple(x for x, gap in run.gaps.items() if gap.code != drills.NEEDS_UPGRADE)
    record = recording.updated(drills.load(root), run.tasks, run.results, run.gaps, now_s)
    if name is None and not failed:
        record = replace(recording.only_for(record, run.tasks), drilled_at_s=now_s)
    drills.store(root, record)
    return Drill(tuple(run.results), tuple(problem for each in run.results for problem in each.problems), failed)


def current_view(root: Root, cib: bytes | None = None) -> Cluster:
    with ClientError.wrapping(CibError, Exit.CONFIGURATION, "the CIB cannot be read: "):
        return view_of(cib or read_cib(root, "ha"), int(time.time()))


class Run:
    """Creating it runs the drill. `budget_ms` limits validate-all on each node, except for the `urgent` resources."""

    def __init__(
        self, root: Root, tasks: Sequence[Task], deadline: float, budget_ms: int | None = None,
        urgent: Collection[str] = (),
    ) -> None:  # fmt: skip
        self._root, self._deadline, self._urgent = root, deadline, urgent
        self.tasks = tasks
        nodes = list(dict.fromkeys(node for task in tasks for node in task.sites))
        self.gaps: dict[str, Gap] = unfit_nodes(root, nodes) if nodes else {}
        self.results: list[Result] = []
        self.postponed: list[str] = []
        """The resources whose validate-all the budget did not cover."""
        self.processor_ms = 0
        """What the jobs of all nodes have cost."""
        batches = list(_batches(tasks, _largest_subject))
        for batch in batches:
            self._drill(batch, None if budget_ms is None else budget_ms // len(batches))

    @property
    def is_interrupted(self) -> bool:
        return any(each.is_interrupted for each in self.gaps.values())

    def _drill(self, tasks: list[Task], budget_ms: int | None) -> None:
        subjects = defaultdict(list)
        for task in tasks:
            for node, site in task.sites.items():
                if site.is_running:  # validate-all could only fail where it does not matter
                    subjects[node].append(replace(site.subject, validation_timeout_ms=0, meta={}))
                else:
                    subjects[node].append(replace(site.subject, is_urgent=task.name in self._urgent))
        plan = replace(self._empty_plan(), budget_ms=budget_ms)
        reports = self._ask({node: replace(plan, subjects=tuple(each)) for node, each in subjects.items()})
        pairs = ((task, node) for task in tasks for node in task.sites if node in reports)
        comparisons = {(task.name, node): Comparison(task, node, reports) for task, node in pairs}
        self.postponed += [name for (name, _), each in comparisons.items() if each.is_postponed]
        controls = self._run_controls(comparisons)
        for task in tasks:
            for node, site in task.sites.items():
                if node in reports:
                    result = comparisons[task.name, node].result(controls[task.name, node])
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

    def _empty_plan(self) -> Plan:
        """Return a plan whose programs get a third of the remaining time, which leaves enough for the controls."""
        return Plan(secrets.token_hex(16), int((self._deadline - time.monotonic()) * 1000 / 3))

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
