# SPDX-License-Identifier: GPL-2.0-or-later
"""The run time of the tools as whole processes: on a playground, and compared with Pacemaker's on a CIB file.

Calls alternate, so that both see the same load. Prints medians of wall time and CPU time in ms. Pacemaker's tools
cannot connect to our cluster, so for a call that needs a cluster their figure is the time to fail.
"""

from __future__ import annotations

import contextlib
import os
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

from ha.playground import cluster, control

BIN = Path(sys.executable).parent
THEIRS = Path("/usr/sbin")
CALLS = (
    "attrd_updater -n pingd -U 1",
    "attrd_updater -n pingd -Q",
    "crm_master -r web-page -l reboot -v 1",
    "crm_master -r web-page -l reboot -G",
    "crm_attribute -t crm_config -n stonith-enabled -G -q",
    "crm_node -n",
    "crm_node -l",
    "crmadmin -D",
    "cibadmin -Q",
    "cibadmin -Q -o resources",
    "cibadmin -M -c -o crm_config -X <cluster_property_set/>",
    "crm_resource --list-ocf-alternatives Dummy",
    "crm_resource --locate -r web-page",
    "crm_resource --list",
    "crm_resource --ban -r web-page -N n3",
    "crm_mon -1",
    "crm_verify -L",
    "crm_simulate -L",
    "ha status",
)
"""Agents' calls first, then those of shells and people."""
BUDGET_MS = 50
ROUNDS = 15
EXAMPLE = Path(__file__).parents[2] / "docs" / "examples" / "web-page.xml"

Times = tuple[float, float]
"""Wall time and processor time, in milliseconds."""


def timed_ms(command: list[str], environment: dict[str, str]) -> Times:
    """Wall time and processor time of the whole process."""
    began = time.perf_counter()
    process = subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, _, used = os.wait4(process.pid, 0)
    wall_ms = (time.perf_counter() - began) * 1000
    process.returncode = 0  # already reaped, so Popen need not wait for it
    return wall_ms, (used.ru_utime + used.ru_stime) * 1000


def measure(call: str, live: dict[str, str], on_a_file: dict[str, str], rounds: int) -> dict[str, Times | None]:
    """Return the medians of ours on a node ("live") and on a file, and of Pacemaker's tool, if there is one."""
    name, *rest = call.split()
    theirs = THEIRS / name
    runs: dict[str, list[Times]] = {"live": [], "file": [], "theirs": []}
    for _ in range(rounds + 1):  # the first fills the page cache, and is left out
        runs["live"].append(timed_ms([str(BIN / name), *rest], live))
        runs["file"].append(timed_ms([str(BIN / name), *rest], on_a_file))
        if theirs.exists():
            runs["theirs"].append(timed_ms([str(theirs), *rest], on_a_file))
    return {where: median(times[1:]) for where, times in runs.items()}


@contextlib.contextmanager
def environments() -> Iterator[tuple[dict[str, str], dict[str, str]]]:
    """Yield the environments for a call on a node of a playground, and for a call on a file with the same CIB."""
    folder = Path(tempfile.mkdtemp(prefix="ha-", dir="/tmp"))
    try:
        place = cluster.up(folder / "p", 3, "default", lambda text: None)
        try:
            cluster.load_configuration(place, EXAMPLE.read_bytes(), str(EXAMPLE))
            cluster.await_cluster(place, place.nodes)
            live = control.environment(place, "n1")
            file = folder / "cib.xml"
            cib = subprocess.run([BIN / "cibadmin", "-Q"], env=live, capture_output=True, check=True).stdout
            # Pacemaker's schema forbids this value of cluster-infrastructure.
            file.write_bytes(cib.replace(b'value="heartbeat"', b'value="corosync"'))
            on_a_file = {**os.environ, "CIB_file": str(file)}
            if (THEIRS / "cibadmin").exists():  # if it rejects the file, Pacemaker's figures would be times to fail
                subprocess.run([THEIRS / "cibadmin", "-Q"], env=on_a_file, stdout=subprocess.DEVNULL, check=True)
            yield live, on_a_file
        finally:
            control.order(place, "quit")
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def main() -> None:
    with environments() as (live, on_a_file):
        print(f"{f'median of {ROUNDS} calls, ms: wall (processor)':58}  {'ours':>15}  {'on a file':>15}  "
              f"{'pacemaker':>15}")  # fmt: skip
        print(f"{'python -c pass':58} {shown(measure_python(live))}")
        for call in CALLS:
            medians = measure(call, live, on_a_file, ROUNDS)
            over = "  over" if medians["live"][0] > BUDGET_MS else ""
            print(f"{call:58} {'  '.join(map(shown, medians.values()))}{over}", flush=True)


def measure_python(environment: dict[str, str]) -> Times | None:
    """Measure the start of Python itself: the lower bound for any tool written in Python."""
    return median([timed_ms([sys.executable, "-c", "pass"], environment) for _ in range(ROUNDS)])


def median(times: list[Times]) -> Times | None:
    if not times:
        return None
    wall, processor = (statistics.median(column) for column in zip(*times, strict=True))
    return wall, processor


def shown(times: Times | None) -> str:
    return f"{'-':>15}" if times is None else f"{times[0]:7.1f} ({times[1]:5.1f})"


if __name__ == "__main__":
    main()
