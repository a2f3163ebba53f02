# SPDX-License-Identifier: GPL-2.0-or-later
"""Stop escalation: tries to recover from a failed stop before it is reported and the node is fenced.

    stop fails ──► save evidence ──► SIGKILL the processes ──► stop again ──► monitor says "not running" ──► success

If the kill is not allowed or any step fails, the stop is reported as failed. The kill needs the stop operation's
attribute `kill-if-stop-fails`, because only the operator knows whether it is safe for the service. Success always comes
from the agent, never from the kill alone.

The crmd sees a single operation. It ends well within the cluster-delay (60 s) that the transition engine allows beyond
the timeout.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language.values import is_true
from ha.lib.machine import Execute, Outbox
from ha.lrm.core.jobs import Jobs
from ha.lrm.model import codes
from ha.lrm.model.execution import AgentResult, EvidenceKept, GatherEvidence, KillProcesses, ProcessesKilled
from ha.lrm.model.queue import CONFIRM, STOP, STOP_AGAIN, Task
from ha.lrm.model.units import unit_name
from ha.lrm.msg import Resource

MAX_RETRY_TIMEOUT_MS = 10_000
"""The longest timeout of the second stop and the monitor. It is short, because the processes are already killed."""

INSPECTION_TIMEOUT_MS = 10_000
"""The time for saving evidence and killing together.

Both can hang on the same cause as the stop, such as a dead disk.
"""

KILL_ATTRIBUTE = "kill_if_stop_fails"


def is_failed_stop(task: Task, outcome: AgentResult) -> bool:
    """Return True if the task is a failed stop of a service on this node, which an escalation follows."""
    request = task.request
    if request.operation != "stop" or request.interval_ms or task.worker:
        return False
    if outcome.status in ("not installed", "invalid", "cancelled") or outcome.revoked:
        return False
    return task.killed or outcome.status != "done" or outcome.rc != codes.SUCCESS


def may_kill(task: Task) -> bool:
    """Return True if the stop has kill-if-stop-fails set, as a meta attribute or a parameter."""
    if task.request.resource.agent_class == "systemd":
        return False  # the unit's KillMode and SendSIGKILL decide that
    return any(
        name.removeprefix("CRM_meta_").replace("-", "_") == KILL_ATTRIBUTE and is_true(value)
        for given in (task.request.meta, task.request.parameters)
        for name, value in sorted(given.items())
    )


def evidence_text(task: Task, outcome: AgentResult) -> str:
    """Return the beginning of the file that documents a failed stop: its result and the agent's output.

    Parameters are left out, because they can contain passwords.
    """
    return (
        f"stop of {task.request.resource.id} failed: {outcome.status}, rc {outcome.rc}, {outcome.exec_ms} ms\n"
        f"reason: {outcome.exit_reason or '-'}\noutput:\n{outcome.output or '-'}"
    )


class StopEscalation:
    def __init__(self, outbox: Outbox, jobs: Jobs) -> None:
        self._outbox = outbox
        self._jobs = jobs
        self._failed: dict[str, tuple[Task, AgentResult]] = {}
        """By job id: the task and result of each failed stop whose evidence or kill is in progress."""

    def escalate(self, job: str, task: Task, outcome: AgentResult) -> bool:
        """Start the next escalation step after a job has ended.

        Return False if there is none and the result is final.
        """
        if task.attempt == STOP and is_failed_stop(task, outcome):
            self._failed[job] = (task, outcome)
            resource = task.request.resource
            gather = GatherEvidence(
                resource_id=resource.id, text=evidence_text(task, outcome), unit=_unit_of(resource), job=job
            )
            self._outbox.disarm(f"guard {job}")
            self._outbox.emit(Execute(f"evidence {job}", gather))
            self._outbox.arm_in(f"guard {job}", INSPECTION_TIMEOUT_MS)
            return True
        if task.attempt == STOP_AGAIN and not is_failed_stop(task, outcome):
            self._outbox.disarm(f"guard {job}")
            self._jobs.run_next_step(job, "monitor", CONFIRM, _retry_timeout_ms(task))
            return True
        return False

    def final_result(self, task: Task, outcome: AgentResult) -> AgentResult:
        """Return the result to report for the stop, given the outcome of its last escalation step."""
        if task.attempt == STOP:
            return outcome
        text = f"its {task.victims} processes were killed after a failed stop; evidence in {task.evidence}"
        if task.attempt == CONFIRM and outcome.status == "done" and outcome.rc == codes.NOT_RUNNING:
            return replace(outcome, rc=codes.SUCCESS, exit_reason=f"stopped only after escalation: {text}")
        details = f"{outcome.status}, rc {outcome.rc}" + (f" ({outcome.exit_reason})" if outcome.exit_reason else "")
        asked = "monitor" if task.attempt == CONFIRM else "stop"
        rc = outcome.rc if asked == "stop" else codes.ERR_GENERIC
        return replace(outcome, rc=rc, exit_reason=f"not stopped, although {text}: {asked} returned {details}")

    def on_overdue(self, job: str) -> AgentResult | None:
        """Give up an evidence or kill step that hangs, and return the failed stop's result.

        Return None for any other job.
        """
        if job not in self._failed:
            return None
        task, outcome = self._failed.pop(job)
        text = f"cannot inspect the processes of {task.request.resource.id} within {INSPECTION_TIMEOUT_MS} ms"
        self._outbox.log("error", text)
        return outcome

    def on_evidence_saved(self, job: str, kept: EvidenceKept | OSError) -> AgentResult | None:
        """Continue the escalation by killing the resource's processes.

        If the kill is not allowed, return the failed stop's result instead.
        """
        if job not in self._failed:
            return None  # the time limit has passed
        task, outcome = self._failed[job]
        resource_id = task.request.resource.id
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

    def on_processes_killed(self, job: str, result: ProcessesKilled | OSError) -> AgentResult | None:
        """Retry the stop and return None, or return the failed stop's result if any process has survived."""
        if job not in self._failed:
            return None  # the time limit has passed
        task, outcome = self._failed.pop(job)
        resource_id = task.request.resource.id
        if isinstance(result, OSError) or result.left:
            text = str(result) if isinstance(result, OSError) else f"{result.killed} killed, {result.left} remain"
            self._outbox.log("error", f"cannot kill all processes of {resource_id}: {text}")
            return outcome
        task.victims = result.killed
        task.killed = False
        self._outbox.log("warning", f"killed {result.killed} processes of {resource_id}; retrying the stop")
        self._jobs.run_next_step(job, "stop", STOP_AGAIN, _retry_timeout_ms(task))
        return None


def _unit_of(resource: Resource) -> str:
    """Return the name of the systemd unit that the resource may be, or ""."""
    try:
        return unit_name(resource.agent_type) if resource.agent_class in ("systemd", "service") else ""
    except ValueError:
        return ""  # an init script may have any name


def _retry_timeout_ms(task: Task) -> int:
    return min(task.request.timeout_ms or MAX_RETRY_TIMEOUT_MS, MAX_RETRY_TIMEOUT_MS)
