# SPDX-License-Identifier: GPL-2.0-or-later
"""What a start reports to systemd, and what `rmd --reload` reports to its caller."""

from __future__ import annotations

import contextlib
import os
import resource
import signal
import socket
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.real.support.rmd_node import Node
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

WORKERS = "tests.real.support.workers"
BEATING = {"command": f"{WORKERS}:beating"}
MISCONFIGURED = {"command": f"{WORKERS}:misconfigured"}
OPTIONAL = {"environment": 'HA_ESCALATION="keep"'}


class Notifications:
    """Stands in for systemd's NOTIFY_SOCKET."""

    def __init__(self, listener: socket.socket) -> None:
        self._listener = listener
        self._lines: list[str] = []
        self.environment = {"NOTIFY_SOCKET": listener.getsockname()}

    def lines(self) -> list[str]:
        with contextlib.suppress(BlockingIOError):
            while True:
                self._lines += self._listener.recv(4096).decode().splitlines()
        return self._lines


@pytest.fixture
def systemd(short_path: Path) -> Iterator[Notifications]:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as listener:
        listener.bind(str(short_path / "notify"))
        yield Notifications(listener)


FAILURES = {
    "invalid configuration": ({"one": MISCONFIGURED}, "one cannot start: test.cf:1: this is a mistake"),
    "an optional worker fails too": (
        {"one": MISCONFIGURED, "two": MISCONFIGURED | OPTIONAL},
        "one cannot start: test.cf:1: this is a mistake",
    ),
    "dies after its first heartbeat": (
        {"one": {"command": f"{WORKERS}:crashing", "environment": 'HA_RESTARTS="3/60"'}},
        "one was restarted more than 3 times",
    ),
    "vital code cannot be loaded": (
        {"one": {"command": f"{WORKERS}:absent", "environment": 'HA_VITAL="yes"'}},
        "one cannot start: one: cannot load",
    ),
}


@pytest.mark.parametrize("case", FAILURES)
def test_a_node_that_cannot_run_is_never_ready_and_reports_the_cause(systemd: Notifications, case: str) -> None:
    stanzas, cause = FAILURES[case]
    with Node(stanzas, environment=systemd.environment) as node:
        assert node.run("--foreground").returncode == 75
    assert "READY=1" not in systemd.lines()
    assert systemd.lines()[-1].startswith(f"STATUS={cause}")


def test_a_node_is_ready_without_an_optional_worker(systemd: Notifications) -> None:
    with Node({"one": BEATING, "two": MISCONFIGURED | OPTIONAL}, environment=systemd.environment).start():
        wait_for(lambda: "READY=1" in systemd.lines(), "readiness")
        assert "STATUS=without two" in systemd.lines()


def test_a_start_fails_if_another_program_holds_the_port() -> None:
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as squatter:
        squatter.bind(("127.0.0.1", 0))
        port = squatter.getsockname()[1]
        ha_cf = f"node n1 n2\nudpport {port}\nbindaddr 127.0.0.1\nucast lo 127.0.0.2\n"
        files = {"ha.cf": ha_cf, "authkeys": "auth 1\n1 sha1 a-secret-of-some-length\n"}
        with Node({"heartbeat": {"command": "ha.heartbeat.daemon:main"}}, files=files) as node:
            (node.root.config_dir / "authkeys").chmod(0o600)
            done = node.run()
    assert done.returncode == 1
    assert f"another program uses the port of ucast lo (UDP port {port})" in done.stderr


def test_a_full_disk_refuses_a_start_and_a_reload(systemd: Notifications) -> None:
    """A file size limit simulates the full disk."""

    def run_without_space(argument: str) -> tuple[int, bool]:
        done = subprocess.run(
            node.command(argument), env=node.environment, capture_output=True, text=True, timeout=60, check=False,
            preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_FSIZE, (10_000, 10_000)),
        )  # fmt: skip
        return done.returncode, done.stderr.startswith(f"rmd: cannot write in {node.root.state_dir}")

    with Node({"one": BEATING}, environment=systemd.environment) as node:
        assert run_without_space("--foreground") == (75, True)
        former = node.start().pid("one")
        assert run_without_space("--reload") == (1, True)
        assert node.pid("one") == former


def test_systemd_learns_of_a_stop_while_the_node_is_still_leaving(systemd: Notifications) -> None:
    with Node({"crmd": {"command": f"{WORKERS}:obedient_crmd"}}, environment=systemd.environment).start() as node:
        wait_for(lambda: "READY=1" in systemd.lines(), "readiness")
        assert node.rmd_pid is not None
        os.kill(node.rmd_pid, signal.SIGTERM)
        wait_for(lambda: "STOPPING=1" in systemd.lines(), "the notification")
        assert node.state("crmd") == "RUNNING"
        refused = node.run("--reload")
        assert (refused.returncode, refused.stderr) == (1, "rmd: cannot reload: this node is stopping\n")


def test_a_reload_returns_when_the_new_workers_run() -> None:
    with Node({"one": BEATING, "program": {"command": "/bin/sleep 1000"}}).start() as node:
        former = node.infos()
        assert node.run("--reload").returncode == 0
        for name, info in node.infos().items():
            assert (info["statename"], info["pid"] == former[name]["pid"]) == ("RUNNING", False), name


@pytest.mark.parametrize(
    ("stanza", "causes"),
    [
        (MISCONFIGURED | OPTIONAL, ("one did not start after the reload",)),
        (MISCONFIGURED, ("one cannot start: test.cf:1", "rmd has exited during the reload")),
    ],
    ids=["optional", "needed"],
)
def test_a_reload_fails_if_a_worker_does_not_come_back(stanza: dict[str, str], causes: tuple[str, ...]) -> None:
    with Node({"one": BEATING}).start() as node:
        node.remove_stanza("one")
        node.add_stanza("one", stanza)
        done = node.run("--reload")
    assert done.returncode == 1
    assert any(cause in done.stderr for cause in causes), done.stderr


def test_a_reload_fails_if_the_running_rmd_refuses_it(short_path: Path) -> None:
    """Only rmd's own check finds the error, because the module reads rmd's environment."""
    (short_path / "picky.py").write_text(
        f"import os\nfrom {WORKERS} import beating\n"
        "def check(root):\n    if 'PICKY' in os.environ:\n        raise ValueError('picky.cf is invalid')\n"
    )
    with Node({"one": {"command": "picky:beating"}}, environment={"PICKY": "yes"}) as node:
        node.environment["PYTHONPATH"] += f"{os.pathsep}{short_path}"
        former = node.start().pid("one")
        del node.environment["PICKY"]
        done = node.run("--reload")
        assert (done.returncode, node.pid("one")) == (1, former)
    assert "cannot reload" in done.stderr
    assert "picky.cf is invalid" in done.stderr
