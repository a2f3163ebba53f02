# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs `ha report` in a child process, so that collecting a report does not delay logging."""

from __future__ import annotations

import os
import subprocess
import sys

from msgspec import Struct

from ha.lib import system_calls
from ha.logd.model import Collect, Collected
from ha.shell.loop import Loop

TIMEOUT_MS = 120_000
NICENESS = 5
"""Reports are requested when a node has problems, and its remaining work should have priority."""
MAX_TROUBLE_BYTES = 2_000


class Run(Struct):
    """One `ha report` process, and the memory files that receive its standard output and error."""

    process: subprocess.Popen[bytes]
    pidfd: int
    archive: int
    errors: int
    request: Collect


class Collector:
    """Serves Collect."""

    requests: tuple[type, ...] = (Collect,)

    def __init__(self) -> None:
        self._runs: dict[str, Run] = {}

    def open(self, loop: Loop) -> None:
        self._loop = loop

    def execute(self, operation: str, request: object) -> None:
        assert isinstance(request, Collect), request
        command = [sys.executable, "-P", "-m", "ha.cli.ha", "report", "-", "--here", "--since", f"{request.seconds}s"]
        if request.logs_only:
            command.append("--logs-only")
        if self._loop.root.prefix:
            command += ["--root", self._loop.root.prefix]
        archive, errors = system_calls.memfd_create("archive"), system_calls.memfd_create("errors")
        try:
            process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=archive, stderr=errors, cwd="/")
            os.setpriority(os.PRIO_PROCESS, process.pid, NICENESS)
            pidfd = system_calls.pidfd_open(process.pid)
        except OSError as error:
            os.close(archive)
            os.close(errors)
            self._loop.finish(operation, Collected(trouble=f"cannot collect its report: {error}"))
            return
        self._runs[operation] = Run(process, pidfd, archive, errors, request)
        self._loop.watch(pidfd, lambda: self._on_exit(operation))
        self._loop.call_at(self._loop.now() + TIMEOUT_MS, lambda: self._on_timeout(operation))

    def close(self) -> None:
        for run in self._runs.values():
            run.process.kill()

    def _on_timeout(self, operation: str) -> None:
        if operation in self._runs:
            self._runs[operation].process.kill()

    def _on_exit(self, operation: str) -> None:
        run = self._runs.pop(operation)
        self._loop.unwatch(run.pidfd)
        try:
            self._loop.finish(operation, _outcome(run, run.process.wait()))
        finally:
            for descriptor in (run.pidfd, run.archive, run.errors):
                os.close(descriptor)


def _outcome(run: Run, code: int) -> Collected:
    if code:
        text = os.pread(run.errors, MAX_TROUBLE_BYTES, 0).decode(errors="replace").strip()
        return Collected(trouble=f"`ha report` exited there with status {code}: {text}")
    size = os.fstat(run.archive).st_size
    if size > run.request.max_bytes:
        return Collected(trouble=f"its report has {size} bytes, the limit is {run.request.max_bytes}: shorten --since")
    return Collected(archive=os.pread(run.archive, size, 0))
