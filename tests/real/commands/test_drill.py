# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha resource drill` on a running cluster. x runs on n1, and n2 is its standby."""

import json
import os
import subprocess

import pytest

from ha.client.drill import background
from ha.client.status import drills
from ha.playground import control
from tests.lab.hosts import wait_until
from tests.real.commands.test_verbs import ha
from tests.real.support import failing_agent
from tests.real.support.forked_ha import running

pytestmark = pytest.mark.heavy


def install(cluster, node, path, text):
    (file := cluster.layout.root(node).path(path)).parent.mkdir(mode=0o755, exist_ok=True)
    file.write_text(text)
    file.chmod(0o755)


def set_preflight(cluster, node, script):
    install(cluster, node, "/etc/ha.d/check.d/fit", f"#!/bin/sh\n{script}\n")


def warnings(cluster):
    status = json.loads(cluster.run("n2", "ha", "status", "--output-as", "json").stdout)
    return [each["id"] for each in status["problems"] if each.get("check") == "readiness"]


@pytest.fixture(scope="module")
def cluster():
    with running(2) as made:
        for node in made.layout.nodes:
            install(made, node, failing_agent.PATH, failing_agent.AGENT)
            set_preflight(made, node, "true")
        made.load(
            '<configuration><resources><primitive id="x" class="ocf" provider="test" type="failing"/></resources>'
            '<constraints><rsc_location id="l" rsc="x" node="n1" score="9"/></constraints></configuration>'
        )
        assert "restart" not in ha(made, "resource set x --meta preflight-command=fit")
        yield made


def test_a_finding_is_a_warning_until_the_dc_sees_the_repair(cluster):
    assert "x on n2: ok" in ha(cluster, "resource drill")
    set_preflight(cluster, "n2", "echo 'error: no such directive' >&2; exit 1")
    assert "the preflight fit of x fails on n2: error: no such directive" in ha(cluster, "resource drill x", 1)
    wait_until(lambda: warnings(cluster) == ["preflight-failed:x,n2"], 30, what="the warning")
    assert "why x: the preflight fit of x fails on n2" in ha(cluster, "rehearse", 1)
    losses = json.loads(cluster.run("n2", "ha", "status", "--output-as", "json").stdout)["losses"]
    assert [each["survives"] for each in losses] == [False, True]
    set_preflight(cluster, "n2", "true")
    root = cluster.layout.root("n1")
    wait_until(lambda: background.refresh(root) and not warnings(cluster), 120, 1, "the end of the warning")


@pytest.mark.skipif(os.geteuid() != 0, reason="validate-all is isolated, which needs root")
def test_a_changed_resource_is_drilled_unless_the_option_is_0(cluster):
    ha(cluster, "resource set x fails=validate-all@n2")
    root = cluster.layout.root("n1")
    wait_until(lambda: background.refresh(root) and warnings(cluster), 120, 1, "the warning")
    assert warnings(cluster) == ["validation-failed:x,n2"] and drills.load(root).drilled_at_s
    ha(cluster, "resource set x fails=nothing")
    cluster.await_replication()
    assert warnings(cluster) == []
    ha(cluster, "option set resource-drill-interval=0")
    assert "the standbys are not examined, because the drill is off" in ha(cluster, "status")


def test_a_start_kills_the_drill_which_is_then_repeated(cluster):
    marker = cluster.folder / "hanging"
    hang = f"echo $$ >{marker}.new; mv {marker}.new {marker}; sleep 250"
    set_preflight(cluster, "n2", f"[ -e {marker} ] || {{ {hang}; }}")
    ha(cluster, "resource set x --meta preflight-timeout=5min")
    command = ["ha", "resource", "drill"]
    with subprocess.Popen(command, env=control.environment(cluster.layout, "n1"), stdout=subprocess.PIPE) as drill:
        wait_until(marker.exists, 60, what="the preflight hangs")
        ha(cluster, "resource move x n2")
        drill.communicate(timeout=120)
    assert drill.returncode == 0
    wait_until(lambda: not os.path.exists(f"/proc/{marker.read_text().strip()}/cwd"), 30, what="the preflight is dead")
