# SPDX-License-Identifier: GPL-2.0-or-later
"""Manual stops under running resources: a vital worker is restarted, and a node in maintenance leaves them running."""

from __future__ import annotations

import os
import signal

import pytest

from ha.ipc.client import Connection
from ha.rmd.model.control import CLIENT_CONFIGURATION
from ha.rmd.msg import StopWorker
from tests.real.support import cluster
from tests.real.support.rmd_node import Node
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

BEATING = {"command": "tests.real.support.workers:beating"}
VITAL = {**BEATING, "environment": 'HA_VITAL="yes"'}


def test_a_vital_worker_is_restarted_and_only_a_plain_stop_causes_a_warning() -> None:
    with Node({"one": VITAL, "two": VITAL, "other": BEATING}).start() as node:
        for name in ("one", "one:*"):
            former = node.pid("one")
            assert node.supervisorctl("restart", name) == "one: stopped\none: started\n"
            assert node.state("one") == "RUNNING"
            assert node.pid("one") != former
        former = node.pid("two")
        assert node.supervisorctl("stop", "two", "other") == "two: stopped\nother: stopped\n"
        node.await_replacement("two", former)
        assert "restarted after a manual stop. To stop the node, run rmd --stop" in node.supervisorctl("status", "two")
        wait_for(lambda: "CRIT two was stopped manually" in node.log(), "it is warned of")
        assert node.log().count("stopped manually") == 1
        assert node.state("other") == "STOPPED"
        assert node.supervisorctl("start", "one") == "one: ERROR (already started)\n"


def test_all_are_restarted_whether_vital_or_not() -> None:
    with Node({"one": VITAL, "other": BEATING}).start() as node:
        said = node.supervisorctl("restart", "all").splitlines()
        assert sorted(said) == [f"{name}: {what}" for name in sorted(node.infos()) for what in ("started", "stopped")]


def test_a_program_cannot_stop_a_vital_worker_by_message_either() -> None:
    with Node({"one": VITAL}).start() as node, Connection.open(node.root, "rmd", program="test") as rmd:
        former = node.pid("one")
        rmd.send(StopWorker(worker="one"))
        node.await_replacement("one", former)


@pytest.mark.parametrize("changed", [True, False], ids=["changed", "removed"])
def test_update_leaves_the_stanza_of_a_vital_worker_to_a_reload(changed: bool) -> None:
    with Node({"one": VITAL}).start() as node:
        former = node.pid("one")
        node.remove_stanza("one")
        if changed:
            node.add_stanza("one", {**VITAL, "stopwaitsecs": "7"})
        assert "one is vital (HA_VITAL): apply its stanza with rmd --reload" in node.supervisorctl("update")
        assert node.pid("one") == former


def test_stopping_a_nodes_workers_does_not_affect_its_resources() -> None:
    with cluster.running(3) as c:
        c.add_recorder("service")
        (home,) = wait_for(lambda: c.where("service"), "it runs")
        c.settle()
        before, rmd = len(c.events()), c.pid_of(home, "rmd")
        configuration = str(c.layout.root(home).run_dir / CLIENT_CONFIGURATION)
        for name in ("heartbeat", "ccm", "cib", "lrmd", "crmd", "apphbd", "all"):
            worker = "heartbeat" if name == "all" else name
            former = c.pid_of(home, worker)
            c.run(home, "supervisorctl", "-c", configuration, "stop", name)
            wait_for(lambda w=worker, f=former: c.pid_of(home, w) not in (0, f), f"{worker} is back")
            c.settle()
        assert c.events()[before:] == []
        assert (c.where("service"), c.pid_of(home, "rmd")) == ([home], rmd)


def test_a_node_in_maintenance_restarts_without_stopping_its_resource() -> None:
    """Follows docs/operations.md."""
    with cluster.running(3) as c:
        c.add_recorder("service")
        (home,) = wait_for(lambda: c.where("service"), "it runs")
        others = [node for node in c.layout.nodes if node != home]
        c.settle()
        before = len(c.events())
        maintenance = ("crm_attribute", "--node", home, "--name", "maintenance")
        c.run(home, *maintenance, "--update", "true")
        c.run(home, "rmd", "--stop")
        c.settle(*others)
        c.run(others[0], "crm_resource", "--wait")
        assert (c.workers(home), c.where("service")) == ({}, [home])
        c.run(home, "rmd")
        try:
            c.settle()
            c.run(home, *maintenance, "--delete")
            c.run(home, "crm_resource", "--wait")
            assert c.run(home, "crm_resource", "--resource", "service", "--locate", "--quiet").stdout.split() == [home]
            assert (c.events()[before:], c.where("service")) == ([], [home])
            assert "reboot" not in c.run(home, "stonith_admin", "--history", "*").stdout
            os.kill(int((c.folder / f"{home}-service.pid").read_text()), signal.SIGKILL)
            wait_for(lambda: "started" in [event.action for event in c.events()[before:]], "it is watched again")
        finally:
            c.run(home, "rmd", "--stop")  # the playground did not start it, so it would not stop it
