# SPDX-License-Identifier: GPL-2.0-or-later
"""How the cost of the drill, the background rehearsal and Pacemaker's sockets grows with the number of resources.

    python -m tests.bench.growth_on_hosts [--size 300]

Needs root. Three hosts with systemd run N / 10 and then N services. Each is a unit with a configuration file and a
port of its own, so the drill compares it. Ten times the resources may cost 12 times the processor time and memory.
"""

from __future__ import annotations

import argparse
import contextlib
import os
import re
import statistics
import sys
import threading
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import NamedTuple

from tests.bench.growth import MAX_RATIO
from tests.lab.hosts import now, wait_until
from tests.lab.machines import images
from tests.machines.cluster import Cluster, booted
from tests.machines.services import DEVICE

REPEATS = 3
TIMEOUT_S = 900
FIRST_PORT = 10_000
UNIT = """[Service]
EnvironmentFile=/etc/{name}/{name}.conf
ExecStart=systemd-socket-activate --listen $PORT cat /etc/{name}/{name}.conf
"""
REHEARSAL = """/usr/lib/ha/bin/python -c '
from msgspec.structs import replace
from ha.client.forecast import stored
from ha.client.rehearsal import background
from ha.root import Root
root = Root.choose()
stored.store(root, replace(stored.load(root), settings_digest="outdated"))
background.refresh(root)
assert stored.load(root).settings_digest != "outdated"
'"""
"""Makes the stored forecast outdated, and replaces it as toolsd does."""
PACEMAKER_STATUS = "crm_mon.before-ha --output-as xml"
READS = 40
"""Processor time is counted in ticks of 10 ms, which is about what one read of a small CIB takes."""
TICK_S = 1 / os.sysconf("SC_CLK_TCK")


class Cost(NamedTuple):
    processor_s: float
    wall_s: float
    memory_mb: float


def prepare(cluster: Cluster, size: int) -> None:
    """Start the services. The background drill is off and monitors are rare, so that neither is measured."""
    names = [f"service{number}" for number in range(size)]
    for machine in cluster.machines:
        for port, name in enumerate(names, FIRST_PORT):
            machine.write(f"/etc/{name}/{name}.conf", f"PORT={port}\n")
            machine.write(f"/etc/systemd/system/{name}.service", UNIT.format(name=name))
    cluster.run_on_all("systemctl daemon-reload && ha commands switch")
    cluster.create("heartbeat")
    cluster.start("heartbeat")
    cluster.await_nodes(cluster.nodes)
    resources = "".join(f"  {name}: {{agent: 'systemd:{name}', monitor: 1h}}\n" for name in names)
    device = DEVICE | {"pcmk_host_map": "n1:1;n2:2;n3:3"}
    fencing = f"fencing: {{devices: {{power: {{agent: fence_apc, params: {device}}}}}}}"
    options = "options: {resource-drill-interval: 0}"
    cluster["n1"].write("/root/cluster.yaml", f"{options}\n{fencing}\nresources:\n{resources}")
    cluster.run("n1", "ha apply --yes cluster.yaml >/dev/null", TIMEOUT_S)


def await_background_checks(cluster: Cluster) -> None:
    def is_done() -> bool:
        status = cluster.status("n1")
        return status["verdict"] != "busy" and all(each["code"] == "drill-off" for each in status["unchecked_items"])

    wait_until(is_done, TIMEOUT_S, every=2, what="the end of the background checks")


def hosts_processor_s(cluster: Cluster) -> float:
    return int(re.search(r"usage_usec (\d+)", (cluster.machines.cgroup / "cpu.stat").read_text())[1]) / 1e6


def pids_on_hosts(cluster: Cluster) -> set[int]:
    return {int(pid) for file in cluster.machines.cgroup.rglob("cgroup.procs") for pid in _read(file).split()}


def _read(file: Path) -> str:
    """Return "" for a process or a control group that has just ended."""
    try:
        return file.read_text()
    except OSError:
        return ""


def peak_mb(pid: int) -> float:
    found = re.search(r"VmHWM:\s+(\d+)", _read(Path(f"/proc/{pid}/status")))
    return int(found[1]) / 1024 if found else 0


@contextlib.contextmanager
def peaks_of_new_processes(cluster: Cluster) -> Iterator[list[float]]:
    earlier, peaks, ending = pids_on_hosts(cluster), [], threading.Event()

    def sample() -> None:
        while not ending.wait(0.05):
            peaks.extend(map(peak_mb, pids_on_hosts(cluster) - earlier))

    thread = threading.Thread(target=sample)
    thread.start()
    try:
        yield peaks
    finally:
        ending.set()
        thread.join()


