# SPDX-License-Identifier: GPL-2.0-or-later
"""A real node rides out a monitor's timeouts and an outage that fails a check, and its status shows both."""

import json

import pytest

from tests.real.support.forked_ha import running
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

AGENT = """#!/bin/sh
cd {folder}
case $1 in
meta-data) echo '<resource-agent><parameters/></resource-agent>' ;;
start) echo >>starts; touch running ;;
stop) rm -f running ;;
monitor) [ ! -e slow ] || sleep 60; [ -e running ] || exit 7 ;;
esac
"""
CONFIGURATION = """resources:
  web:
    agent: "ocf:test:web"
    check: {command: backend, failures: 1}
    operations: {start: {timeout: 5s}, monitor: {interval: 1s, timeout: 1s, tolerate-timeouts: 999}}
"""


def install(path, text):
    path.parent.mkdir(0o755, parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


def test_timeouts_are_warnings_and_a_service_returns_after_its_backend():
    def status():
        return json.loads(cluster.run("n1", "ha", "status", "--output-as", "json", check=False).stdout)

    def has(code):
        return any(each["code"] == code for each in status()["problems"])

    with running(1) as cluster:
        folder, root = cluster.folder, cluster.layout.root("n1")
        install(root.path("/usr/lib/ocf/resource.d/test/web"), AGENT.format(folder=folder))
        install(root.config_dir / "check.d" / "backend", f"#!/bin/sh\ntest ! -e {folder}/down\n")
        (folder / "web.yaml").write_text(CONFIGURATION)
        cluster.run("n1", "ha", "apply", "--yes", folder / "web.yaml")

        (folder / "slow").touch()
        wait_for(lambda: has("monitor-timed-out"), "the status has the timeout")
        (folder / "slow").unlink()
        wait_for(lambda: not has("monitor-timed-out"), "the warning has ended")
        assert (folder / "starts").read_text() == "\n"

        (folder / "down").touch()
        wait_for(lambda: has("check-retry"), "the status has the next try")
        (folder / "down").unlink()
        wait_for(lambda: any(each["id"] == "web" and each["running"] for each in status()["resources"]), "web runs")
