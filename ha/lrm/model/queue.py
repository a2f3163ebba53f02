# SPDX-License-Identifier: GPL-2.0-or-later
"""The state of one resource: its queue of tasks, its recurring operations and its history. Nothing here emits effects.

    waiting ──begin──► running ──end──► finished; the result is in the history
       └──withdraw──► cancelled

The operations of one resource run one at a time, in the order of their arrival.
"""

from __future__ import annotations

from collections import deque

from msgspec import Struct, field
from msgspec.structs import replace

from ha.lib.machine import Instant, Local
from ha.lrm.model import codes
from ha.lrm.model.peers import CONNECTD, STONITHD
from ha.lrm.model.records import RecurringRecord, ResourceRecord
from ha.lrm.msg import ARRIVES_FROM, FailingCheck, OperationResult, Resource, RunOperation

DEFAULT_TIMEOUT_MS = 20_000
"""The timeout of a request that gives none. Source: Pacemaker's default-action-timeout."""
MAX_RECENT_RESULTS = 8
"""The number of results that are kept for repeated requests. The crmd repeats only its latest ones."""

STATELESS_OPERATIONS = frozenset({"notify", "meta-data", "validate-all"})
"""The operations whose result says nothing about the state of the resource."""
KEEPS_RECURRING = STATELESS_OPERATIONS | {"monitor"}
"""The operations that do not change the resource's state.

Any other cancels the recurring operations, because a monitor for the old state would report the new one as a failure.
The scheduler then requests them again. Pacemaker's controller does the same.
"""

MERGEABLE = frozenset({"monitor", "start", "stop", "promote", "demote", "migrate_to", "migrate_from"})
"""The operations for which a second, equal request is merged with the pending one.

A second migrate_to would fail and cause a restart, since the resource has already left. Slow probes would pile up.
"""

ACTIVATIONS = frozenset({"start", "promote", "migrate_to", "migrate_from"})
"""The operations that make a resource active or promoted, on this node or another."""
STOPS = frozenset({"stop", "demote"})
STARTS = frozenset({"start", "migrate_from"})
RELOADS = frozenset({"reload", "reload-agent"})

STOP, STOP_AGAIN, CONFIRM = 1, 2, 3
"""The steps of a stop escalation (`Task.attempt`). A task that is not a stop always has the first."""

HAS_MIGRATED = "the resource has already migrated"
"""The reason given to a DC that did not know of the migration. The agent would report a failure instead."""

IS_STOPPING = "the resource is being stopped or removed"
WITHDRAWN = "the DC aborted the transition"
OVERTAKEN = "a stop was requested before the operation began"

RecurringKey = tuple[str, int]
"""The operation name and interval_ms, which identify a recurring operation within its resource."""


class Recurring(Struct, eq=False):
    """A recurring operation, such as a monitor."""

    request: RunOperation
    call_id: int
    last: OperationResult | None = None
    """The latest result that was reported to the crmd."""
    is_due_again: bool = False
    """It became due during a run, which may have checked too early. The next run then follows at once."""
    alive_at: Instant | None = None
    """The last sign of life for the next result: the end of the previous run, or the exit of a watched process."""
    ended_at: Instant | None = None
    """The end of the latest run under this lrmd."""
    took_ms: int = 0
    """How long that run took, or 0 if it has no exit code."""
    due_at: Instant | None = None
    """When the pending or the next run should begin, at the latest. None on a remote node, which has its own timers."""
    timeouts: int = 0
    """The latest runs that have timed out in a row, while that is tolerated."""
    process_ended_at: Instant | None = None
    """When the resource's watched process exited, until a run that began later has ended."""

    @property
    def key(self) -> RecurringKey:
        return (self.request.operation, self.request.interval_ms)


