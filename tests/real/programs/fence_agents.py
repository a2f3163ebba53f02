# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests every installed fence agent under a real stonithd.

`python -m tests.real.programs.fence_agents` prints a table of the results.
All are configured as devices at once, and tested in one run: the meta-data must parse, and the test must give
a reason for each that cannot work here. Those that can act on one machine without hardware then fence a node.
"""

from __future__ import annotations

import contextlib
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec

from ha.ipc.client import Connection
from ha.stonith.model.agent_metadata import AgentDescription, MetadataError, parse_metadata
from ha.stonith.model.device import FENCE_WATCHDOG
from ha.stonith.msg import (
    DeviceDrill,
    DrillDevices,
    DrillsBegun,
    Fenced,
    FenceNode,
    FencingStatus,
    GetFencingStatus,
)
from tests.real.support.stonith_node import VIEW, StonithNode
from tests.real.support.waiting import wait_for

AGENTS = Path("/usr/sbin")
NODES = ("n1", "n2", "n3")
DRILL_TIMEOUT_S = 600.0
AT_ONCE = 8
WITHOUT_NETWORK = ("unshare", "--map-root-user", "--net")
"""An agent without parameters may try a default address, such as a cloud's metadata service."""
LOG_PREFIX = re.compile(r"\d{4}-\d\d-\d\d [\d:,]+ ERROR: ")
RESERVATIONS = "**yes**, with stand-ins for the disk and its tools: [reservation keys](#fence_scsi-and-fence_mpath)"
CLOUDS = {"region", "apikey", "api_key", "token", "project", "subscriptionId", "auth_url", "instance", "zone"}
WHY_NOT = {
    "fence_ack_manual": "its time is over: `stonith_admin --confirm NODE` takes a person's word",
    "fence_amt": "needs Intel AMT at an address",
    "fence_compute": "needs OpenStack",
    "fence_crosslink": "needs a Cross-Link controller at an address",
    "fence_docker": "needs a Docker engine that listens on TCP",
    "fence_evacuate": "needs OpenStack",
    "fence_ibmz": "needs a z hardware management console",
    "fence_kdump": "waits for the crash kernel of the target; acts only when that node has crashed",
    "fence_kubevirt": "needs a Kubernetes cluster with KubeVirt",
    "fence_mpath": RESERVATIONS,
    "fence_ovh": "needs an account at that service",
    "fence_powerman": "needs a powerman daemon",
    "fence_rcd_serial": "needs a serial line to the target's reset pins",
    "fence_sanbox2": "needs a Fibre Channel switch",
    "fence_sbd": "**yes**, in QEMU guests: tests/guests/test_sbd_guest.py",
    "fence_scsi": RESERVATIONS,
    "fence_vbox": "needs a VirtualBox host",
    "fence_vmware": "needs VMware's Perl toolkit and a server",
    "fence_watchdog": "**yes**, without being called: stonithd waits for the target's own watchdog",
    "fence_xenapi": "needs a XenServer",
    "fence_zvmip": "needs z/VM at an address",
}


def agents() -> list[str]:
    return sorted(path.name for path in AGENTS.glob("fence_*") if os.access(path, os.X_OK))


# Those that can act here ---------------------------------------------------------------------------------------------


@contextlib.contextmanager
def _dummy(base: Path) -> Iterator[dict[str, str]]:
    state = base / "dummy"
    state.write_text("on")
    yield {"status_file": str(state), "pcmk_host_list": "n3"}
    assert state.read_text().strip() == "off"


@contextlib.contextmanager
def _legacy(base: Path) -> Iterator[dict[str, str]]:
    yield {"plugin": "null", "hostlist": "n3", "pcmk_host_list": "n3"}


@contextlib.contextmanager
def _ping(base: Path) -> Iterator[dict[str, str]]:
    yield {"ping_targets": "127.0.0.1", "ping_count": "1", "ping_good_count": "1", "pcmk_host_list": "n3"}


Exercise = Callable[[Path], contextlib.AbstractContextManager[dict[str, str]]]
EXERCISES: dict[str, tuple[Exercise, str]] = {
    "fence_dummy": (_dummy, "turns its state file to off"),
    "fence_heuristics_ping": (_ping, "allows the fence while 127.0.0.1 answers"),
    "fence_legacy": (_legacy, "calls cluster-glue's plug-in `null`"),
}
NEEDS = {"fence_legacy": ("stonith",), "fence_heuristics_ping": ("ping",)}


