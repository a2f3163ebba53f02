# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when toolsd calls each producer of the slow checks of readiness.

Problem. The checks must follow changes within seconds, but must not delay a recovery or load a node.

Rules:

* A producer is wanted after a change of the CIB, and when the time that it asked for is over.
* It starts once the CIB is quiet, or after MAX_UNQUIET_MS. Its process then asks the DC, and exits unless that is idle.
* A change of the CIB may begin a recovery, so it gives the running processes the lowest priority. Killing them would
  starve the producers in a cluster whose attributes keep changing.
* Each producer has its own process, time limit and share of the processor, so none waits for another.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ha.lib.machine import Effect, Event, Execute, Finished, Fired, Instant, Outbox, Started, Stopping, Wall
from ha.toolsd.model import (
    Busy,
    Demote,
    Exit,
    Failed,
    Kill,
    NotDc,
    Producer,
    Refreshed,
    Run,
    Sample,
    TakeSample,
    Upgraded,
)

SAMPLE_MS = 1_200
"""The interval of samples while a producer waits. The CIB is quiet if it is unchanged for this long."""
IDLE_SAMPLE_MS = 2_400
RUNNING_SAMPLE_MS = 200
"""The interval while a process has yet to be demoted."""
FILES_SAMPLE_MS = 4_800
MAX_UNQUIET_MS = 30_000
BUSY_RETRY_MS = 2_000
"""After one producer has found the cluster busy, none starts for this long."""
FIRST_RETRY_MS = 5_000
"""The wait after a failure. It doubles with each further one."""
MAX_RETRY_MS = 300_000
CPU_PERCENT = 2
"""The share of one core that a producer may use on average."""
CPU_BURST_MS = 5_000
"""The processor time that a producer may use in advance of its share."""
MEMBER_DELAY_MS = 10_000
"""On a node that was not the DC, the DC's producers wait this long for another's result to show that it still is not.

That saves their forks.
"""
CLOCK_JUMP_MS = 10_000
"""After a larger jump of the wall clock, the records' times are wrong."""
NEVER: Instant = 2**62


class _Job(Struct):
    producer: Producer
    wanted_at: Instant = 0
    started_at: Instant = 0
    not_before: Instant = 0
    paid_at: Instant = 0
    """When its share will have covered the processor time that it has used."""
    failures: int = 0
    run: _Process | None = None


class _Process(Struct):
    wanted_at: Instant
    is_demoted: bool = False
    is_killed: bool = False


