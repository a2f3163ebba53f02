# SPDX-License-Identifier: GPL-2.0-or-later
"""The runners that a worker has had forked, and the jobs that wait for one.

    forked ──► idle ──job id──► busy ──"done"──► idle
                └─► retired       └─► exited, after its last job or by a signal

A job takes an idle runner if there is one. Otherwise another is forked, and the job takes the first that is free. From
the first job on, one runner is kept ready; further idle ones are retired. An idle pool has no timer.
"""

from __future__ import annotations

import contextlib
import os
import signal
from collections.abc import Callable
from typing import Protocol

from msgspec import Struct

from ha import system_calls
from ha.runner.model import End
from ha.runner.process import DONE, has_ended
from ha.runner.server import Forked, ForkServer
from ha.runner.spool import REVOKED, Spool

FORK_CHECK_INTERVAL_MS = 1_000
FORK_CHECKS = 2
"""The fork server counts as stuck after this many checks, FORK_CHECK_INTERVAL_MS apart, without any answer.

One check is not enough: after a pause of the whole machine, it comes before the server could run.
"""
MAX_PENDING_FORKS = 16
"""The number of unanswered requests to the fork server. So many always fit into its socket."""
RETIRE_AFTER_MS = 2_000

OnDone = Callable[[End | None], None]
"""Gets None if a runner has had the job, so that the spool has the outcome. Otherwise it gets the result."""


class Watcher(Protocol):
    """The part of the worker's event loop that the runners need."""

    def watch(self, fd: int, on_readable: Callable[[], None]) -> None: ...

    def unwatch(self, fd: int) -> None: ...

    def now(self) -> int: ...

    def call_at(self, deadline: int, call: Callable[[], None]) -> None: ...


class _Request(Struct, eq=False):
    job_id: str
    on_done: OnDone
    fork_at_ms: int
    """From this time on, a runner is forked for the job if it is still waiting."""
    may_retry: bool = True
    """The job goes to another runner if its runner dies before claiming it."""


class _Runner(Struct, eq=False):
    pidfd: int
    channel: int
    """The socket to the runner, or -1 once it is closed. The runner then takes no further job."""
    request: _Request | None = None
    idle_since_ms: int = 0