def cost_on_hosts(cluster: Cluster, node: str, command: str) -> Cost:
    """Return the processor time of all hosts, and the peak memory of the largest process that the command causes."""
    with peaks_of_new_processes(cluster) as peaks:
        used, began = hosts_processor_s(cluster), now()
        cluster.run(node, f"{command} >/dev/null", TIMEOUT_S)
        return Cost(hosts_processor_s(cluster) - used, now() - began, max(peaks))


def cost_of_gatewayd(cluster: Cluster, command: str) -> Cost:
    """Return the processor time of gatewayd and the cib on n1, and the peak memory of gatewayd."""
    cluster["n1"].run(PACEMAKER_STATUS)
    (gatewayd,), (cib,) = (cluster["n1"].processes(f"ha-{name} n1") for name in ("gatewayd", "cib"))

    def processor_s() -> float:
        stats = (Path(f"/proc/{each.pid}/stat").read_text().rpartition(")")[2].split() for each in (gatewayd, cib))
        return sum(int(fields[11]) + int(fields[12]) for fields in stats) * TICK_S

    used, began = processor_s(), now()
    cluster.run("n1", f"({command}) >/dev/null", TIMEOUT_S)
    return Cost(processor_s() - used, now() - began, peak_mb(gatewayd.pid))


def following(user: str) -> str:
    """Return a command in which Pacemaker's crm_mon follows the CIB while all resources stop and start again."""
    follower = f"setpriv --reuid {user} --regid haclient --clear-groups crm_mon.before-ha --daemonize"
    return f"""{follower} --output-as xml --output-to /tmp/{user}.xml --pid-file /tmp/{user}.pid &&
    until grep -qs 'name="n3"' /tmp/{user}.xml; do sleep 0.1; done &&
    crm_attribute --name stop-all-resources --update true && crm_resource --wait &&
    crm_attribute --name stop-all-resources --delete && crm_resource --wait &&
    kill $(cat /tmp/{user}.pid) && rm -f /tmp/{user}.*"""


def check_comparisons(cluster: Cluster, size: int) -> None:
    """Assert that the measured drill does compare the services: it must find a difference in the last one."""
    name = f"service{size - 1}"
    (standby, *_) = (node for node in cluster.nodes if node not in cluster.hosts_of(name))
    cluster[standby].write(f"/etc/{name}/{name}.conf", "PORT=1\n")
    found = cluster["n1"].run("ha resource drill", check=False, timeout=TIMEOUT_S).stdout
    assert f"{name}.conf" in found, found


def measure(size: int) -> dict[str, Cost]:
    def median(cost: Callable[[], Cost]) -> Cost:
        samples = []
        for _ in range(REPEATS):
            await_background_checks(cluster)
            samples.append(cost())
        return Cost(*map(statistics.median, zip(*samples, strict=True)))

    image = images.with_product(images.pacemaker("12"))
    with contextlib.redirect_stdout(sys.stderr), booted(image) as cluster, cluster.disturbing(*cluster.nodes):
        prepare(cluster, size)
        cluster.run("n1", "ha resource drill >/dev/null", TIMEOUT_S)
        dc = cluster.run("n1", "crmadmin --dc_lookup").split()[-1]
        reads = " && ".join([PACEMAKER_STATUS] * READS)
        costs = {
            "The drill": median(lambda: cost_on_hosts(cluster, "n1", "ha resource drill")),
            "The background rehearsal": median(lambda: cost_on_hosts(cluster, dc, REHEARSAL)),
            f"Sockets: {READS} reads of the CIB": median(lambda: cost_of_gatewayd(cluster, reads)),
            "Sockets: root follows a restart": median(lambda: cost_of_gatewayd(cluster, following("root"))),
            "Sockets: a user follows it": median(lambda: cost_of_gatewayd(cluster, following("nobody"))),
        }
        check_comparisons(cluster, size)
    return costs


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--size", type=int, default=300)
    size = parser.parse_args().size
    small, large = measure(size // 10), measure(size)
    print("| | Processor time, s | Ratio | Wall time, s | Ratio | Memory, MB | Ratio |\n" + "|---" * 7 + "|")
    for name in small:
        cells = (f"{a:.3g}, {b:.3g} | {b / a:.1f}" for a, b in zip(small[name], large[name], strict=True))
        print(f"| {name} | {' | '.join(cells)} |")
    return int(any(b > MAX_RATIO * a for name in small for a, b in zip(small[name], large[name], strict=True)))


if __name__ == "__main__":
    sys.exit(main())