class Task(Struct, eq=False):
    """One run of an operation, waiting or running."""

    request: RunOperation
    call_id: int
    queued_ms: int
    serial: int
    """Orders the tasks of all resources by arrival."""
    recurring: Recurring | None = None
    """The recurring operation that this is a run of, or None for a one-shot operation."""
    job: str = ""
    """The job id, or "" until the task starts. An adopted task has one while it still waits."""
    begun_ms: int = 0
    discard: bool = False
    """The result is no longer wanted. The queue only waits for the agent to exit."""
    interrupted: bool = False
    """The agent is being killed to make way for another operation."""
    delayed: bool = False
    """Its start-delay, or the pause before its next attempt, has not passed. It keeps its place, and takes no slot."""
    retried_since: Instant | None = None
    """The end of its first attempt, if that has shown nothing about the resource (`ha.lrm.model.own_errors`)."""
    obstacle: str = ""
    """Why the latest such attempt has failed."""
    killed: bool = False
    """Its runner was killed for not finishing after the timeout."""
    attempt: int = STOP
    victims: int = 0
    """The number of processes that the stop escalation killed."""
    evidence: str = ""
    """The path of the stop escalation's evidence file."""

    @property
    def worker(self) -> Local | None:
        """The worker to which the operation is forwarded, or None if an agent runs it."""
        resource = self.request.resource
        if resource.agent_class == "stonith":
            return STONITHD
        return CONNECTD if resource.is_connection else None

    @property
    def can_be_interrupted(self) -> bool:
        return not self.interrupted and self.worker != STONITHD


