# SPDX-License-Identifier: GPL-2.0-or-later
"""The worker's side of the runners: starts jobs, detects their ends, adopts those of an earlier worker, and kills them.

Nothing here blocks. It reacts when a socket or a runner's pidfd becomes readable.
"""

from __future__ import annotations

import os
import signal
from collections.abc import Callable

from ha.lib import system_calls
from ha.runner.builtin import Builtin
from ha.runner.model import SHORTAGES, Adopted, AdoptedJob, End, Holder, Job
from ha.runner.pool import Pool, Watcher
from ha.runner.process import has_ended, kill_session, start_ticks
from ha.runner.spool import REVOKED, Spool, SpoolError

UNNAMED = Holder(-1, -1)
"""Stands for a runner whose claim file is unreadable. It counts as dead, and no process is killed for it."""

RETRY_MS = 250
"""The pause before a record that could not be written, or a result that could not be read, is tried again."""

OnEnd = Callable[[End], None]


class Runners:
    """Tracks all jobs of one worker. Each job that is started or awaited ends in exactly one call of its `on_end`."""

    def __init__(self, spool: Spool, watcher: Watcher, builtin: Builtin | None = None) -> None:
        self.spool = spool
        self._watcher = watcher
        self._pool = Pool(spool, watcher, builtin)
        self._pidfds: dict[str, int] = {}
        """The runner of each adopted job."""
        self._unsaved: dict[str, tuple[bytes | None, list[str]]] = {}
        """The records that could not be written, by name, each with the jobs that are kept until it is."""
        self._is_retrying = False

    def close(self) -> None:
        """Stop watching the runners, which finish their jobs."""
        for pidfd in self._pidfds.values():
            self._watcher.unwatch(pidfd)
            os.close(pidfd)
        self._pidfds.clear()
        self._unsaved.clear()
        self._pool.close()

    def start(self, job: Job, on_end: OnEnd, wait_ms: int = 0) -> None:
        """Write the job to the spool and give it to a runner. Raises OSError or SpoolError if it cannot be written.

        If all runners are busy, the job waits up to `wait_ms` for one of them before another is forked.
        """
        assert job.id not in self._pidfds
        self.spool.write_job(job)
        self._pool.submit(job.id, lambda end: self._ended(job.id, on_end) if end is None else on_end(end), wait_ms)

    def await_end(self, job_id: str, on_end: OnEnd) -> None:
        """Wait for a job of an earlier worker.

        It may be running or finished; if no runner has claimed it, it is revoked.
        """
        assert job_id not in self._pool
        assert job_id not in self._pidfds
        if self.spool.claim(job_id, REVOKED):
            on_end(End(fate="revoked"))
            return
        holder = self._holder(job_id)
        if holder is None or holder == REVOKED:
            on_end(End(fate="revoked"))
            return
        pidfd = _open_holder(holder)
        if pidfd is None:
            self._ended(job_id, on_end)
            return
        self._attach(job_id, pidfd, on_end)

    def adopt(self, *, kill: str | tuple[str, ...], let_end: tuple[str, ...] = ()) -> Adopted:
        """Return the records and jobs that earlier workers have left since this machine booted.

        Jobs whose ids begin with `kill` are killed, and those that begin with one of `let_end` may finish. Both kinds
        are dropped afterwards and are not returned.
        """
        self.spool.boot()
        self.spool.sweep()
        self.spool.hold_reserve()
        records, complaints = self.spool.records()
        jobs = []
        for job_id in self.spool.jobs():
            if job_id.startswith(kill) or job_id.startswith(let_end):
                self._abandon(job_id, kill=job_id.startswith(kill))
                continue
            try:
                jobs.append(AdoptedJob(job=job_id, ticket=self.spool.read_job(job_id).ticket))
            except SpoolError as error:
                complaints.append(str(error))
                self._abandon(job_id, kill=True)
        return Adopted(records=records, jobs=tuple(jobs), complaints=tuple(complaints))

    def _abandon(self, job_id: str, *, kill: bool) -> None:
        self.await_end(job_id, lambda end: self.drop(job_id))
        if kill:
            self.kill(job_id)

    def keep(self, name: str, data: bytes | None, drop: str) -> OSError | None:
        """Replace the record `name`, or delete it if `data` is None. Then delete the finished job `drop`, if one is
        given.

        In this order, a job's result is always in the spool or in the record. An error is returned. The job is
        then kept, and the write is repeated until it succeeds or a newer one replaces it.
        """
        _, jobs = self._unsaved.pop(name, (None, []))
        return self._save(name, data, [*jobs, drop] if drop else jobs)

    def _save(self, name: str, data: bytes | None, jobs: list[str]) -> OSError | None:
        try:
            self.spool.keep(name, data)
        except OSError as error:
            self._unsaved[name] = data, jobs
            if not self._is_retrying:
                self._is_retrying = True
                self._watcher.call_at(self._watcher.now() + RETRY_MS, self._save_again)
            return error
        except SpoolError as error:
            return OSError(str(error))
        for job_id in jobs:
            self.drop(job_id)
        self.spool.hold_reserve()
        return None

    def _save_again(self) -> None:
        unsaved, self._unsaved, self._is_retrying = self._unsaved, {}, False
        for name, (data, jobs) in unsaved.items():
            self._save(name, data, jobs)

    def kill(self, job_id: str) -> None:
        """Kill the job's runner and agent. Its fate is then "lost", unless the result had already been written."""
        pidfd = self._pidfds.get(job_id)
        if pidfd is not None:
            system_calls.pidfd_send_signal(pidfd, signal.SIGKILL)
        elif job_id in self._pool:
            self._pool.kill(job_id)

    def drop(self, job_id: str) -> None:
        assert job_id not in self._pool
        assert job_id not in self._pidfds
        self.spool.drop(job_id)

    def _attach(self, job_id: str, pidfd: int, on_end: OnEnd) -> None:
        self._pidfds[job_id] = pidfd

        def on_gone() -> None:
            self._watcher.unwatch(pidfd)
            del self._pidfds[job_id]
            os.close(pidfd)
            self._ended(job_id, on_end)

        self._watcher.watch(pidfd, on_gone)

    def _ended(self, job_id: str, on_end: OnEnd) -> None:
        """Deliver the result of a job whose runner has finished it or has exited.

        Without a result, the job is lost and its agent is killed.
        """
        try:
            end = self.spool.result(job_id)
        except SpoolError as error:
            end = End(fate="lost", stderr=str(error).encode())
        except OSError as error:
            if error.errno not in SHORTAGES:
                raise
            self._watcher.call_at(self._watcher.now() + RETRY_MS, lambda: self._ended(job_id, on_end))
            return
        if end is None:
            end = End(fate="lost")
        if end.fate == "lost":
            self.kill_leftovers(job_id)
        on_end(end)

    def kill_leftovers(self, job_id: str) -> None:
        """Kill what remains of a job whose runner has exited, so that it cannot run alongside the next operation."""
        holder = self._holder(job_id)
        if holder is not None and holder.pid > 0 and holder.start_ticks > 0:
            kill_session(holder)

    def _holder(self, job_id: str) -> Holder | None:
        try:
            return self.spool.claimant(job_id)
        except SpoolError:
            return UNNAMED


def _open_holder(holder: Holder) -> int | None:
    """Return a pidfd for the runner that claimed a job, or None if it has exited or its pid was reused."""
    if holder.pid <= 0 or holder.start_ticks < 0:
        return None
    try:
        pidfd = system_calls.pidfd_open(holder.pid)
    except ProcessLookupError:
        return None
    if start_ticks(holder.pid) == holder.start_ticks and not has_ended(pidfd):
        return pidfd
    os.close(pidfd)
    return None
