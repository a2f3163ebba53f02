# SPDX-License-Identifier: GPL-2.0-or-later
"""Tries checks that are about to be configured, once each, with the adapter that runs them later.

A trial takes no slot, and touches no resource's queue or history. It therefore never delays an operation, and its
failure counts for nothing. A restarted lrmd kills the attempts.
"""

from __future__ import annotations

from collections import deque

from msgspec import Struct

from ha.cib.language.checks import CheckError, check_from
from ha.lib.machine import Execute, Outbox
from ha.lrm.core.jobs import Jobs
from ha.lrm.model.execution import CHECK_JOB_PREFIX, CheckResult, RunCheck
from ha.lrm.model.peers import CRMD
from ha.lrm.msg import CheckOutcome, CheckTrialsEnded, RunCheckTrials

MAX_PARALLEL = 8
"""The most checks that run at once. An examination starts no process, and does not wait for its turn."""


class _Batch(Struct, eq=False):
    """The trials of one request."""

    request: RunCheckTrials
    outcomes: dict[int, CheckOutcome]
    """By the index of the trial."""


class _Attempt(Struct, frozen=True):
    batch_id: str
    index: int
    run: RunCheck


def _outcome(result: CheckResult) -> CheckOutcome:
    if not result.failure:
        return CheckOutcome("passed")
    if result.is_own_error:
        return CheckOutcome("unknown", result.failure)
    return CheckOutcome("cannot run" if result.is_permanent else "failed", result.failure)


class CheckTrials:
    def __init__(self, outbox: Outbox, jobs: Jobs) -> None:
        self._outbox = outbox
        self._jobs = jobs
        self._batches: dict[str, _Batch] = {}
        self._waiting: deque[_Attempt] = deque()
        self._running: dict[str, _Attempt] = {}
        """By job id."""

    def begin(self, request: RunCheckTrials) -> None:
        batch_id = self._jobs.new_job_id()
        batch = self._batches[batch_id] = _Batch(request, {})
        self._outbox.arm_in(f"check-trial {batch_id}", request.within_ms)
        for index, trial in enumerate(request.trials):
            try:
                check = check_from(trial.values)
            except CheckError as error:
                batch.outcomes[index] = CheckOutcome("cannot run", str(error))
                continue
            job = CHECK_JOB_PREFIX + self._jobs.new_job_id()
            run = RunCheck(job=job, resource_id=trial.resource_id, check=check, is_examination=trial.is_examination)
            (self._start if trial.is_examination else self._waiting.append)(_Attempt(batch_id, index, run))
        self._proceed(batch_id)

    def on_result(self, job: str, result: CheckResult) -> None:
        attempt = self._running.pop(job, None)
        if attempt is None:
            return  # it was abandoned
        self._batches[attempt.batch_id].outcomes[attempt.index] = _outcome(result)
        self._proceed(attempt.batch_id)

    def on_deadline(self, batch_id: str) -> None:
        """Kill or drop the unfinished attempts of a request, and answer it."""
        batch = self._batches.get(batch_id)
        if batch is None:
            return  # the timer fired just before it was disarmed
        self._abandon(batch_id)
        late = CheckOutcome("unknown", f"no result within {batch.request.within_ms / 1000:g} s")
        batch.outcomes = dict.fromkeys(range(len(batch.request.trials)), late) | batch.outcomes
        self._proceed(batch_id)

    def on_crmd_lost(self) -> None:
        """Drop all requests. The next crmd uses the same serials, and must not get their answers."""
        while self._batches:
            batch_id, _ = self._batches.popitem()
            self._outbox.disarm(f"check-trial {batch_id}")
            self._abandon(batch_id)

    def _abandon(self, batch_id: str) -> None:
        self._waiting = deque(each for each in self._waiting if each.batch_id != batch_id)
        for job in [job for job, each in self._running.items() if each.batch_id == batch_id]:
            del self._running[job]
            self._jobs.kill(job)

    def _proceed(self, batch_id: str) -> None:
        """Answer a request if all its trials have ended, and start waiting attempts."""
        request, outcomes = self._batches[batch_id].request, self._batches[batch_id].outcomes
        if len(outcomes) == len(request.trials):
            del self._batches[batch_id]
            self._outbox.disarm(f"check-trial {batch_id}")
            ordered = tuple(outcomes[index] for index in sorted(outcomes))
            self._outbox.send(CRMD, CheckTrialsEnded(serial=request.serial, outcomes=ordered))
        while self._waiting and len(self._running) < MAX_PARALLEL:
            self._start(self._waiting.popleft())

    def _start(self, attempt: _Attempt) -> None:
        self._running[attempt.run.job] = attempt
        self._outbox.emit(Execute(f"check-trial {attempt.run.job}", attempt.run))