class Schedule:
    """toolsd's state machine."""

    def __init__(self, producers: Sequence[Producer]) -> None:
        self._outbox = Outbox()
        self._jobs = {each.name: _Job(each) for each in producers}
        self._generation, self._files = 0, ""
        self._files_due_at: Instant = 0
        self._quiet_at: Instant = 0
        self._busy_until: Instant = 0
        self._wall_ms: int | None = None
        self._is_dc = False
        self._is_upgraded = False

    def step(self, event: Event, now: Instant) -> list[Effect]:
        self._outbox.begin(now)
        match event:
            case Started():
                for job in self._jobs.values():
                    job.not_before = now + job.producer.first_delay_ms
                    job.wanted_at = now
                self._is_dc = True  # until a result shows otherwise
                self._outbox.arm_in("sample", SAMPLE_MS)
            case Wall(offset_ms):
                if self._wall_ms is not None and abs(offset_ms - self._wall_ms) > CLOCK_JUMP_MS:
                    self._want(list(self._jobs.values()))
                self._wall_ms = offset_ms
            case Fired("sample"):
                self._outbox.emit(Execute("sample", TakeSample(with_files=now >= self._files_due_at)))
            case Finished(_, Sample() as sample):
                self._on_sample(sample)
            case Finished(name, Exit() as ended):
                self._on_exit(self._jobs[name], ended)
            case _:
                assert isinstance(event, Stopping | Finished), f"unexpected {event!r}"
        return self._outbox.take()

    def _on_sample(self, sample: Sample) -> None:
        now, jobs = self._outbox.now, list(self._jobs.values())
        if sample.generation != self._generation:
            self._generation, self._quiet_at = sample.generation, now + SAMPLE_MS
            self._want(jobs)
            for job in jobs:
                self._demote(job)
        if sample.files is not None:
            self._files_due_at = now + FILES_SAMPLE_MS
            if sample.files != self._files:
                self._files = sample.files
                self._want([job for job in jobs if job.producer.watches_files])
        if ready := [job for job in jobs if job.run is None and self._may_start(job)]:
            self._start(min(ready, key=lambda job: job.started_at))  # one fork at a time, so that calls are not held up
        for job in jobs:
            is_late = now >= job.started_at + job.producer.time_limit_s * 1000
            if job.run is not None and is_late and not job.run.is_killed:
                job.run.is_killed = True
                self._outbox.emit(Execute(f"kill {job.producer.name}", Kill(job.producer.name)))
        if any(job.run is not None and not job.run.is_demoted for job in jobs):
            self._outbox.arm_in("sample", RUNNING_SAMPLE_MS)
        else:
            self._outbox.arm_in("sample", SAMPLE_MS if any(job.wanted_at <= now for job in jobs) else IDLE_SAMPLE_MS)

    def _want(self, jobs: list[_Job]) -> None:
        for job in jobs:
            job.wanted_at = min(job.wanted_at, self._outbox.now)

    def _may_start(self, job: _Job) -> bool:
        if self._is_upgraded or not self._generation:
            return False
        delay_ms = MEMBER_DELAY_MS if job.producer.is_for_dc and not self._is_dc else 0
        quiet_at = min(max(job.wanted_at, self._quiet_at), job.wanted_at + MAX_UNQUIET_MS)
        affordable_at = job.paid_at - CPU_BURST_MS * 100 // CPU_PERCENT
        return self._outbox.now >= max(quiet_at + delay_ms, job.not_before, affordable_at, self._busy_until)

    def _start(self, job: _Job) -> None:
        now, producer = self._outbox.now, job.producer
        is_overdue = producer.busy_timeout_ms is not None and now - job.wanted_at >= producer.busy_timeout_ms
        job.run, job.started_at, job.wanted_at = _Process(job.wanted_at), now, NEVER
        self._outbox.emit(Execute(producer.name, Run(producer, even_if_busy=is_overdue)))
        if is_overdue:
            self._demote(job)

    def _demote(self, job: _Job) -> None:
        if job.run is not None and not job.run.is_demoted:
            job.run.is_demoted = True
            self._outbox.emit(Execute(f"demote {job.producer.name}", Demote(job.producer.name)))

    def _on_exit(self, job: _Job, ended: Exit) -> None:
        now, run = self._outbox.now, job.run
        assert run is not None, job
        job.run, job.paid_at = None, max(job.paid_at, now) + ended.cpu_ms * 100 // CPU_PERCENT
        match ended.result:
            case Refreshed(next_call_s, is_dc):
                if job.failures > 1:
                    self._outbox.log("notice", f"the background {job.producer.name} works again")
                job.failures, job.wanted_at = 0, min(job.wanted_at, now + max(1, next_call_s) * 1000)
                if is_dc is not None:
                    self._set_role(job, is_dc=is_dc)
            case NotDc():
                self._set_role(job, is_dc=False)
            case Busy():
                job.wanted_at, self._busy_until = run.wanted_at, now + BUSY_RETRY_MS
            case Upgraded():
                if not self._is_upgraded:
                    text = "the installed code has changed, so the checks of readiness pause until the node is reloaded"
                    self._outbox.log("notice", text)
                self._is_upgraded = True
            case Failed() as failure:
                limit = Failed(f"it did not finish within {job.producer.time_limit_s} s")
                self._on_failure(job, limit if run.is_killed else failure)

    def _set_role(self, source: _Job, *, is_dc: bool) -> None:
        """Record whether this node is the DC, as the process of `source` has found."""
        is_current = source.wanted_at > self._outbox.now  # else the CIB has changed since
        for job in (each for each in self._jobs.values() if each.producer.is_for_dc and each is not source):
            if is_dc and not self._is_dc:
                self._want([job])
            elif not is_dc and is_current:
                job.wanted_at = NEVER
        self._is_dc = is_dc

    def _on_failure(self, job: _Job, failure: Failed) -> None:
        retry_ms = min(FIRST_RETRY_MS << min(job.failures, 10), MAX_RETRY_MS)
        job.failures += 1
        job.wanted_at = job.not_before = self._outbox.now + retry_ms
        text = f"the background {job.producer.name} failed, and is retried in {retry_ms // 1000} s: {failure.reason}"
        self._outbox.log("info" if failure.is_expected and job.failures == 1 else "warning", text)