class ResourceQueue(Struct, eq=False):
    """The tasks, recurring operations and results of one resource."""

    resource: Resource
    waiting: deque[Task] = field(default_factory=deque)
    running: Task | None = None
    recurring: dict[RecurringKey, Recurring] = {}
    last: OperationResult | None = None
    """The result of the latest one-shot operation that shows the resource's state."""
    last_failure: OperationResult | None = None
    recent: deque[OperationResult] = field(default_factory=lambda: deque(maxlen=MAX_RECENT_RESULTS))
    last_call_id: int = 0
    pending_cleanups: list[str] = []
    """The user_data of each ForgetResource that is answered when the running agent has exited."""
    has_migrated: bool = False
    """The latest operation moved the resource to another node. Cleared when a second migrate_to has been rejected."""
    runs_with: dict[str, str] | None = None
    """The parameters with which the resource was last started, reloaded or found running.

    It must be stopped with these, even if the configuration has changed since.
    """
    runs_by: Resource | None = None
    """The agent with which the resource was last started, reloaded or found running.

    The same agent must stop it, since another would wrongly report it as stopped.
    """
    check_failures: int = 0
    """How often the resource's check has failed in a row, since a monitor was last requested."""
    failing_check: FailingCheck | None = None
    """The last of those failures, while they do not count yet. It is void if `check_failures` is 0."""

    # Tasks -----------------------------------------------------------------------------------------------------------

    def begin(self, job: str, now: int) -> Task:
        assert self.running is None
        task = self.waiting.popleft()
        assert task.job in ("", job)
        task.job = job
        task.begun_ms = now
        self.running = task
        return task

    def end(self) -> Task:
        task = self.running
        assert task is not None
        self.running = None
        return task

    def put_back(self) -> None:
        """Return the running task to the head of the queue, to be started again."""
        task = self.end()
        task.job = ""
        self.waiting.appendleft(task)

    def withdraw(self, recurring: Recurring) -> None:
        """Remove a recurring operation and its waiting run.

        A run in progress continues, but its result is discarded.
        """
        assert self.recurring.get(recurring.key) is recurring
        del self.recurring[recurring.key]
        self.waiting = deque(task for task in self.waiting if task.recurring is not recurring)
        if self.running is not None and self.running.recurring is recurring:
            self.running.discard = True

    def tasks(self) -> list[Task]:
        """Return the running task and the waiting ones, in order."""
        return [*([self.running] if self.running else []), *self.waiting]

    def waiting_activations(self) -> list[Task]:
        """Return the waiting starts, promotions and migrations whose agents have not been started."""
        return [task for task in self.waiting if task.job == "" and task.request.operation in ACTIVATIONS]

    @property
    def is_stopping(self) -> bool:
        """Return True if the resource's latest state change, finished or pending, is a stop, or if a cleanup is
        pending.
        """
        told = [self.last.operation] if self.last is not None else []
        told += [task.request.operation for task in self.tasks() if task.request.operation not in KEEPS_RECURRING]
        return bool(self.pending_cleanups) or told[-1:] == ["stop"]

    def is_pending(self, recurring: Recurring) -> bool:
        """Return True if a run of the recurring operation is waiting or running."""
        return any(task.recurring is recurring for task in self.tasks())

    def has_accepted(self, request: RunOperation) -> bool:
        """Return True if an earlier copy of this request is waiting, running or registered as a recurring operation."""
        if not request.user_data:
            return False
        known = self.recurring.get((request.operation, request.interval_ms))
        if known is not None and known.request.user_data == request.user_data:
            return True
        return any(is_same_request(task.request, request) and not task.discard for task in self.tasks())

    def check_migration(self, request: RunOperation) -> str:
        """Return the reason to reject a migrate_to of a resource that has left this node or is stopping, or ""."""
        if request.operation != "migrate_to":
            return ""
        if self.running is None and self.has_migrated:
            self.has_migrated = False  # reject only once: if the scheduler insists, the agent decides
            return HAS_MIGRATED
        return IS_STOPPING if self.is_stopping else ""

    def merge(self, request: RunOperation) -> bool:
        """Merge the request with the latest pending task if that does the same work, and return True if it was merged.

        The task's result then answers the new request. The old one came from a former DC or an aborted transition.
        """
        last = next((task for task in reversed(self.waiting) if task.recurring is None), self.running)
        if (
            last is None
            or last.discard
            or request.operation not in MERGEABLE
            or not does_same_work(last.request, request)
        ):
            return False
        if request.interval_ms or (request.operation == "monitor" and last is self.running and self.pending_cleanups):
            return False  # a recurring operation restarts, and so does a probe whose result a cleanup will delete
        if _is_same_transition(last.request, request):
            return False  # the transition waits for both: two instances of a clone share one name here
        last.request = request
        return True

    # History ---------------------------------------------------------------------------------------------------------

    def find_result(self, request: RunOperation) -> OperationResult | None:
        """Return the result of an earlier copy of this request, or None."""
        if not request.user_data:
            return None
        known = self.recurring.get((request.operation, request.interval_ms))
        if known is not None and known.last is not None and known.request.user_data == request.user_data:
            return known.last
        return next((result for result in reversed(self.recent) if is_same_request(result, request)), None)

    def remember(self, result: OperationResult, recurring: Recurring | None) -> None:
        """Add a result to the history.

        A notification does not replace the start as the last operation, or a new DC would not know that the resource
        runs here.
        """
        if recurring is not None:
            recurring.last = result
        else:
            self.recent.append(result)
        if result.operation in STATELESS_OPERATIONS:
            return
        if recurring is None:
            self._remember_parameters(result)
            self.last = result
            self.has_migrated = result.operation == "migrate_to" and not is_failure(result)
        if is_failure(result):
            self.last_failure = result

    def _remember_parameters(self, result: OperationResult) -> None:
        """Update `runs_with` and `runs_by` from a one-shot result."""
        went_well = result.status == "done" and result.rc in codes.NO_FAILURES
        if went_well and (result.operation == "stop" or result.rc == codes.NOT_RUNNING):
            self.runs_with = self.runs_by = None
        elif result.operation in STARTS or (went_well and result.operation in RELOADS | {"monitor"}):
            self.runs_with, self.runs_by = result.parameters, result.resource

    def agent_and_parameters(self, request: RunOperation) -> tuple[Resource, dict[str, str]]:
        """Return the agent and parameters for a request.

        A stop or demote uses those that the resource was started with.
        """
        if request.operation not in STOPS or self.runs_with is None:
            return request.resource, request.parameters
        return self.runs_by or request.resource, self.runs_with

    @property
    def is_promoted(self) -> bool:
        """Return True if the last one-shot operation shows the resource as promoted."""
        last = self.last
        if last is None or last.status != "done":
            return False
        stays = last.rc == codes.SUCCESS and (last.operation == "promote" or last.promoted)
        return stays or last.rc in (codes.RUNNING_PROMOTED, codes.DEGRADED_PROMOTED)

    def clear_history(self) -> None:
        self.runs_with = self.runs_by = None
        self.last = None
        self.last_failure = None
        self.recent.clear()

    def results(self) -> list[OperationResult]:
        """Return the last one-shot result, the last failure and the last result of each recurring operation, by call
        id.
        """
        current = [self.last, *(recurring.last for recurring in self.recurring.values())]
        results = [result for result in current if result is not None]
        if self.last_failure is not None and self.last_failure not in results:
            results.insert(0, replace(self.last_failure, is_past=True))
        return sorted(results, key=lambda result: (result.call_id, result.operation, result.interval_ms))

    def newest_change_s(self) -> int:
        """Return the latest `last_rc_change_s` of the resource's results, or 0 if it has none."""
        return max((result.last_rc_change_s for result in self.results()), default=0)

    def unreported(self) -> list[RunOperation]:
        """Return the requests without a result: pending one-shot operations, and recurring ones before their first
        result.
        """
        requests = [task.request for task in self.tasks() if task.recurring is None and not task.discard]
        return requests + [known.request for _, known in sorted(self.recurring.items()) if known.last is None]

    def record(self) -> ResourceRecord:
        return ResourceRecord(
            resource=self.resource,
            last=self.last,
            last_failure=self.last_failure,
            recurring=[
                RecurringRecord(order=known.request, call_id=known.call_id, last=known.last, timeouts=known.timeouts)
                for _, known in sorted(self.recurring.items())
            ],
            recent=list(self.recent),
            call_id=self.last_call_id,
            runs_with=self.runs_with,
            runs_by=self.runs_by,
            check_failures=self.check_failures,
            failing_check=self.failing_check,
        )

    @classmethod
    def restore(cls, record: ResourceRecord) -> ResourceQueue:
        queue = cls(record.resource, last=record.last, last_failure=record.last_failure, last_call_id=record.call_id)
        queue.recent.extend(record.recent)
        queue.runs_with, queue.runs_by = record.runs_with, record.runs_by
        queue.check_failures, queue.failing_check = record.check_failures, record.failing_check
        if record.runs_with is None:
            for result in record.recent:  # an older lrmd, upgraded in place, saved the parameters only there
                queue._remember_parameters(result)
        for kept in record.recurring:
            known = Recurring(kept.order, kept.call_id, kept.last, timeouts=kept.timeouts)
            queue.recurring[known.key] = known
        return queue


