# SPDX-License-Identifier: GPL-2.0-or-later
"""Which server `ha supervisorctl` and an installation's plain `supervisorctl` reach."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Iterator

import pytest

from tests.real.support.rmd_node import Node

pytestmark = pytest.mark.heavy

HA = ("-m", "ha.cli.ha", "supervisorctl")
PLAIN = ("-c", "from ha.cli.supervisorctl import main; main()")


@pytest.fixture
def other() -> Iterator[Node]:
    """Another supervisor. Its run directory has a supervisord.conf that leads supervisor's own client to it."""
    with Node({"foreign": {"command": "/bin/sleep 600"}}) as node:
        node.start()
        with (node.root.run_dir / "supervisord.conf").open("a") as file:
            file.write((node.root.run_dir / "supervisorctl.conf").read_text())
        yield node


def run(node: Node, other: Node, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [sys.executable, *arguments], env=node.environment, cwd=other.root.run_dir, capture_output=True, text=True,
        timeout=60, check=False,
    )  # fmt: skip


@pytest.mark.parametrize("command", [HA, PLAIN], ids=["ha", "plain"])
def test_it_reaches_this_node_or_says_that_the_node_is_not_running(other: Node, command: tuple[str, ...]) -> None:
    with Node({"own": {"command": "/bin/sleep 600"}}) as node:
        stopped = run(node, other, *command, "status")
        assert (stopped.returncode, stopped.stdout) == (4, "") and "Heartbeat is not running" in stopped.stderr
        assert "restart" in run(node, other, *command, "help").stdout
        node.start()
        listed = run(node, other, *command, "status").stdout
        assert [line.split()[0] for line in listed.splitlines()] == ["apphbd", "own"]
        assert run(node, other, *command, "tail", "-100", "own").returncode == 0


def test_only_the_plain_command_accepts_another_server(other: Node) -> None:
    with Node({}) as node:
        for option in (("-c", "supervisorctl.conf"), (f"--serverurl=unix://{other.root.socket('supervisor')}",)):
            assert "foreign" in run(node, other, *PLAIN, *option, "status").stdout
            for words in (option, ("--", *option)):
                refused = run(node, other, *HA, *words, "status")
                assert refused.returncode and "foreign" not in refused.stdout
