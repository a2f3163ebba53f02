# SPDX-License-Identifier: GPL-2.0-or-later
"""A playground for tests: whole nodes as real processes, with a resource that records what is done to it."""

from __future__ import annotations

import contextlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from ha.cib.io.reader import CibReader
from ha.cib.msg import CibCopy, Version
from ha.ipc.links import WORKERS
from ha.playground import cluster, control
from ha.playground.layout import Layout, PlaygroundError, Profile, create, load
from ha.root import Root
from tests.real.support.ports import free_ports
from tests.real.support.waiting import wait_for

AGENT = Path(__file__).parent / "agents" / "recorder"


@dataclass(frozen=True, slots=True)
class AgentEvent:
    """A line of the agent's own log: Unix seconds, node, resource, action."""

    at_s: float
    node: str
    resource: str
    action: str


class TestCluster:
    """A running playground. Create one with `running`."""

    __test__ = False

    def __init__(self, layout: Layout, folder: Path) -> None:
        self.layout = layout
        self.folder = folder
        self.agent_log = folder / "agent.log"
        self.agent_log.touch()
        for node in layout.nodes:
            provider = layout.root(node).path("/usr/lib/ocf/resource.d/test")
            provider.mkdir(parents=True)
            shutil.copy(AGENT, provider / "recorder")

    @property
    def spare_device(self) -> str:
        """Return the type and parameters for an additional fence device."""
        return f"fence_playground socket={self.layout.hub_socket}"

    # Configuration ---------------------------------------------------------------------------------------------------

    def load(self, xml: str) -> None:
        """Merge `xml` into the CIB, and wait until a command finds it on any node."""
        cluster.load_configuration(self.layout, xml.encode(), "the test's configuration")
        self.await_replication()

    def recorder(
        self, name: str, *, start_delay: float = 0, stop_delay: float = 0, monitor: str = "1s", named: bool = False
    ) -> str:
        """Return the XML of a primitive that records its actions in the agent log."""
        pairs = {
            "log": self.agent_log,
            "state": self.folder,
            "start_delay": start_delay,
            "stop_delay": stop_delay,
            "named": int(named),
        }
        values = "".join(f'<nvpair id="{name}-{k}" name="{k}" value="{v}"/>' for k, v in pairs.items())
        return (
            f'<primitive id="{name}" class="ocf" provider="test" type="recorder">'
            f'<instance_attributes id="{name}-parameters">{values}</instance_attributes>'
            f'<operations><op id="{name}-monitor" name="monitor" interval="{monitor}" timeout="20s"/></operations>'
            "</primitive>"
        )

    def add_recorder(self, name: str, **options: float) -> None:
        self.load(f"<configuration><resources>{self.recorder(name, **options)}</resources></configuration>")  # type: ignore[arg-type]

    # Commands and queries --------------------------------------------------------------------------------------------

    def order(self, line: str) -> str:
        return control.order(self.layout, line)

    def run(
        self, node: str, *command: str, check: bool = True, timeout_s: float = 60
    ) -> subprocess.CompletedProcess[str]:
        """Run a command as if on the node."""
        return subprocess.run(
            command,
            env=control.environment(self.layout, node),
            text=True,
            capture_output=True,
            check=check,
            timeout=timeout_s,
        )

    def settle(self, *nodes: str, timeout_s: float = 60) -> None:
        """Wait until the nodes form an idle cluster, and each of them has the results in its copy of the CIB."""
        cluster.await_cluster(self.layout, nodes or self.layout.nodes, timeout_s)
        self.await_replication(*nodes)

    def await_replication(self, *nodes: str) -> None:
        """Wait until each running node has published the CIB that the most advanced of them has now.

        A write returns when its own node has published it. The other nodes have stored it by then, but publish it a
        moment later, and a command can be quicker than that.
        """
        nodes = nodes or self.layout.nodes
        newest = max(self._cib_versions(nodes))
        wait_for(lambda: min(self._cib_versions(nodes)) >= newest, f"{' '.join(nodes)} have the CIB {newest}")

    def _cib_versions(self, nodes: tuple[str, ...]) -> Iterator[Version]:
        for node in nodes:
            if cluster.state(self.layout, node) is not None:
                with contextlib.closing(CibReader(self.layout.root(node))) as reader:
                    if isinstance(copy := reader.read(), CibCopy):
                        yield copy.version

    def events(self) -> list[AgentEvent]:
        found = []
        for line in self.agent_log.read_text().splitlines():
            at, node, resource, action = line.split()
            found.append(AgentEvent(float(at), node, resource, action))
        return found

    def where(self, resource: str) -> list[str]:
        """Return the nodes on which the resource's process actually runs."""
        found = []
        for node in self.layout.nodes:
            with contextlib.suppress(OSError, ValueError):
                pid = int((self.folder / f"{node}-{resource}.pid").read_text())
                os.kill(pid, 0)
                found.append(node)
        return found

    def pid_of(self, node: str, worker: str) -> int:
        """Return the worker's pid, or 0 if it does not run. It is found by its title in `ps`, such as "ha-crmd n1"."""
        return self._pids_by_title(node).get(f"ha-{worker} {node}", 0)

    def workers(self, node: str) -> dict[str, int]:
        """Return every running worker of the node, with its pid."""
        pids = self._pids_by_title(node)
        return {worker: pid for worker in WORKERS if (pid := pids.get(f"ha-{worker} {node}"))}

    def _pids_by_title(self, node: str) -> dict[str, int]:
        """Return the node's living processes. Of a process and its fork with the same title, the parent counts."""
        found: dict[str, int] = {}
        for text in self.order(f"pids {node}").split():
            with contextlib.suppress(OSError):
                title = Path(f"/proc/{text}/cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace").strip()
                if Path(f"/proc/{text}/stat").read_text().rpartition(")")[2].split()[0] not in "ZX":
                    found.setdefault(title, int(text))
        return found


@contextlib.contextmanager
def running(
    nodes: int = 3,
    profile: Profile = "default",
    prepare: Callable[[Root], None] = lambda root: None,
    kind: type[TestCluster] = TestCluster,
) -> Iterator[TestCluster]:
    """Yield a formed cluster that fences through the playground's power switch.

    `prepare` may change the files of each node before it starts.
    """
    with folder_for_nodes() as folder:
        layout = create(folder / "p", nodes, profile, free_ports)
        for node in layout.nodes:
            prepare(layout.root(node))
        cluster.start(layout, lambda text: None)
        made = kind(layout, folder)
        made.await_replication()
        yield made


@contextlib.contextmanager
def folder_for_nodes() -> Iterator[Path]:
    """Yield a folder for a playground `p`, whose nodes end with the test. The folder is kept if the test fails."""
    folder = Path(tempfile.mkdtemp(prefix="ha-", dir="/tmp"))
    signal.signal(signal.SIGTERM, _told_to_end)
    try:
        yield folder
    except BaseException:
        _end(folder / "p")
        print(f"the nodes' files are kept in {folder}", file=sys.stderr)
        raise
    _end(folder / "p")
    shutil.rmtree(folder, ignore_errors=True)


def _told_to_end(number: int, frame: object) -> None:
    """Turn the signal into an exception, so that the nodes are stopped too."""
    sys.exit(128 + number)


def _end(playground: Path) -> None:
    """Kill the nodes' processes, even if no cluster formed, before removing the files by which they are found."""
    with contextlib.suppress(PlaygroundError):
        control.order(load(playground), "quit")
