# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the main process of a resource by its pid file or systemd unit, and detects its exit with a pidfd."""

from __future__ import annotations

import os
import stat
from pathlib import Path
from urllib.parse import quote

from ha.lib import system_calls
from ha.lrm.io.units import UnitAdapter
from ha.lrm.model.execution import FindProcess, ProcessEnded, ProcessFound, ProcessUnknown, WatchProcess
from ha.runner.process import has_ended, start_ticks
from ha.shell.loop import Loop

MAX_PID_FILE_BYTES = 64
MAX_FILE_NAME_LENGTH = 200
MAX_PID = 2**22


def offered_pid_file(state_directory: str, resource_id: str) -> str:
    """Return the path that an agent gets as HA_PIDFILE, in which it may write its daemon's pid.

    It is below HA_RSCTMP.
    """
    return f"{state_directory}/{quote(resource_id, safe='')[:MAX_FILE_NAME_LENGTH]}.process"


class ProcessWatcher:
    def __init__(self, loop: Loop, units: UnitAdapter, state_directory: str) -> None:
        self._loop = loop
        self._units = units
        self._state_directory = state_directory
        self._pidfds: dict[str, int] = {}

    def close(self) -> None:
        for operation in list(self._pidfds):
            self.unwatch(operation)

    def find(self, operation: str, request: FindProcess) -> None:
        resource = request.resource
        if resource.agent_class == "systemd":
            source = f"unit {resource.agent_type}"
            return self._units.main_pid(
                resource.agent_type, lambda pid: self._loop.finish(operation, _process(pid, source))
            )
        path = request.pid_file or offered_pid_file(self._state_directory, resource.id)
        return self._loop.in_thread(operation, read_pid_file, Path(path))  # its file system may hang

    def watch(self, operation: str, request: WatchProcess) -> None:
        try:
            pidfd = system_calls.pidfd_open(request.pid)
        except OSError:  # the process is gone; the monitor that follows will find any other fault
            return self._loop.finish(operation, ProcessEnded())
        if start_ticks(request.pid) != request.start_ticks or has_ended(pidfd):
            os.close(pidfd)
            return self._loop.finish(operation, ProcessEnded())
        self._pidfds[operation] = pidfd

        def on_end() -> None:
            self.unwatch(operation)
            self._loop.finish(operation, ProcessEnded())

        return self._loop.watch(pidfd, on_end)

    def unwatch(self, operation: str) -> None:
        pidfd = self._pidfds.pop(operation, None)
        if pidfd is not None:
            self._loop.unwatch(pidfd)
            os.close(pidfd)


def read_pid_file(path: Path) -> ProcessFound | ProcessUnknown:
    """Return the process whose pid is the first word of the file, or the reason why there is none."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK | os.O_NOCTTY)
    except OSError as error:
        return ProcessUnknown(reason=f"{path}: {error.strerror}")
    try:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            return ProcessUnknown(reason=f"{path} is not a regular file")
        words = os.read(descriptor, MAX_PID_FILE_BYTES).split()
    except OSError as error:
        return ProcessUnknown(reason=f"{path}: {error.strerror}")
    finally:
        os.close(descriptor)
    if not words or not words[0].isdigit() or not 1 < int(words[0]) <= MAX_PID:
        return ProcessUnknown(reason=f"{path} does not start with a process id")
    return _process(int(words[0]), str(path))


def _process(pid: int, source: str) -> ProcessFound | ProcessUnknown:
    if pid <= 1:
        return ProcessUnknown(reason=f"{source} names no process")
    ticks = start_ticks(pid)
    if ticks is None:
        return ProcessUnknown(reason=f"process {pid}, named by {source}, does not exist", dead=True)
    return ProcessFound(pid=pid, start_ticks=ticks)
