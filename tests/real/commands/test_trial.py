# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha resource try` on a running cluster. x is on trial, in a group between a running and a waiting member."""

import json
import signal
import subprocess

import pytest

from ha.playground import control
from tests.lab.hosts import wait_until
from tests.real.commands.test_verbs import ha
from tests.real.support import failing_agent
from tests.real.support.forked_ha import running

pytestmark = pytest.mark.heavy


@pytest.fixture(scope="module")
def cluster():
    with running() as made:
        for node in made.layout.nodes:
            (agent := made.layout.root(node).path(failing_agent.PATH)).write_text(failing_agent.AGENT)
            agent.chmod(0o755)
        tried = (
            '<primitive id="x" class="ocf" provider="test" type="failing"><meta_attributes id="m">'
            '<nvpair id="r" name="target-role" value="Stopped"/></meta_attributes></primitive>'
        )
        made.load(
            f'<configuration><resources><group id="g">{made.recorder("a")}{tried}{made.recorder("z")}</group>'
            "</resources></configuration>"
        )
        ha(made, "resource set x --op start.on-fail=fence")
        yield made
        assert [each.resource for each in made.events() if each.action in ("start", "stop")] == ["a"]
        assert "no node has been fenced" in ha(made, "fencing history")


def configuration(cluster):
    return cluster.run("n1", "cibadmin", "--query", "--scope", "configuration").stdout


def is_active(cluster):
    return any(cluster.folder.rglob("failing-x"))


@pytest.mark.parametrize(
    ("fails", "expected"),
    [("nothing", ["start", "monitor", "stop"]), ("validate-all@n3", []), ("start", ["start", "stop"]),
     ("monitor", ["start", "monitor", "stop"])],
)  # fmt: skip
def test_a_trial_reports_each_action_and_leaves_nothing(cluster, fails, expected):
    ha(cluster, f"resource set x fails={fails} awaits=")
    before, (node,) = configuration(cluster), cluster.where("a")
    done = cluster.run("n1", "ha", "resource", "try", "x", "--output-as", "json", check=False)
    actions = json.loads(done.stdout)["actions"]
    assert sorted(each["node"] for each in actions[:3]) == ["n1", "n2", "n3"]
    assert [(each["action"], each["node"]) for each in actions[3:]] == [(action, node) for action in expected]
    assert all(each["output"] == f"output of {each['action']}" for each in actions)
    reasons = [each["reason"] for each in actions if each["result"] == "failed"]
    assert (done.returncode, reasons) == ((0, []) if fails == "nothing" else (1, [f"cannot {fails.split('@')[0]}"]))
    assert not is_active(cluster)
    assert configuration(cluster) == before


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGHUP, signal.SIGKILL], ids=lambda each: each.name)
def test_an_interrupted_trial_ends_with_the_resource_stopped(cluster, number):
    gate = cluster.folder / number.name
    ha(cluster, f"resource set x fails=nothing awaits={gate}")
    before = configuration(cluster)
    command = ["env", "--default-signal", "ha", "resource", "try", "x"]
    with subprocess.Popen(command, env=control.environment(cluster.layout, "n1")) as trial:
        wait_until(gate.with_suffix(".waiting").exists, 60, what="the start has begun")
        assert is_active(cluster)
        assert "is on trial" in ha(cluster, "resource try x", 75)
        trial.send_signal(number)
        gate.touch()
    assert trial.returncode
    if number == signal.SIGKILL:
        assert "has passed" in ha(cluster, "resource try x")
    assert not is_active(cluster)
    assert configuration(cluster) == before
