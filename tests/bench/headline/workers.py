# SPDX-License-Identifier: GPL-2.0-or-later
"""The time until a killed or frozen worker is back."""

from __future__ import annotations

import statistics

from ha.ipc.links import WORKERS
from tests.bench.headline.section import Row, Run, Section
from tests.real.programs import kill_matrix
from tests.real.support import cluster


def measure(run: Run) -> dict:
    times_ms: dict = {}
    with cluster.running(3) as playground:
        dc = playground.run("n1", "crmadmin", "-D").stdout.split()[-1]
        workers = ("heartbeat", "attrd", "rmd") if run.quick else WORKERS
        for (signal, worker), times_s in kill_matrix.run(playground, 1, nodes=[dc], workers=workers).items():
            times_ms.setdefault(signal, {})[worker] = statistics.median(times_s) * 1000
    return times_ms


def describe(times_ms: dict) -> tuple[str, list[Row]]:
    method = (
        "each process on the DC of a playground of three nodes is killed once and frozen once. The time runs until its "
        "replacement is ready, and no resource may be disturbed. Pacemaker's daemons report no comparable moment."
    )
    killed, frozen = ([ms for name, ms in times_ms[hit].items() if name != "rmd"] for hit in ("SIGKILL", "SIGSTOP"))
    return method, [
        Row("A killed worker, median", statistics.median(killed), unit="ms"),
        Row("A killed worker, worst", max(killed), unit="ms"),
        Row("A frozen worker, median", statistics.median(frozen), unit="ms"),
        Row("A frozen heartbeat", times_ms["SIGSTOP"]["heartbeat"], unit="ms"),
        Row("A killed rmd", times_ms["SIGKILL"]["rmd"], unit="ms"),
        Row("A frozen rmd", times_ms["SIGSTOP"]["rmd"], unit="ms"),
    ]


SECTION = Section("Worker recovery", measure, describe, needs_lab=False)
