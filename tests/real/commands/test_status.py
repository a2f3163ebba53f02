# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha status` on a running cluster reports each problem while it lasts, and no longer."""

import json
import time

import pytest

from tests.real.support import cluster
from tests.real.support.restoring import left_as_found
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy  # `make test` reads the status in tests/real/failover and tests/real/web


@pytest.fixture(scope="module")
def c():
    with cluster.running(2) as running:
        running.settle()
        yield running


def problems(c, words):
    status = json.loads(c.run("n1", "ha", "status", "--output-as", "json").stdout)
    return [problem for problem in status["problems"] if words in problem["text"]]


def test_a_stopped_worker_is_reported(c):
    control = ("supervisorctl", "-c", str(c.layout.root("n1").run_dir / "supervisorctl.conf"))
    c.run("n1", *control, "stop", "toolsd")
    assert problems(c, "the worker toolsd on this node is stopped")
    assert c.run("n1", "ha", "status", "--check", check=False).returncode == 1
    c.run("n1", *control, "start", "toolsd")
    wait_for(lambda: not problems(c, "toolsd"), "the worker is back")


def test_a_misspelt_agent_of_a_disabled_resource_is_reported(c):
    meta = '<meta_attributes id="m"><nvpair id="m-r" name="target-role" value="Stopped"/></meta_attributes>'
    xml = f'<primitive id="t" class="ocf" provider="heartbeat" type="Dumy">{meta}</primitive>'
    c.run("n1", "cibadmin", "-C", "-o", "resources", "-X", xml)
    assert "error" in [problem["severity"] for problem in problems(c, "did you mean 'ocf:heartbeat:Dummy'")]
    c.run("n1", "cibadmin", "-D", "-X", '<primitive id="t"/>')
    assert not problems(c, "did you mean")


def test_a_resource_whose_parameter_keeps_changing_is_named(c):
    with left_as_found(c):
        c.add_recorder("restless")
        c.add_recorder("calm")
        for number in range(3):
            c.run("n1", "crm_resource", "--wait")
            assert "keeps restarting" not in c.run("n1", "ha", "status").stdout
            c.run("n1", "crm_resource", "-r", "restless", "-p", "note", "-v", str(number))
        c.run("n1", "crm_resource", "--wait")
        (home,) = c.where("restless")
        for node in c.layout.nodes:
            assert f"restless keeps restarting on {home}: 3 times" in c.run(node, "ha", "status").stdout
            (loop,) = json.loads(c.run(node, "ha", "status", "--output-as", "json").stdout)["restarting"]
            assert (loop["resource"], loop["node"], loop["restarts"]) == ("restless", home, 3)


def test_a_pause_of_most_of_the_deadtime_is_reported(c):
    for node in c.layout.nodes:  # a long deadtime, so that a slow machine does not turn the pause into a loss
        with c.layout.root(node).ha_cf.open("a") as ha_cf:
            ha_cf.write("deadtime 5\n")
        former = c.pid_of(node, "heartbeat")
        c.run(node, "rmd", "--reload")
        wait_for(lambda node=node, former=former: c.pid_of(node, "heartbeat") not in (0, former), "it has reloaded")
        c.settle()
    c.order("freeze n2")
    end = time.monotonic() + 3
    wait_for(lambda: time.monotonic() > end, "the pause is over")
    c.order("thaw n2")
    (problem,) = wait_for(lambda: problems(c, "n2 was silent for"), "the silence is reported")
    assert problem["severity"] == "warning" and "profile vm" in problem["remedy"]