def timeout_ms(request: RunOperation) -> int:
    return request.timeout_ms or DEFAULT_TIMEOUT_MS


def is_same_request(one: RunOperation | OperationResult, other: RunOperation) -> bool:
    """Return True if both belong to the same request. The operation is compared too, in case user_data is reused."""
    return (one.user_data, one.operation, one.interval_ms) == (other.user_data, other.operation, other.interval_ms)


def does_same_work(one: RunOperation, other: RunOperation) -> bool:
    """Return True if both requests would call the agent in the same way, whichever transition they belong to."""
    return (one.operation, one.interval_ms, one.resource, one.parameters, _peers(one)) == (
        other.operation, other.interval_ms, other.resource, other.parameters, _peers(other))  # fmt: skip


def _is_same_transition(one: RunOperation, other: RunOperation) -> bool:
    """Return True if the transition keys (ACTION:TRANSITION:RC:DC) of both requests name the same transition."""
    return ":" in one.user_data and one.user_data.split(":")[1::2] == other.user_data.split(":")[1::2]


def _peers(request: RunOperation) -> tuple[str, ...]:
    """Return the source and target of a migration. For other operations, return the node from which one may arrive."""
    if not request.operation.startswith("migrate_"):
        return (request.meta.get(ARRIVES_FROM, ""),)
    return tuple(request.meta.get(name, "") for name in ("migrate_source", "migrate_target"))


def is_failure(result: OperationResult) -> bool:
    """Return True if the result differs from the scheduler's expectation (op_target_rc), or is an error without one."""
    if result.status == "cancelled":
        return False
    if result.status != "done":
        return True
    expected = result.meta.get("op_target_rc") or result.meta.get("CRM_meta_op_target_rc", "")
    if expected.isascii() and expected.isdigit():
        return codes.WITHOUT_DEGRADATION.get(result.rc, result.rc) != int(expected)
    return result.rc not in codes.NO_FAILURES