class Pool:
    """Gives each submitted job to a runner. Each job ends in exactly one call of its `on_done`."""

    def __init__(self, spool: Spool, server: ForkServer, watcher: Watcher) -> None:
        self._spool = spool
        self._server = server
        self._watcher = watcher
        self._runners: set[_Runner] = set()
        self._idle: list[_Runner] = []
        """The last one has been idle for the shortest time, and takes the next job."""
        self._busy: dict[str, _Runner] = {}
        self._waiting: dict[str, _Request] = {}
        """By job id, oldest first."""
        self._pending_forks = 0
        self._answers = 0
        self._is_checking_server = False
        self._is_retiring = False
        self._is_closed = False
        watcher.watch(server.socket.fileno(), self._on_forked)

    def __contains__(self, job_id: str) -> bool:
        return job_id in self._waiting or job_id in self._busy

    def close(self) -> None:
        """End the fork server and the idle runners. The busy ones exit after their jobs."""
        self._is_closed = True
        self._watcher.unwatch(self._server.socket.fileno())
        for runner in list(self._runners):
            self._forget(runner)
        self._server.stop()

    def submit(self, job_id: str, on_done: OnDone, wait_ms: int) -> None:
        """Have a job of the spool run. If all runners are busy, another is forked after `wait_ms`."""
        assert job_id not in self
        fork_at_ms = self._watcher.now() + (wait_ms if self._busy else 0)
        self._waiting[job_id] = _Request(job_id, on_done, fork_at_ms)
        self._assign()
        if wait_ms and job_id in self._waiting:
            self._watcher.call_at(fork_at_ms, self._assign)

    def kill(self, job_id: str) -> None:
        """Kill the job's runner. A job that has none yet is lost at once."""
        if (request := self._waiting.pop(job_id, None)) is not None:
            request.on_done(End(fate="lost"))
            return
        runner = self._busy[job_id]
        assert runner.request is not None
        runner.request.may_retry = False
        self._kill(runner)

    def _assign(self) -> None:
        """Give waiting jobs to idle runners, and request runners for the rest."""
        if self._is_closed:
            return
        while self._waiting and self._idle:
            runner = self._idle.pop()
            runner.request = request = self._waiting.pop(next(iter(self._waiting)))
            self._busy[request.job_id] = runner
            with contextlib.suppress(ConnectionError):  # the runner has just died, which its pidfd reports
                os.write(runner.channel, request.job_id.encode("ascii"))
        if self._waiting and self._pending_forks < MAX_PENDING_FORKS:
            now = self._watcher.now()
            self._request_forks(sum(request.fork_at_ms <= now for request in self._waiting.values()))

    # Fork server -----------------------------------------------------------------------------------------------------

    def _request_forks(self, wanted: int) -> None:
        """Request runners until `wanted` are on their way."""
        while self._pending_forks < min(wanted, MAX_PENDING_FORKS):
            self._server.request()
            self._pending_forks += 1
        if self._pending_forks and not self._is_checking_server:
            self._check_server(FORK_CHECKS)

    def _check_server(self, checks_left: int) -> None:
        """Check later that the fork server answers. If it is stuck, kill it and raise ChildProcessError."""
        answers = self._answers
        self._is_checking_server = True

        def check() -> None:
            if self._is_closed or not self._pending_forks:
                self._is_checking_server = False
            elif self._answers > answers:  # the server is busy, not stuck
                self._check_server(FORK_CHECKS)
            elif checks_left > 1:
                self._check_server(checks_left - 1)
            else:
                self._server.kill()
                raise ChildProcessError("cannot start a runner: the fork server is not responding")

        self._watcher.call_at(self._watcher.now() + FORK_CHECK_INTERVAL_MS, check)

    def _on_forked(self) -> None:
        while (answer := self._server.answer()) is not None:
            self._answers += 1
            self._pending_forks -= 1
            if isinstance(answer, Forked):
                self._add(answer)
            elif self._waiting:
                request = self._waiting.pop(next(iter(self._waiting)))
                self._spool.claim(request.job_id, REVOKED)
                request.on_done(End(fate="not started", code=answer))
                self._assign()

    # Runners ---------------------------------------------------------------------------------------------------------

    def _add(self, forked: Forked) -> None:
        runner = _Runner(forked.pidfd, forked.channel)
        os.set_blocking(runner.channel, False)
        self._runners.add(runner)
        self._watcher.watch(runner.channel, lambda: self._on_message(runner))
        self._watcher.watch(runner.pidfd, lambda: self._on_exit(runner))
        self._offer(runner)

    def _offer(self, runner: _Runner) -> None:
        """Make a runner available for the next job."""
        runner.idle_since_ms = self._watcher.now()
        self._idle.append(runner)
        self._assign()
        if not self._is_retiring:
            self._retire_surplus()

    def _on_message(self, runner: _Runner) -> None:
        try:
            message = os.read(runner.channel, len(DONE))
        except BlockingIOError:
            return  # the event was for a closed descriptor of the same number
        except ConnectionError:
            message = b""
        if message != DONE:
            self._disconnect(runner)  # the runner is exiting
            return
        request, runner.request = runner.request, None
        assert request is not None
        del self._busy[request.job_id]
        self._offer(runner)
        request.on_done(None)

    def _on_exit(self, runner: _Runner) -> None:
        if not has_ended(runner.pidfd):
            return  # the event was for a closed descriptor of the same number
        self._forget(runner)
        request = runner.request
        if request is None:
            return
        del self._busy[request.job_id]
        if request.may_retry and not self._spool.is_claimed(request.job_id):
            request.may_retry = False
            self._waiting[request.job_id] = request
        else:
            request.on_done(None)
        self._assign()
        if not self._idle and not self._busy:
            self._request_forks(1)  # ahead of the next job: the fork is most of the delay in starting an agent

    def _retire_surplus(self) -> None:
        """End the runners that have been idle for RETIRE_AFTER_MS, except one, and come back for the others."""
        now = self._watcher.now()
        while len(self._idle) > 1 and self._idle[0].idle_since_ms + RETIRE_AFTER_MS <= now:
            self._kill(self._idle[0])
        self._is_retiring = len(self._idle) > 1
        if self._is_retiring:
            self._watcher.call_at(self._idle[0].idle_since_ms + RETIRE_AFTER_MS, self._retire_surplus)

    def _kill(self, runner: _Runner) -> None:
        with contextlib.suppress(ProcessLookupError):
            system_calls.pidfd_send_signal(runner.pidfd, signal.SIGKILL)
        self._disconnect(runner)

    def _disconnect(self, runner: _Runner) -> None:
        if runner in self._idle:
            self._idle.remove(runner)
        if runner.channel >= 0:
            self._watcher.unwatch(runner.channel)
            os.close(runner.channel)
            runner.channel = -1

    def _forget(self, runner: _Runner) -> None:
        self._disconnect(runner)
        self._watcher.unwatch(runner.pidfd)
        os.close(runner.pidfd)
        self._runners.remove(runner)
