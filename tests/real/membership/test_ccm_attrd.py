# SPDX-License-Identifier: GPL-2.0-or-later
"""Real heartbeat, ccm and attrd processes on loopback: views, restarts of a worker, attributes on every node."""

from __future__ import annotations

import contextlib
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.ccm.msg import GetMembership, MembershipEvent, View
from ha.cli.compat import attrd_updater
from ha.client.exit_codes import Exit
from ha.ipc.client import Connection, NotConnected
from tests.real.support.heartbeat_node import HeartbeatNode
from tests.real.support.ports import free_ports
from tests.real.support.waiting import wait_for

CONFIG = "keepalive 100ms\ndeadtime 600ms\ninitdead 10"
LONG_DEADTIME = "keepalive 100ms\ndeadtime 4\ninitdead 10"
"""A ccm must be back within about two deadtimes. rmd only forks it, but these tests start a new interpreter."""
NAMES = ["n1", "n2", "n3"]


class ClusterNode:
    """One node's heartbeat, ccm and attrd."""

    def __init__(self, heartbeat: HeartbeatNode) -> None:
        self.heartbeat = heartbeat
        self.root = heartbeat.root
        self.workers: dict[str, subprocess.Popen[bytes]] = {}

    def start(self) -> None:
        self.heartbeat.start()
        for worker in ("ccm", "attrd"):
            self.start_worker(worker)

    def start_worker(self, worker: str, main: str = "") -> None:
        """Start a worker. `main`, as MODULE:FUNCTION, replaces its entry point."""
        with self.heartbeat.log.open("ab") as log:
            self.workers[worker] = subprocess.Popen(
                [sys.executable, "-m", "ha.shell", main or f"ha.{worker}.daemon:main", "--root", self.root.prefix],
                stderr=log,
                stdout=log,
            )

    def kill_worker(self, worker: str) -> None:
        self.workers[worker].kill()
        self.workers.pop(worker).wait()

    def kill(self) -> None:
        self.heartbeat.kill()
        for worker in list(self.workers):
            self.kill_worker(worker)

    def view(self) -> View | None:
        """Return the view that ccm reports to programs, or None if ccm does not answer or has no view."""
        with contextlib.suppress(NotConnected), Connection.open(self.root, "ccm", program="test") as ccm:
            answer = ccm.ask(GetMembership(), 5_000)
            assert isinstance(answer, MembershipEvent)
            return answer.view
        return None


@pytest.fixture
def nodes(short_path: Path, request: pytest.FixtureRequest) -> Iterator[list[ClusterNode]]:
    """Provide the nodes. The fixture's parameter replaces CONFIG in ha.cf."""
    ports = free_ports(len(NAMES))
    lines = [f"ucast lo 127.0.0.1:{port}" for port in ports]
    config = getattr(request, "param", CONFIG)
    found = [
        ClusterNode(HeartbeatNode(short_path, name, NAMES, [f"bindaddr 127.0.0.1:{port}", *lines], config))
        for name, port in zip(NAMES, ports, strict=True)
    ]
    try:
        for node in found:
            node.start()
        yield found
    finally:
        for node in found:
            node.kill()


def wait_for_view(nodes: list[ClusterNode], names: set[str]) -> View:
    view = wait_for(lambda: agreed(nodes, names), f"{', '.join(sorted(names))} agree on a view")
    assert view is not None
    return view


def agreed(nodes: list[ClusterNode], names: set[str]) -> View | None:
    """Return the quorate view of exactly `names` that all `nodes` share."""
    views = [node.view() for node in nodes]
    first = views[0]
    same = all(view is not None and first is not None and view.id == first.id for view in views)
    return first if same and first is not None and first.quorate and set(first.names()) == names else None


@pytest.mark.heavy
@pytest.mark.parametrize("nodes", [f"{CONFIG}\nnode_weight n3 3"], indirect=True, ids=["n3 weighs 3"])
def test_a_node_with_most_of_the_votes_has_quorum_alone(nodes: list[ClusterNode]) -> None:
    wait_for_view(nodes, set(NAMES))
    for node in nodes[:2]:
        node.kill()
    assert wait_for_view(nodes[2:], {"n3"}).votes == {"n1": 1, "n2": 1, "n3": 3}


@pytest.mark.parametrize("nodes", [LONG_DEADTIME], indirect=True, ids=["long deadtime"])
def test_views_track_membership_and_survive_worker_restarts(
    nodes: list[ClusterNode], capsys: pytest.CaptureFixture[str]
) -> None:
    first = wait_for_view(nodes, set(NAMES))
    for node in nodes:
        node.kill_worker("ccm")
        node.start_worker("ccm")
        again = wait_for_view(nodes, set(NAMES))
        assert again.id == first.id

    def updater(node: ClusterNode, *arguments: str) -> tuple[int, str]:
        code = attrd_updater.main([f"--root={node.root.prefix}", *arguments])
        return code, capsys.readouterr().out

    wait_for(lambda: updater(nodes[0], "-Q", "-A", "-n", "x")[0] == Exit.NO_SUCH_OBJECT, "attrd answers")
    assert updater(nodes[0], "-n", "load", "-U", "7", "-p", "-N", "n2") == (Exit.OK, "")
    assert updater(nodes[2], "-n", "load", "-U", "load++", "-p", "-N", "n2") == (Exit.OK, "")
    line = 'name="load" host="n2" value="8"\n'
    wait_for(lambda: updater(nodes[0], "-Q", "-n", "load", "-A") == (Exit.OK, line), "n1 knows the value")
    nodes[1].kill_worker("attrd")
    nodes[1].start_worker("attrd")
    wait_for(lambda: updater(nodes[1], "-Q", "-n", "load") == (Exit.OK, line), "the restarted attrd knows it")

    assert updater(nodes[0], "-n", "cpu", "-U", "2", "-p", "-z", "-N", "n2") == (Exit.OK, "")
    assert updater(nodes[0], "-P", ".", "-U", "4", "-z", "-N", "n2", "--wait=cluster") == (Exit.OK, "")
    assert updater(nodes[2], "-Q", "-A", "-z") == (Exit.OK, 'name="cpu" host="n2" value="4"\n')
    assert updater(nodes[0], "-n", "absent", "-Y", "-d", "5") == (Exit.OK, "")

    nodes[0].kill()
    left = nodes[1:]
    after = wait_for_view(left, {"n2", "n3"})
    assert after.lost == ("n1",)
    assert after.evidence["n1"]
    assert updater(nodes[2], "-Q", "-n", "load", "-N", "n2") == (Exit.OK, line)
