# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker on a crowded processor survives a step that fits its deadline in CPU time; a spinning one does not."""

import os
import subprocess
import time
from pathlib import Path

import pytest

from ha.apphbd.model.starvation import MAX_DEADLINES
from ha.lib.machine import Arm, Fired, Started
from ha.shell.beats import BeatTimes
from ha.shell.worker import run_worker
from tests.real.support.rmd_node import Node
from tests.real.support.waiting import wait_for

pytestmark = [
    pytest.mark.heavy,
    pytest.mark.skipif(not Path("/proc/self/schedstat").exists(), reason="the kernel keeps no scheduler statistics"),
]

DEADLINE_MS = 400
RIVALS = 15


class Crowded:
    """Computes for WORK_MS of CPU time in one step, on one processor with RIVALS busy children."""

    def __init__(self):
        command = ["sh", "-c", f"read go; while kill -0 {os.getpid()}; do :; done"]
        self.rivals = [subprocess.Popen(command, stdin=subprocess.PIPE) for _ in range(int(os.environ["RIVALS"]))]

    def step(self, event, now):
        if isinstance(event, Started):
            return [Arm("work", now + 100)]
        if isinstance(event, Fired):
            began, until = time.monotonic(), time.process_time() + int(os.environ["WORK_MS"]) / 1000
            processor = {max(os.sched_getaffinity(0))}
            for pid in (*(rival.pid for rival in self.rivals), 0):
                os.sched_setaffinity(pid, processor)
            for rival in self.rivals:
                rival.stdin.close()
            while time.process_time() < until:
                pass
            for rival in self.rivals:
                rival.kill()  # without waiting for it: a worker that blocks is hung
            print(f"done in {int((time.monotonic() - began) * 1000)} ms", flush=True)
        return []


def crowded(root):
    return run_worker("ccm", Crowded(), root=root, beat=BeatTimes(100, 200, DEADLINE_MS))


def node_with(work_ms, rivals):
    return Node({"ccm": {"command": f"{__name__}:crowded", "environment": f'WORK_MS="{work_ms}",RIVALS="{rivals}"'}})


def test_a_starved_worker_finishes_its_step():
    with node_with(DEADLINE_MS // 2, RIVALS).start() as node:
        # The step takes 3 s on an idle machine, and many times as long on a busy one.
        wait_for(lambda: "done in" in node.log("ccm") or "is hung" in node.log(), "the step ends", 120)
        assert "is hung" not in node.log()
        assert node.log().count("writing its stack traces") == 1
        assert int(node.log("ccm").split("done in ")[1].split()[0]) > MAX_DEADLINES * DEADLINE_MS


def test_a_starved_worker_that_spins_is_replaced():
    with node_with(3_600_000, 2).start() as node:
        wait_for(lambda: "is hung" in node.log(), "it is killed")
        assert "waiting for CPU time" in node.log()