def exercise(agent: str, base: Path) -> Fenced:
    """Power n3 off with the agent, through a real stonithd."""
    with EXERCISES[agent][0](base) as parameters:
        node = StonithNode(base, NODES, agent=agent, parameters=parameters)
        node.start()
        try:
            node.crmd.send(FenceNode(request_id="f1", target="n3", action="off", timeout_ms=60_000, view=VIEW))
            told = node.crmd.receive(Fenced, timeout_s=90)
            assert told.ok, told.reason
            return told
        finally:
            node.stop()


# All of them ---------------------------------------------------------------------------------------------------------


def primitives(names: list[str]) -> str:
    return "".join(
        f'<primitive id="{name}" class="stonith" type="{name}"><instance_attributes id="{name}-i">'
        f'<nvpair id="{name}-h" name="pcmk_host_list" value="n3"/>'
        f'<nvpair id="{name}-t" name="pcmk_monitor_timeout" value="60s"/></instance_attributes></primitive>'
        for name in names
    )


def drill_all(names: list[str], base: Path) -> dict[str, DeviceDrill]:
    """Test every agent once from n1, as a device without parameters. Agents start slowly, so they run in batches."""
    found: dict[str, DeviceDrill] = {}
    for first in range(0, len(names), AT_ONCE):
        folder = base / str(first)
        folder.mkdir()
        found |= _drill(names[first : first + AT_ONCE], folder)
    return found


def _drill(names: list[str], base: Path) -> dict[str, DeviceDrill]:
    node = StonithNode(base, NODES, present=("n1",), resources=primitives(names))
    node.start(WITHOUT_NETWORK)
    try:
        with Connection.open(node.root, "stonithd", program="fence_agents") as link:

            def status() -> FencingStatus:
                answer = link.ask(GetFencingStatus(request_id=link.new_request_id()), 30_000)
                assert isinstance(answer, FencingStatus)
                return answer

            wait_for(lambda: len(status().nodes) == len(NODES), "the configuration has been read")
            begun = link.ask(DrillDevices(request_id=link.new_request_id()), 30_000)
            assert isinstance(begun, DrillsBegun)
            called = [name for name in names if name != FENCE_WATCHDOG]
            assert sorted(name for name, _ in begun.expected) == called, "every agent is registered as a device"
            wait_for(lambda: len(status().drills) == len(called), "every device was tried", DRILL_TIMEOUT_S)
            return {drill.device: drill for drill in status().drills}
    finally:
        node.stop()


def description(agent: str) -> AgentDescription | str:
    """Read the agent's metadata as stonithd does, or return why that fails."""
    done = subprocess.run([AGENTS / agent], input=b"action=metadata\n", capture_output=True, timeout=60, check=False)
    try:
        return parse_metadata(done.stdout)
    except MetadataError as error:
        return str(error)


def why_not(agent: str, found: AgentDescription | str) -> str:
    """Return why the agent cannot be exercised on one machine without hardware."""
    if agent in WHY_NOT:
        return WHY_NOT[agent]
    if isinstance(found, str):
        return found
    if CLOUDS & set(found.parameters) and "snmp_version" not in found.parameters:
        return "needs an account at that service"
    if {"ip", "ipaddr"} & set(found.parameters):
        return "needs that device at an address"
    return "needs what it talks to"


def row(agent: str, drill: DeviceDrill | None) -> str:
    """Build a row of the table. `drill` is None for an agent that is never called."""
    found = description(agent)
    if isinstance(found, str):
        return f"| {agent} | none: {found} | | {why_not(agent, found)} |"
    acts = " ".join(word for word in ("on", "off", "reboot", "status", "list") if word in found.actions)
    more = " on=unfencing" if found.unfences else ""
    more += ", on the node itself" if found.on_target else ""
    checks = drill.checks if drill is not None else []
    reason = next((check.reason for check in checks if not check.ok), "all is well" if checks else "nothing to try")
    reason = LOG_PREFIX.sub("", reason)
    reason = msgspec.json.encode(reason).decode()[1:-1].replace("|", "/")[:110]
    here = f"**yes**: {EXERCISES[agent][1]}" if agent in EXERCISES else why_not(agent, found)
    return f"| {agent} | {acts}{more} | {reason} | {here} |"


def main(only: list[str]) -> int:
    """Print the whole table, or the rows of the named agents."""
    names = sorted(only) or agents()
    if not names:
        print("fence_agents: there are no fence agents in /usr/sbin", file=sys.stderr)
        return 1
    with tempfile.TemporaryDirectory(prefix="ha-", dir="/tmp") as folder:
        drills = drill_all(names, Path(folder))
    if not only:
        _head()
    for name in names:
        print(row(name, drills.get(name)))
    return 0


def _head() -> None:
    print("| Agent | Actions by its meta-data | A drill without parameters says | Exercised here |")
    print("|---|---|---|---|")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
