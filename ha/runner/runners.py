# SPDX-License-Identifier: GPL-2.0-or-later
"""The worker's side of the runners: starts jobs, detects their ends, adopts those of an earlier worker, and kills them.

Nothing here blocks. It reacts when the fork server's socket or a runner's pidfd becomes readable.
"""

from __future__ import annotations

import os
import signal
from collections.abc import Callable
from typing import Protocol

from ha import system_calls
from ha.runner.model import Adopted, AdoptedJob, End, Holder, Job
from ha.runner.process import has_ended, kill_session, start_ticks
from ha.runner.server import ForkServer
from ha.runner.spool import REVOKED, Spool, SpoolError

UNNAMED = Holder(-1, -1)
"""Stands for a runner whose claim file is unreadable. It counts as dead, and no process is killed for it."""

FORK_CHECK_INTERVAL_MS = 1_000
FORK_CHECKS = 2
"""The fork server counts as stuck after this many checks, FORK_CHECK_INTERVAL_MS apart, without any answer.

One check is not enough: after a pause of the whole machine, it comes before the server could run.
"""

OnEnd = Callable[[End], None]


class Watcher(Protocol):
    """The part of the worker's event loop that the runners need."""

    def watch(self, fd: int, on_readable: Callable[[], None]) -> None: ...

    def unwatch(self, fd: int) -> None: ...

    def now(self) -> int: ...

    def call_at(self, deadline: int, call: Callable[[], None]) -> None: ...


class Runners:
    """Tracks all jobs of one worker. Each job that is started or awaited ends in exactly one call of its `on_end`."""

    def __init__(self, spool: Spool, server: ForkServer, watcher: Watcher) -> None:
        self.spool = spool
        self._server = server
        self._watcher = watcher
        self._requested: dict[str, OnEnd] = {}
        """The jobs whose runners the fork server has not reported yet."""
        self._kill_when_forked: set[str] = set()
        """Those of them that must be killed as soon as their runners exist."""
        self._pidfds: dict[str, int] = {}
        self._unsent: list[str] = []
        self._answers = 0
        watcher.watch(server.socket.fileno(), self._on_forked)

    def close(self) -> None:
        """Stop watching the runners, which keep running, and end the fork server."""
        self._watcher.unwatch(self._server.socket.fileno())
        for pidfd in self._pidfds.values():
            self._watcher.unwatch(pidfd)
            os.close(pidfd)
        self._pidfds.clear()
        self._server.stop()

    def start(self, job: Job, on_end: OnEnd) -> None:
        """Write the job to the spool and have a runner forked. Raises OSError or SpoolError if it cannot be written."""
        assert job.id not in self._requested
        assert job.id not in self._pidfds
        self.spool.write_job(job)
        self._requested[job.id] = on_end
        self._request(job.id)
        self._check_fork_server(job.id, FORK_CHECKS)

    def await_end(self, job_id: str, on_end: OnEnd) -> None:
        """Wait for a job of an earlier worker.

        It may be running or finished; if no runner has claimed it, it is revoked.
        """
        assert job_id not in self._requested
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

    def adopt(self, *, kill: str, let_end: tuple[str, ...] = ()) -> Adopted:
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
            if job_id.startswith((kill, *let_end)):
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

        In this order, a job's result is always in the spool or in the record. An error is returned, and the job is
        kept.
        """
        try:
            self.spool.keep(name, data)
        except OSError as error:
            return error
        except SpoolError as error:
            return OSError(str(error))
        if drop:
            self.drop(drop)
        return None

    def kill(self, job_id: str) -> None:
        """Kill the job's runner and agent. Its fate is then "lost", unless the result had already been written."""
        pidfd = self._pidfds.get(job_id)
        if pidfd is not None:
            system_calls.pidfd_send_signal(pidfd, signal.SIGKILL)
        elif job_id in self._requested:
            self._kill_when_forked.add(job_id)

    def drop(self, job_id: str) -> None:
        assert job_id not in self._requested
        assert job_id not in self._pidfds
        self.spool.drop(job_id)

    # Fork server -----------------------------------------------------------------------------------------------------

    def _request(self, job_id: str) -> None:
        try:
            self._server.request(job_id)
        except BlockingIOError:
            self._unsent.append(job_id)  # resent after the next answer; the socket is full, so one will come

    def _check_fork_server(self, job_id: str, checks_left: int) -> None:
        """Check later that the job got its runner. If the fork server is stuck, kill it and raise ChildProcessError."""
        answers = self._answers

        def check() -> None:
            if job_id not in self._requested:
                return
            if self._answers > answers:  # the server is busy with earlier jobs, not stuck
                self._check_fork_server(job_id, FORK_CHECKS)
                return
            if checks_left > 1:
                self._check_fork_server(job_id, checks_left - 1)
                return
            self._server.kill()
            raise ChildProcessError(f"cannot start a runner for {job_id}: the fork server is not responding")

        self._watcher.call_at(self._watcher.now() + FORK_CHECK_INTERVAL_MS, check)

    def _on_forked(self) -> None:
        while (answer := self._server.answer()) is not None:
            job_id, pidfd, code = answer
            self._answers += 1
            on_end = self._requested.pop(job_id)
            if pidfd < 0:
                assert code != 0
                self._kill_when_forked.discard(job_id)
                self.spool.claim(job_id, REVOKED)
                on_end(End(fate="not started", code=code))
            else:
                self._attach(job_id, pidfd, on_end)
            unsent, self._unsent = self._unsent, []
            for waiting in unsent:
                self._request(waiting)

    # Runners ---------------------------------------------------------------------------------------------------------

    def _attach(self, job_id: str, pidfd: int, on_end: OnEnd) -> None:
        self._pidfds[job_id] = pidfd

        def on_gone() -> None:
            self._watcher.unwatch(pidfd)
            del self._pidfds[job_id]
            os.close(pidfd)
            self._ended(job_id, on_end)

        self._watcher.watch(pidfd, on_gone)
        if job_id in self._kill_when_forked:
            self._kill_when_forked.remove(job_id)
            self.kill(job_id)

    def _ended(self, job_id: str, on_end: OnEnd) -> None:
        """Deliver the result of a job whose runner has exited.

        Without a result, the job is lost and its agent is killed.
        """
        try:
            end = self.spool.result(job_id)
        except SpoolError as error:
            end = End(fate="lost", stderr=str(error).encode())
        if end is None:
            end = End(fate="lost")
        if end.fate == "lost":
            self._kill_agent(job_id)
        on_end(end)

    def _kill_agent(self, job_id: str) -> None:
        """Kill the agent of a dead runner, so that it cannot run alongside the resource's next operation."""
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
