# SPDX-License-Identifier: GPL-2.0-or-later
"""The runners that a worker has forked, and the jobs that wait for one.

    forked ──► idle ──job id──► busy ──"done"──► idle
                └─► retired       └─► exited, after its last job or by a signal

A job takes an idle runner if there is one, and otherwise another is forked. An idle runner holds megabytes, so it is
retired soon. A worker without jobs has no runner and no timer.
"""

from __future__ import annotations

import contextlib
import errno
import os
import signal
from collections.abc import Callable
from typing import Protocol

from msgspec import Struct

from ha.lib import system_calls
from ha.runner.builtin import Builtin
from ha.runner.model import End
from ha.runner.process import DONE, fork_runner, has_ended
from ha.runner.spool import Spool

RETIRE_AFTER_MS = 3_000
FORK_GAP_MS = 1
"""The pause between two forks, in which the worker's loop serves its other events."""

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
    is_killed: bool = False


class _Runner(Struct, eq=False):
    pid: int
    pidfd: int
    channel: int
    """The socket to the runner, or -1 once it is closed. The runner then takes no further job."""
    request: _Request | None = None
    idle_since_ms: int = 0


class Pool:
    """Gives each submitted job to a runner. Each job ends in exactly one call of its `on_done`."""

    def __init__(self, spool: Spool, watcher: Watcher, builtin: Builtin | None) -> None:
        self._spool = spool
        self._watcher = watcher
        self._builtin = builtin
        self._runners: set[_Runner] = set()
        self._idle: list[_Runner] = []
        """The last one has been idle for the shortest time, and takes the next job."""
        self._busy: dict[str, _Runner] = {}
        self._waiting: dict[str, _Request] = {}
        """By job id, oldest first."""
        self._next_fork_ms = 0
        self._assign_at_ms: int | None = None
        """The time of the earliest timer for the waiting jobs."""
        self._is_retiring = False

    def __contains__(self, job_id: str) -> bool:
        return job_id in self._waiting or job_id in self._busy

    def close(self) -> None:
        """Disconnect the runners. The idle ones exit at once, and the busy ones after their jobs."""
        self._waiting.clear()
        for runner in list(self._runners):
            self._forget(runner)

    def submit(self, job_id: str, on_done: OnDone, wait_ms: int) -> None:
        """Have a job of the spool run. If all runners are busy, another is forked after `wait_ms`."""
        assert job_id not in self
        fork_at_ms = self._watcher.now() + (wait_ms if self._busy else 0)
        self._waiting[job_id] = _Request(job_id, on_done, fork_at_ms)
        self._assign()

    def kill(self, job_id: str) -> None:
        """Kill the job's runner. A job that has none yet is lost at once."""
        if (request := self._waiting.pop(job_id, None)) is not None:
            request.on_done(End(fate="lost"))
            return
        runner = self._busy[job_id]
        assert runner.request is not None
        runner.request.is_killed = True
        self._kill(runner)

    def _assign(self) -> None:
        """Give waiting jobs to idle runners, fork at most one runner, and set a timer for the jobs that remain."""
        while self._waiting and self._idle:
            self._give(self._idle.pop(), next(iter(self._waiting.values())))
        while self._waiting:
            request = min(self._waiting.values(), key=lambda request: request.fork_at_ms)
            due_ms = max(request.fork_at_ms, self._next_fork_ms)
            if due_ms > self._watcher.now():
                if self._assign_at_ms is None or due_ms < self._assign_at_ms:
                    self._assign_at_ms = due_ms
                    self._watcher.call_at(due_ms, self._on_timer)
                return
            self._fork_for(request)

    def _on_timer(self) -> None:
        self._assign_at_ms = None
        self._assign()

    def _give(self, runner: _Runner, request: _Request) -> None:
        runner.request = self._waiting.pop(request.job_id)
        self._busy[request.job_id] = runner
        with contextlib.suppress(ConnectionError):  # the runner has just died, which its pidfd reports
            os.write(runner.channel, request.job_id.encode("ascii"))

    def _fork_for(self, request: _Request) -> None:
        try:
            runner = self._fork()
        except OSError as error:
            del self._waiting[request.job_id]
            request.on_done(End(fate="not started", code=error.errno or errno.EAGAIN))
        else:
            self._give(runner, request)
        self._next_fork_ms = self._watcher.now() + FORK_GAP_MS

    def _fork(self) -> _Runner:
        """Fork a runner and watch it. Raises OSError."""
        pid, channel = fork_runner(self._spool, self._builtin)
        try:
            runner = _Runner(pid, system_calls.pidfd_open(pid), channel)
        except OSError:
            os.close(channel)
            os.kill(pid, signal.SIGKILL)
            os.waitpid(pid, 0)
            raise
        os.set_blocking(channel, False)
        self._runners.add(runner)
        self._watcher.watch(channel, lambda: self._on_message(runner))
        self._watcher.watch(runner.pidfd, lambda: self._on_exit(runner))
        return runner

    def _offer(self, runner: _Runner) -> None:
        """Make a runner available for the next job."""
        runner.idle_since_ms = self._watcher.now()
        self._idle.append(runner)
        self._assign()
        if not self._is_retiring:
            self._retire_idle()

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
        os.waitpid(runner.pid, 0)
        self._forget(runner)
        request = runner.request
        if request is None:
            return
        del self._busy[request.job_id]
        if request.is_killed or self._spool.is_claimed(request.job_id):
            request.on_done(None)
        elif request.may_retry:
            request.may_retry = False
            self._waiting[request.job_id] = request
            self._assign()
        else:
            request.on_done(End(fate="not started", code=errno.EAGAIN))

    def _retire_idle(self) -> None:
        """End the runners that have been idle for RETIRE_AFTER_MS, and set a timer for the next."""
        now = self._watcher.now()
        while self._idle and self._idle[0].idle_since_ms + RETIRE_AFTER_MS <= now:
            self._kill(self._idle[0])
        self._is_retiring = bool(self._idle)
        if self._is_retiring:
            self._watcher.call_at(self._idle[0].idle_since_ms + RETIRE_AFTER_MS, self._retire_idle)

    def _kill(self, runner: _Runner) -> None:
        os.kill(runner.pid, signal.SIGKILL)  # the pid cannot be reused until the runner is reaped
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
