# SPDX-License-Identifier: GPL-2.0-or-later
"""The adapter of the background work: takes the samples, and forks, demotes and kills the producers' processes.

It uses no thread, because toolsd forks.
"""

from __future__ import annotations

import contextlib
import os
import signal
from functools import partial
from typing import TYPE_CHECKING

import msgspec

from ha.cib.io.reader import CibReader, SharedMemoryError
from ha.client.check import watched_files
from ha.lib import system_calls
from ha.rmd.io import child, image
from ha.toolsd import producer_process
from ha.toolsd.model import Demote, Exit, Failed, Kill, Result, Run, Sample, TakeSample, Upgraded

if TYPE_CHECKING:
    from ha.shell.loop import Loop

LOWEST_PRIORITY = 19


class BackgroundWork:
    """Serves TakeSample, Run, Demote and Kill."""

    requests: tuple[type, ...] = (TakeSample, Run, Demote, Kill)

    def __init__(self) -> None:
        self._groups: dict[str, int] = {}
        """The process group of each running producer. Its leader is not reaped yet, so the id cannot be reused."""

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._cib = CibReader(loop.root)
        self._files = watched_files.WatchedFiles(loop.root)

    def execute(self, operation: str, request: object) -> None:
        match request:
            case TakeSample(with_files):
                files = self._files.stamp() if with_files else None
                self._loop.finish(operation, Sample(self._generation(), files))
            case Run() if not image.is_current():
                self._loop.finish(operation, Exit(Upgraded()))
            case Run():
                try:
                    self._fork(operation, request)
                except OSError as error:
                    self._loop.finish(operation, Exit(Failed(f"cannot start its process: {error}")))
            case Demote(name) | Kill(name):
                if name in self._groups:  # else its Exit is queued already
                    (_kill if isinstance(request, Kill) else _demote)(self._groups[name])
                self._loop.finish(operation, None)

    def close(self) -> None:
        """Kill the processes, without waiting for them."""
        for group in self._groups.values():
            _kill(group)
        self._cib.close()

    def _generation(self) -> int:
        try:
            return self._cib.generation()
        except SharedMemoryError:
            return 0  # toolsd's stanza names a user who may not read the CIB, so no producer could work

    def _fork(self, operation: str, run: Run) -> None:
        """Start the process, which writes its Result to a file in memory. Raises OSError."""
        with contextlib.ExitStack() as on_failure:
            report, parent = system_calls.memfd_create("result"), os.getpid()
            on_failure.callback(os.close, report)
            pid = child.fork()
            if pid == 0:
                producer_process.run(self._loop.root, run, report, parent)
            on_failure.callback(os.waitpid, pid, 0)
            on_failure.callback(os.kill, pid, signal.SIGKILL)
            os.setpgid(pid, pid)  # as the child does, so that the group exists whichever runs first
            end = system_calls.pidfd_open(pid)
            on_failure.pop_all()
        self._groups[run.producer.name] = pid
        self._loop.watch(end, partial(self._on_exit, operation, run.producer.name, end, report))

    def _on_exit(self, operation: str, name: str, end: int, report: int) -> None:
        self._loop.unwatch(end)
        os.close(end)
        pid = self._groups.pop(name)
        _kill(pid)  # what an agent has left behind
        _, status, used = os.wait4(pid, 0)
        data = os.pread(report, os.fstat(report).st_size, 0)
        os.close(report)
        self._loop.finish(operation, Exit(_result(data, status), int((used.ru_utime + used.ru_stime) * 1000)))


def _result(data: bytes, status: int) -> Result:
    try:
        result: Result = msgspec.json.decode(data, type=Result)
    except msgspec.DecodeError:
        code = os.waitstatus_to_exitcode(status)
        return Failed(f"its process was killed by signal {-code}" if code < 0 else f"its process exited with {code}")
    return result


def _demote(group: int) -> None:
    with contextlib.suppress(ProcessLookupError, PermissionError):  # it has exited, or a child runs as another user
        os.setpriority(os.PRIO_PGRP, group, LOWEST_PRIORITY)


def _kill(group: int) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(group, signal.SIGKILL)
