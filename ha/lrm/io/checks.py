# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs one attempt of a resource's check in a runner: a command like an agent, and HTTP or TCP as a built-in job."""

from __future__ import annotations

import os
import signal
from collections.abc import Callable, Mapping
from pathlib import Path

from ha.cib.language.checks import Check
from ha.lib.masking import mask
from ha.lrm.model.classes import MAX_EXIT_REASON_LENGTH, clean
from ha.lrm.model.execution import CheckResult, RunCheck
from ha.root import Root
from ha.runner.check_commands import CommandError, find_command, script_obstacle
from ha.runner.model import End, Job
from ha.runner.output import secrets_of
from ha.runner.runners import Runners
from ha.runner.spool import SpoolError


class CheckAdapter:
    def __init__(self, root: Root, node: str, runners: Runners, environment: Mapping[str, str]) -> None:
        self._root = root
        self._node = node
        self._runners = runners
        self._environment = environment

    def run(self, request: RunCheck, then: Callable[[CheckResult], None]) -> None:
        def on_end(end: End) -> None:
            self._runners.drop(job.id)
            then(CheckResult(failure=_failure(request.check, job, end), is_own_error=end.is_own_error))

        try:
            job = self._job(request)
            if request.is_examination:
                then(CheckResult())
            else:
                self._runners.start(job, on_end)
        except CommandError as error:
            then(CheckResult(failure=str(error), is_permanent=True))
        except (OSError, SpoolError) as error:
            then(CheckResult(failure=f"cannot write the job file: {error}", is_own_error=True))

    def _job(self, request: RunCheck) -> Job:
        check, title = request.check, f"ha-runner {self._node} check {request.resource_id}"
        if check.kind != "command":
            return Job(
                id=request.job,
                argv=(check.kind, check.host, *map(str, check.statuses)),
                stdin=check.target.encode(),
                timeout_ms=check.timeout_ms,
                title=title,
                is_builtin=True,
            )
        environment = {name: value for name, value in self._environment.items() if not name.lower().endswith("_proxy")}
        command = find_command(self._root, check.target, environment.get("PATH", ""))
        return Job(
            id=request.job, argv=(str(command),), timeout_ms=check.timeout_ms,
            environment={**environment, "OCF_RESOURCE_INSTANCE": request.resource_id}, title=title, reuse_runner=True,
        )  # fmt: skip


def _failure(check: Check, job: Job, end: End) -> str:
    """Return why an attempt has failed, or "" if it has passed."""
    match end.fate, end.code:
        case "exited", 0:
            return ""
        case "exited", _:
            line = (end.stderr.strip() or end.stdout.strip()).decode(errors="replace").rpartition("\n")[2]
            line = clean(mask(line, secrets_of(job)), MAX_EXIT_REASON_LENGTH)
            if line and check.kind != "command":
                return line
            return f"exit code {end.code}" + (f": {line}" if line else "")
        case ("timeout", _) | ("signalled", signal.SIGALRM):
            return f"no answer within {check.timeout_ms} ms"
        case "signalled", _:
            return f"killed by signal {end.code}"
        case "not started", _ if job.is_builtin:
            return os.strerror(end.code)
        case "not started", _:
            if obstacle := script_obstacle(Path(job.argv[0]), has_failed=True):
                return f"{job.argv[0]} {obstacle}"
            return f"cannot execute {job.argv[0]}: {os.strerror(end.code)}"
        case _:
            return "its runner died"
