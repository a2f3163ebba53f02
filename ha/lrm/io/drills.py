# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs the job of a resource drill under a runner."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable

import msgspec

from ha.lrm.model.classes import MAX_EXIT_REASON_LENGTH, clean
from ha.lrm.model.execution import RunDrillJob
from ha.lrm.msg import DrillEnded
from ha.root import Root
from ha.runner.model import End, Job
from ha.runner.runners import Runners
from ha.runner.spool import SpoolError

MAX_REPORT_BYTES = 4_000_000
MAX_TIMEOUT_MS = 3_600_000
CLOCK_MARGIN_MS = 10
"""The time stamps of files lag behind the clock by up to one tick of the kernel."""
_INHERITED = ("HA_OCF_PATH", "HA_RESOURCE_PATH", "HA_LSB_PATH", "DBUS_SYSTEM_BUS_ADDRESS")
"""The variables by which lrmd itself finds agents and units."""


def run_drill(root: Root, node: str, runners: Runners, order: RunDrillJob, then: Callable[[DrillEnded], None]) -> None:
    request, now_ms = order.request, time.time_ns() // 1_000_000 - CLOCK_MARGIN_MS
    starts = {name: seconds * 1000 for name, seconds in order.start_times_s.items()}
    starts |= {name: now_ms - age_ms for name, age_ms in order.start_ages_ms.items()}
    # The time of a result is rounded down to a whole second.
    spans = {
        name: (max(seconds * 1000, starts[name]), (seconds + 1) * 1000 + order.start_durations_ms.get(name, 0))
        for name, seconds in order.start_times_s.items()
    }
    job = Job(
        id=order.job, argv=(sys.executable, "-I", "-m", "ha.drill"),
        environment={name: os.environ[name] for name in _INHERITED if name in os.environ} | {"HA_ROOT": root.prefix},
        stdin=b"%s\n%s\n%s\n" % (request.plan, msgspec.json.encode(starts), msgspec.json.encode(spans)),
        timeout_ms=min(max(request.timeout_ms, 1), MAX_TIMEOUT_MS), max_stdout_bytes=MAX_REPORT_BYTES,
        title=f"ha-runner {node} drill",
    )  # fmt: skip

    def on_end(end: End) -> None:
        if end.fate != "lost":
            runners.kill_leftovers(job.id)
        runners.drop(job.id)
        failure = _failure(job, end)
        then(DrillEnded(drill=request.drill, report=b"" if failure else end.stdout, failure=failure))

    try:
        runners.start(job, on_end)
    except (OSError, SpoolError) as error:
        then(DrillEnded(drill=request.drill, failure=f"cannot write the job file: {error}"))


def _failure(job: Job, end: End) -> str:
    if end.fate == "timeout":
        return f"its job has not ended within {job.timeout_ms // 1000} s"
    if (end.fate, end.code) != ("exited", 0):
        last_line = end.stderr.decode(errors="replace").strip().rpartition("\n")[2]
        return f"its job has failed: {clean(last_line, MAX_EXIT_REASON_LENGTH) or f'{end.fate} {end.code}'}"
    return "its report is too long" if len(end.stdout) >= MAX_REPORT_BYTES else ""
