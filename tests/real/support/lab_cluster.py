# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster of three lab hosts with the interface of TestCluster, and an operator's shell on the first host.

Needs root and the lab of network namespaces. A host's disk is its own: there our
tools take the places of Pacemaker's, and nothing has to be mounted over them.
"""

from __future__ import annotations

import contextlib
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from tests.bench import lab_stack
from tests.lab.hosts import Lab
from tests.real.support.client_host import COMMAND_TIMEOUT_S, DAEMONS, EMPTIED, SYSTEM, TOOLS, ClientHost
from tests.real.support.cluster import AGENT, TestCluster, running
from tests.real.support.legacy_lab import why_no_lab

CONFIGURATION = """<configuration><crm_config><cluster_property_set id="options">
<nvpair id="fencing" name="stonith-enabled" value="true"/></cluster_property_set></crm_config>
<resources><primitive id="power-switch" class="stonith" type="fence_lab">
<instance_attributes id="power-switch-p"><nvpair id="power-switch-h" name="pcmk_host_list" value="{hosts}"/>
</instance_attributes></primitive></resources></configuration>"""


class LabCluster(TestCluster):
    """The folder has the same path on every host and outside, so agents and tests can share files there."""

    def __init__(self, lab: Any, stack: Any) -> None:
        self.lab = lab
        self.stack = stack
        self.layout = SimpleNamespace(  # type: ignore[assignment]
            nodes=tuple(host.name for host in lab), root=lambda node: SimpleNamespace(prefix="/")
        )
        self.folder = lab.shared
        self.agent_log = self.folder / "agent.log"
        self.agent_log.touch()
        stack.start_all()
        for host in lab:
            self.equip(host)
            provider = host.path("/usr/lib/ocf/resource.d/test")
            provider.mkdir(parents=True, exist_ok=True)
            shutil.copy(AGENT, provider / "recorder")
        self.settle()
        self.load(CONFIGURATION.format(hosts=" ".join(self.layout.nodes)))

    @property
    def spare_device(self) -> str:
        return "fence_lab"

    def equip(self, host: Any) -> None:
        host.run(f"mkdir -p {self.folder} && mount --bind /lab {self.folder}")

    def load(self, xml: str) -> None:
        self.run(self.layout.nodes[0], "cibadmin", "--modify", "--allow-create", "--xml-text", xml)

    def order(self, line: str) -> str:
        """Execute a playground command. Only `on HOST` is supported."""
        word, name = line.split()
        assert word == "on", line
        for stale in self.folder.glob(f"{name}-*.pid"):
            stale.unlink()  # its pids will be reused
        host = self.lab[name]
        host.power_on()
        self.equip(host)
        self.stack.start(host)
        return ""

    def run(self, node: str, *command: str, check: bool = True) -> subprocess.CompletedProcess[str]:
        done: subprocess.CompletedProcess[str] = self.lab[node].run(list(command), check=check)
        return done

    def settle(self, *nodes: str, timeout_s: float = 60) -> None:
        nodes = nodes or self.layout.nodes
        self.stack.wait_ready([self.lab[name] for name in nodes], timeout_s)
        for name in nodes:
            self.run(name, "crm_resource", "--wait", "--timeout", f"{timeout_s:g}s")

    def where(self, resource: str) -> list[str]:
        found = []
        for host in self.lab.on():
            with contextlib.suppress(OSError):
                pid = (self.folder / f"{host.name}-{resource}.pid").read_text().strip()
                if host.read(f"/proc/{pid}/comm") == "sleep\n":
                    found.append(host.name)
        return found


class LabHost(ClientHost):
    """The first host."""

    def _lay_out(self) -> Path:
        self.folder.mkdir()
        host = self.running.lab[self.node]  # type: ignore[attr-defined]
        for path in EMPTIED:
            host.run(f"rm -rf {path} && mkdir -p {path}")
        host.run("mkdir -p /var/lib/pacemaker/cib")
        for tool in sorted(TOOLS.iterdir()):
            place = (DAEMONS if tool.name.startswith("pacemaker-") else SYSTEM) / tool.name
            if place.exists():
                host.run(f"ln -sf {tool} {place}")
        return self.folder

    def run(
        self, *command: str, script: str | None = None, terminal: bool = False, **variables: str
    ) -> subprocess.CompletedProcess[str]:
        line = ["script", "-qec", " ".join(command), "/dev/null"] if terminal else list(command)
        environment = {"LC_ALL": "C", "TERM": "dumb", "HOME": str(self.folder), **variables}
        done: subprocess.CompletedProcess[str] = self.running.lab[self.node].run(  # type: ignore[attr-defined]
            line, input=script or "", env=environment, check=False, timeout=COMMAND_TIMEOUT_S
        )
        return done


@contextlib.contextmanager
def lab_running(hosts: int = 3) -> Iterator[LabCluster]:
    """Yield a formed cluster with fencing. A failure prints the end of each host's log."""
    with Lab(hosts) as lab:
        stack = lab_stack.Ours(lab, fencing="yes")
        try:
            yield LabCluster(lab, stack)
        except Exception:
            stack.print_logs()
            raise


LAB = pytest.param("lab", marks=pytest.mark.skipif(bool(why_no_lab()), reason=why_no_lab()))
PLACES = ("playground", LAB)
"""Where the life cycle tests run: on a playground, and on lab hosts."""


def running_in(place: str) -> contextlib.AbstractContextManager[TestCluster]:
    return lab_running() if place == "lab" else running()


def host_of(cluster: TestCluster) -> ClientHost:
    """Yield the cluster's first node, set up so that crmsh or pcs finds our tools in place of Pacemaker's."""
    return LabHost(cluster) if isinstance(cluster, LabCluster) else ClientHost(cluster)
