# SPDX-License-Identifier: GPL-2.0-or-later
"""Export, plan and apply of 1,000 resources, and `ha status`, as whole commands on a playground of three nodes.

Goals: 5 s for each of the first, apart from the agents' own work, and 100 ms for `ha status`. "CPU" is the command's
own processor time; what toolsd does for it is not included.
"""

from __future__ import annotations

import argparse
import os
import statistics
import subprocess
import time
from pathlib import Path

from ha.playground import control
from tests.real.support import cluster

STATUS_ROUNDS = 15


def form(count: int, interval: str = "1h") -> str:
    """Return `count` resources, each with a monitor and a constraint. `interval` is that of the first."""
    lines = ["resources:"]
    for n in range(count):
        lines.append(f"  r{n}: {{agent: Dummy, meta: {{priority: {n}}}, monitor: {'1h' if n else interval}}}")
    lines.append("constraints:")
    lines += [f"  - location: {{resource: r{n}, node: n{n % 3 + 1}, score: 100}}" for n in range(count)]
    return "\n".join(lines) + "\n"


def timed(c: cluster.TestCluster, *arguments: str | Path, output: Path = Path(os.devnull)) -> tuple[float, float]:
    """Return the wall time and the processor time of an `ha` command, in seconds."""
    with output.open("wb") as stream:
        began = time.perf_counter()
        process = subprocess.Popen(["ha", *arguments], env=control.environment(c.layout, "n1"), stdout=stream)
        _, status, used = os.wait4(process.pid, 0)
        wall_s = time.perf_counter() - began
    process.returncode = os.waitstatus_to_exitcode(status)
    assert process.returncode == 0, arguments
    return wall_s, used.ru_utime + used.ru_stime


def show(what: str, wall_s: float, cpu_s: float) -> None:
    print(f"{what:48} {wall_s * 1000:7.0f} ms   CPU {cpu_s * 1000:7.0f} ms", flush=True)


def show_status(c: cluster.TestCluster, what: str) -> None:
    times = [timed(c, "status") for _ in range(STATUS_ROUNDS)]
    show(f"ha status, {what} (median)", *map(statistics.median, zip(*times, strict=True)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--resources", type=int, default=1000)
    count = parser.parse_args().resources
    with cluster.running(3, "vm") as c:
        file, exported = (Path(c.layout.folder) / name for name in ("cluster.yaml", "exported.yaml"))
        file.write_text(form(3))
        timed(c, "apply", file)
        show_status(c, "3 resources")
        file.write_text("resources: {}\nconstraints: []\n")
        timed(c, "apply", "--yes", file)
        file.write_text(form(count))
        show(f"plan, {count} new resources", *timed(c, "plan", "--file", file))
        show(f"apply --no-wait, {count} new resources", *timed(c, "apply", "--no-wait", file))
        c.settle(timeout_s=1200)
        show("export", *timed(c, "config", "export", output=exported))
        show("apply of the export, which changes nothing", *timed(c, "apply", exported))
        file.write_text(form(count, "2h"))
        show("plan, one monitor changed", *timed(c, "plan", "--file", file))
        show("apply and wait, one monitor changed", *timed(c, "apply", file))
        show_status(c, f"{count} resources")


if __name__ == "__main__":
    main()
