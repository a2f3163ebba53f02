# SPDX-License-Identifier: GPL-2.0-or-later
"""The processor time that lrmd and its runners add to an agent call: python -m tests.bench.agent_start

A real lrmd runs a two-line shell agent. Each figure is the time of lrmd and all its descendants for one call, less
that of the same agent started directly.

    probes    requested all at once, each for another resource
    starts    the same; each gets a control group, if there are any, and a session of its own
    monitors  recurring, about 30 a second
"""

from __future__ import annotations

import resource
import select
import subprocess
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ha.lrm.msg import OperationResult
from ha.playground.power import family
from tests.real.support.lrm_node import LrmNode, lrm_node

CALLS = 300
MONITORS = 30
MONITOR_SECONDS = 10
TICK_MS = 10


def processor_ms(pid: int) -> int:
    """Return the processor time of a process and of its descendants, living or reaped."""
    ticks = 0
    for member in {pid, *family(pid)}:
        ticks += sum(map(int, Path(f"/proc/{member}/stat").read_text().rpartition(")")[2].split()[11:15]))
    return ticks * TICK_MS


def direct_ms(agent: Path) -> float:
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    for _ in range(CALLS):
        subprocess.run([agent, "monitor"], check=True, env={})
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return (after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime) * 1000 / CALLS


def request(node: LrmNode, count: int, operation: str, interval_ms: int = 0) -> None:
    assert node.crmd is not None
    node.crmd.send(*(node.order(operation, id=f"r{n}", interval_ms=interval_ms) for n in range(count)))
    for _ in range(count):
        assert node.crmd.receive(OperationResult).rc == 0


def call_ms(node: LrmNode, work: Callable[[], object]) -> float:
    assert node.process is not None
    time_ms, calls = processor_ms(node.process.pid), len(node.logged())
    work()
    select.select([], [], [], 0.1)  # the last runners exit
    return (processor_ms(node.process.pid) - time_ms) / (len(node.logged()) - calls)


def main() -> int:
    with tempfile.TemporaryDirectory(prefix="ha-", dir="/dev/shm") as directory, lrm_node(Path(directory)) as node:
        node.agent("Test", "say $1")
        alone = direct_ms(node.root.path("/usr/lib/ocf/resource.d/test/Test"))
        print(f"the agent alone takes {alone:.2f} ms")
        print(f"a probe adds   {call_ms(node, partial(request, node, CALLS, 'monitor')) - alone:.2f} ms")
        print(f"a start adds   {call_ms(node, partial(request, node, CALLS, 'start')) - alone:.2f} ms")
        request(node, MONITORS, "monitor", 1_000)
        print(f"a monitor adds {call_ms(node, partial(select.select, [], [], [], MONITOR_SECONDS)) - alone:.2f} ms")
    return 0


if __name__ == "__main__":
    sys.exit(main())
