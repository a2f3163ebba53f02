# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd loads a worker with HA_ON_REQUEST only when it is asked for, and never from another version's files."""

import os
import shutil
import signal

import pytest

from ha.ipc.client import Connection
from ha.rmd.msg import GetWorkers, StartWorker
from tests.real.support.rmd_node import REPOSITORY, Node
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

WORKER = """
import os
from ha.shell.worker import run_worker

with open(__file__ + ".loaded", "a") as importers:
    print(os.getpid(), file=importers)

class Idle:
    def step(self, event, now):
        return []

def main(root):
    return run_worker("late", Idle(), root=root)
"""
STANZA = {"command": "late:main", "autostart": "false", "exitcodes": "0", "environment": 'HA_ON_REQUEST="yes"'}


@pytest.fixture
def node(tmp_path):
    shutil.copytree(REPOSITORY / "ha", tmp_path / "ha")
    (tmp_path / "late.py").write_text(WORKER)
    (tmp_path / "late.py.loaded").touch()
    with Node({"late": STANZA}, environment={"PYTHONPATH": str(tmp_path), "PYTHONSAFEPATH": "1"}).start() as node:
        yield node


def request_start(node):
    with Connection.open(node.root, "rmd", program="test") as link:
        link.send(StartWorker(worker="late"))
        link.ask(GetWorkers(), 10_000)


def test_the_worker_is_loaded_at_the_first_request_and_then_stays_in_memory(node, tmp_path):
    def is_loaded():
        return str(node.rmd_pid) in (tmp_path / "late.py.loaded").read_text().split()

    assert "Starts on demand" in node.supervisorctl("status", "late")
    assert not is_loaded() and not node.root.socket("late").exists()
    request_start(node)
    first = wait_for(lambda: node.state("late") == "RUNNING" and node.pid("late"), "the worker runs")
    assert is_loaded()

    (tmp_path / "ha" / "__init__.py").touch()
    os.kill(first, signal.SIGSTOP)
    os.kill(node.await_replacement("late", first), signal.SIGTERM)
    wait_for(lambda: "Starts on demand" in node.supervisorctl("status", "late"), "an exit with 0 is no failure")
    request_start(node)
    wait_for(lambda: node.state("late") == "RUNNING", "the worker runs again")


def test_after_an_upgrade_the_first_request_needs_a_reload(node, tmp_path):
    (tmp_path / "ha" / "__init__.py").touch()
    request_start(node)
    assert node.state("late") == "FATAL"
    wait_for(lambda: "the installed code has changed; run: rmd --reload" in node.log(), "rmd logs the remedy")
    apphbd = node.pid("apphbd")
    assert node.run("--reload").returncode == 0
    node.await_replacement("apphbd", apphbd)
    request_start(node)
    wait_for(lambda: node.state("late") == "RUNNING", "the worker runs")
