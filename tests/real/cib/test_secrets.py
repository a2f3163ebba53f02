# SPDX-License-Identifier: GPL-2.0-or-later
"""A password in a fence device and a resource does not leak when both are used and fail."""

from __future__ import annotations

import contextlib
import os
import secrets
import shutil
import signal
import stat
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from ha.runner.places import agent_environment
from tests.real.support import cluster
from tests.real.support.cluster import TestCluster
from tests.real.support.waiting import wait_for

pytestmark = [pytest.mark.gate, pytest.mark.heavy]

PASSWORD = f"canary-{secrets.token_hex(8)}".encode()
AGENT = Path(__file__).parents[1] / "support" / "agents" / "fence_nosy"


@dataclass
class Seen:
    """The fence agent's environment and descriptors, and every readable copy of the password while it ran."""

    cluster: TestCluster
    environment: dict[str, str]
    descriptors: dict[str, str]
    leaks: list[Path]


def configuration(c: TestCluster, seen: Path) -> str:
    def password(owner: str) -> str:
        return f'<nvpair id="{owner}-password" name="password" value="{PASSWORD.decode()}"/>'

    service = c.recorder("service").replace("</instance_attributes>", f"{password('service')}</instance_attributes>")
    return (
        f'<configuration><resources>{service}<primitive id="nosy" class="stonith" type="fence_nosy">'
        f'<instance_attributes id="nosy-parameters">{password("nosy")}'
        f'<nvpair id="nosy-seen" name="seen" value="{seen}"/>'
        '<nvpair id="nosy-hosts" name="pcmk_host_list" value="n1 n2 n3"/></instance_attributes></primitive></resources>'
        '<fencing-topology><fencing-level id="first" target-pattern="n.*" index="1" devices="nosy"/>'
        '<fencing-level id="second" target-pattern="n.*" index="2" devices="power-switch"/></fencing-topology>'
        "</configuration>"
    )


def holding_the_password(paths: list[Path]) -> list[Path]:
    found = []
    for path in paths:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # processes and files come and go
            if PASSWORD in path.read_bytes():
                found.append(path)
    return found


def exposed(c: TestCluster) -> list[Path]:
    """Search all command lines, the logs, and the nodes' world-readable files for the password."""
    places = [Path("/proc", pid, "cmdline") for pid in os.listdir("/proc") if pid.isdigit()]
    logs = [c.layout.root(node).log_dir for node in c.layout.nodes]
    for path in [*(c.folder / "p").rglob("*"), *Path("/dev/shm").iterdir()]:
        with contextlib.suppress(FileNotFoundError):
            mode = path.lstat().st_mode
            if stat.S_ISREG(mode) and (mode & stat.S_IROTH or any(map(path.is_relative_to, logs))):
                places.append(path)
    return places


def descriptors_of(process: Path) -> dict[str, str]:
    return {path.name: os.readlink(path) for path in (process / "fd").iterdir()}


@pytest.fixture(scope="module")
def seen(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Seen]:
    folder = tmp_path_factory.mktemp("seen")
    with cluster.running(3) as c:
        for node in c.layout.nodes:
            agents = c.layout.root(node).path("/usr/sbin")
            agents.mkdir(parents=True, exist_ok=True)
            shutil.copy(AGENT, agents)
        c.load(configuration(c, folder))
        (home,) = wait_for(lambda: c.where("service"), "the service runs")
        c.settle()
        pid = int((c.folder / f"{home}-service.pid").read_text())
        assert PASSWORD in Path(f"/proc/{pid}/environ").read_bytes()
        os.kill(pid, signal.SIGKILL)
        wait_for(lambda: sum(event.action == "started" for event in c.events()) == 2, "the service is recovered")
        c.settle()
        (home,) = c.where("service")
        c.order(f"off {home}")
        wait_for((folder / "input").exists, "the fence agent is called")
        assert PASSWORD in (folder / "input").read_bytes()
        agent = Path("/proc", (folder / "pid").read_text().strip())
        pairs = [pair.split("=", 1) for pair in (agent / "environ").read_text().split("\0") if pair]
        found = Seen(c, dict(pairs), descriptors_of(agent), holding_the_password(exposed(c)))
        (folder / "go").touch()
        wait_for(lambda: set(c.where("service")) - {home}, "the service runs elsewhere")
        c.settle(*(node for node in c.layout.nodes if node != home))
        yield found


def test_the_password_is_in_no_title_log_or_file_that_others_can_read(seen: Seen) -> None:
    places = exposed(seen.cluster)
    assert seen.leaks == holding_the_password(places) == []
    logs = [path for path in places if path.is_relative_to(seen.cluster.folder)]
    assert any(b"the switch does not answer" in path.read_bytes() for path in logs), "the logs were searched too"


def test_a_fence_agent_inherits_no_variable_and_no_descriptor(seen: Seen) -> None:
    node = seen.environment["HA_CURHOST"]
    assert seen.environment.keys() == {*agent_environment(seen.cluster.layout.root(node), node), "PCMK_service"}
    beyond_the_standard = {place for number, place in seen.descriptors.items() if int(number) > 2}
    assert {Path(place).name for place in beyond_the_standard} <= {AGENT.name}, "the shell holds its script"
