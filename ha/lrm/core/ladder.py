# SPDX-License-Identifier: GPL-2.0-or-later
"""What is tried when a stop has failed, before its failure is told and the node is fenced for it.

    stop fails ──► evidence kept ──► SIGKILL to its processes, when allowed ──► stop ──► monitor says 7: stopped
                        │                     │                                  │           │
                        └──── not allowed ────┴──── some survive ────────────────┴───────────┴──► the failure is told

The kill must be allowed by the stop operation's attribute `kill-if-stop-fails` (default no): only who knows the
service can say that its processes may be killed. Whatever is tried, what is told in the end is an agent's word. All of
it is one operation to the crmd, and ends well within the cluster-delay (60 s) that the transition engine grants beyond
the timeout.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language.values import is_true
from ha.lrm.core.jobs import Jobs
from ha.lrm.core.queue import CONFIRM, STOP, STOP_AGAIN, Task
from ha.lrm.model import codes
from ha.lrm.model.execution import AgentResult, EvidenceKept, GatherEvidence, KillProcesses, ProcessesKilled
from ha.machine import Execute, Outbox

MAX_RETRY_TIMEOUT_MS = 10_000
"""Of the second stop and of the monitor after it: what was slow to end has been killed."""

PATIENCE_MS = 10_000
"""With evidence and kill together: both may hang on what the stop hung on, a dead disk say."""

POLICY = "kill_if_stop_fails"


def is_failed_stop(task: Task, outcome: AgentResult) -> bool:
    order = task.order
    if order.operation != "stop" or order.interval_ms or order.resource.agent_class in ("stonith", "systemd"):
        return False  # systemd climbs a ladder of its own
    if outcome.status in ("not installed", "invalid", "cancelled") or outcome.revoked:
        return False
    return task.killed or outcome.status != "done" or outcome.rc != codes.SUCCESS


def may_kill(task: Task) -> bool:
    return any(
        name.removeprefix("CRM_meta_").replace("-", "_") == POLICY and is_true(value)
        for given in (task.order.meta, task.order.parameters)
        for name, value in sorted(given.items())
    )


def evidence_text(task: Task, outcome: AgentResult) -> str:
    """The head of the evidence file. Parameters are left out: they hold passwords."""
    return (
        f"stop of {task.order.resource.id} failed: {outcome.status}, rc {outcome.rc}, {outcome.exec_ms} ms\n"
        f"reason: {outcome.exit_reason or '-'}\noutput:\n{outcome.output or '-'}"
    )


class StopLadder:
    def __init__(self, outbox: Outbox, jobs: Jobs) -> None:
        self._outbox = outbox
        self._jobs = jobs
        self._failed: dict[str, tuple[Task, AgentResult]] = {}  # job -> its failed stop, while evidence is taken

    def climb(self, job: str, task: Task, outcome: AgentResult) -> bool:
        if task.attempt == STOP and is_failed_stop(task, outcome):
            self._failed[job] = (task, outcome)
            gather = GatherEvidence(resource_id=task.order.resource.id, text=evidence_text(task, outcome))
            self._outbox.disarm(f"guard {job}")
            self._outbox.emit(Execute(f"evidence {job}", gather))
            self._outbox.arm_in(f"guard {job}", PATIENCE_MS)
            return True
        if task.attempt == STOP_AGAIN and not is_failed_stop(task, outcome):
            self._outbox.disarm(f"guard {job}")
            self._jobs.try_again(job, "monitor", CONFIRM, _retry_timeout_ms(task))
            return True
        return False

    def verdict(self, task: Task, outcome: AgentResult) -> AgentResult:
        """What is told of a job's end at the rung where it ended."""
        if task.attempt == STOP:
            return outcome
        text = f"its {task.victims} processes were killed after a failed stop; evidence in {task.evidence}"
        if task.attempt == CONFIRM and outcome.status == "done" and outcome.rc == codes.NOT_RUNNING:
            return replace(outcome, rc=codes.SUCCESS, exit_reason=f"stopped only after escalation: {text}")
        said = f"{outcome.status}, rc {outcome.rc}" + (f" ({outcome.exit_reason})" if outcome.exit_reason else "")
        asked = "monitor" if task.attempt == CONFIRM else "stop"
        rc = outcome.rc if asked == "stop" else codes.ERR_GENERIC
        return replace(outcome, rc=rc, exit_reason=f"not stopped, although {text}: {asked} returned {said}")

    def overdue(self, job: str) -> AgentResult | None:
        """Evidence or kill hangs: the failure is told without. None when the job is at neither."""
        if job not in self._failed:
            return None
        task, outcome = self._failed.pop(job)
        text = f"cannot inspect the processes of {task.order.resource.id} within {PATIENCE_MS} ms"
        self._outbox.log("error", text)
        return outcome

    def evidence_kept(self, job: str, kept: EvidenceKept | OSError) -> AgentResult | None:
        if job not in self._failed:
            return None  # the time limit has passed
        task, outcome = self._failed[job]
        resource_id = task.order.resource.id
        if isinstance(kept, OSError):
            self._outbox.log("error", f"cannot save evidence of the failed stop of {resource_id}: {kept}")
        else:
            task.evidence = kept.path
            text = f"stop of {resource_id} failed: {kept.members} of its processes remain; evidence in {kept.path}"
            self._outbox.log("warning", text)
        if not may_kill(task):
            del self._failed[job]
            return outcome
        self._outbox.emit(Execute(f"slay {job}", KillProcesses(resource_id=resource_id)))
        return None

    def killed(self, job: str, result: ProcessesKilled | OSError) -> AgentResult | None:
        if job not in self._failed:
            return None  # the time limit has passed
        task, outcome = self._failed.pop(job)
        resource_id = task.order.resource.id
        if isinstance(result, OSError) or result.left:
            text = str(result) if isinstance(result, OSError) else f"{result.killed} killed, {result.left} remain"
            self._outbox.log("error", f"cannot kill all processes of {resource_id}: {text}")
            return outcome
        task.victims = result.killed
        task.killed = False
        self._outbox.log("warning", f"killed {result.killed} processes of {resource_id}; retrying the stop")
        self._jobs.try_again(job, "stop", STOP_AGAIN, _retry_timeout_ms(task))
        return None


def _retry_timeout_ms(task: Task) -> int:
    return min(task.order.timeout_ms or MAX_RETRY_TIMEOUT_MS, MAX_RETRY_TIMEOUT_MS)
