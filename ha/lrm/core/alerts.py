# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs alert agents in the order in which the crmd requested them, a few at a time.

Alerts have their own queue and their own limit, so an alert agent that hangs never delays a resource. If the queue is
full, further alerts are dropped and their number is logged.

The reviews of the shipped agents have a second queue. At most one runs and one waits for each receiver, so a receiver
that hangs takes one place, and gets its messages in order.

The last outcome for each recipient is kept for lrmd's account, from which the status warns of an agent that fails.
"""

from __future__ import annotations

from collections import deque

from ha.lib.machine import Execute, Instant, Level, Outbox
from ha.lib.masking import RECIPIENT, mask_value
from ha.lrm.model.alert_calls import agent_request, failure_of
from ha.lrm.model.alerts import REVIEW_FAILED, settings_of
from ha.lrm.model.execution import AgentResult, KillAgent
from ha.lrm.msg import AlertOutcome, RunAlert

MAX_PARALLEL = 4
MAX_PARALLEL_REVIEWS = 8
MAX_WAITING = 1_000
MAX_OUTCOMES = 200
MAX_REASON_LENGTH = 300
MAX_TIMEOUT_MS = 24 * 3_600_000
GUARD_MARGIN_MS = 5_000
"""If a runner has not finished this long after its agent's timeout, it is killed."""
ALERT_TIMER = "alert "


class Alerts:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._incarnation = ""
        self._serial = 0
        self._waiting: deque[RunAlert] = deque()
        self._waiting_reviews: dict[str, RunAlert] = {}
        self._running: dict[str, RunAlert] = {}
        self._dropped = 0
        self._outcomes: dict[str, tuple[Instant, str]] = {}
        """The time and the error of the last call, by its settings. The oldest is first."""

    def on_started(self, incarnation: str) -> None:
        self._incarnation = incarnation

    def run(self, message: RunAlert) -> None:
        """Queue a call of an alert agent, or drop it if the queue is full."""
        if receiver := _receiver(message):
            self._waiting_reviews[receiver] = message
            self._start_waiting()
            return
        if len(self._waiting) >= MAX_WAITING:
            self._dropped += 1
            if self._dropped > 1:
                return
            self._outbox.log(
                "warning", f"dropping alert {message.alert}: {MAX_WAITING} calls of alert agents are already queued"
            )
            return
        self._waiting.append(message)
        self._start_waiting()

    def _take_next(self) -> RunAlert | None:
        """Remove and return a queued call that may start now."""
        reviewing = set(map(_receiver, self._running.values())) - {""}
        if self._waiting and len(self._running) - len(reviewing) < MAX_PARALLEL:
            return self._waiting.popleft()
        ready = [receiver for receiver in self._waiting_reviews if receiver not in reviewing]
        return self._waiting_reviews.pop(ready[0]) if ready and len(reviewing) < MAX_PARALLEL_REVIEWS else None

    def _start_waiting(self) -> None:
        while (message := self._take_next()) is not None:
            self._serial += 1
            job = f"alert-{self._incarnation}.{self._serial}"
            self._running[job] = message
            timeout_ms = min(max(message.timeout_ms, 1), MAX_TIMEOUT_MS)
            self._outbox.arm_in(f"{ALERT_TIMER}{job}", timeout_ms + GUARD_MARGIN_MS)
            self._outbox.emit(Execute(f"alert {job}", agent_request(message, job, timeout_ms)))
        if self._dropped and not self._waiting:
            self._outbox.log(
                "warning", f"{self._dropped} calls of alert agents were dropped because the queue was full"
            )
            self._dropped = 0

    def on_job_ended(self, job: str, outcome: AgentResult) -> None:
        message = self._running.pop(job)
        self._outbox.disarm(f"{ALERT_TIMER}{job}")
        self._outbox.log(*_log_line(message, outcome))
        self._keep_outcome(message, outcome)
        self._start_waiting()

    def _keep_outcome(self, message: RunAlert, outcome: AgentResult) -> None:
        self._outcomes.pop(settings := settings_of(message), None)
        if _receiver(message) and outcome.status == "done" and outcome.rc in (0, REVIEW_FAILED):
            return  # most reviews deliver nothing, and the agent records the outcome of those that do
        self._outcomes[settings] = self._outbox.now, failure_of(outcome)[:MAX_REASON_LENGTH]
        if len(self._outcomes) > MAX_OUTCOMES:
            del self._outcomes[next(iter(self._outcomes))]

    def outcomes(self, now: Instant) -> list[AlertOutcome]:
        return [AlertOutcome(settings=key, age_ms=now - at, error=error) for key, (at, error) in self._outcomes.items()]

    def on_overdue(self, job: str) -> None:
        """Kill a runner that has not finished although its agent's timeout is long past."""
        if job not in self._running:
            return  # the timer fired just before it was disarmed
        alert = self._running[job].alert
        text = f"alert {alert}: killing its runner, which has not responded {GUARD_MARGIN_MS} ms after the timeout"
        self._outbox.log("error", text)
        self._outbox.emit(Execute(f"kill {job}", KillAgent(job=job)))


def _receiver(message: RunAlert) -> str:
    """Return the receiver of a review, or "" for the call of another agent."""
    return message.environment.get("CRM_alert_receiver", "")


def _log_line(message: RunAlert, outcome: AgentResult) -> tuple[Level, str]:
    """Return the level and text of the log line for a finished alert agent."""
    recipient = message.environment.get("CRM_alert_recipient", "")
    name = f"alert {message.alert}" + (f" to {mask_value(RECIPIENT, recipient)}" if recipient else "")
    what = message.environment.get("CRM_alert_kind", "")
    if outcome.status == "done" and outcome.rc == 0:
        return ("debug", f"{name} ({what}): {outcome.exec_ms} ms")
    details = outcome.exit_reason or outcome.output.rpartition("\n")[2]
    return (
        "warning",
        f"{name} ({what}): {message.path} failed ({outcome.status}, rc {outcome.rc})"
        + (f": {details}" if details else ""),
    )
