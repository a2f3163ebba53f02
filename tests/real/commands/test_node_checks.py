# SPDX-License-Identifier: GPL-2.0-or-later
"""toolsd runs each node's configuration check, and the other node's status has its findings."""

import json
import os
import select
import signal

import pytest

from ha.lib import system_calls
from tests.real.support import cluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

AGENT = "/usr/lib/ocf/resource.d/test/recorder"


@pytest.fixture(scope="module")
def c():
    with cluster.running(2) as running:
        running.add_recorder("app", monitor="60s")
        running.settle()
        yield running


def status(c, node):
    return json.loads(c.run(node, "ha", "status", "--output-as", "json").stdout)


def found(c, node, code):
    return [each for each in status(c, node)["problems"] if each["code"] == code]


def test_an_agent_that_the_standby_lacks_is_a_warning_on_both_nodes_until_it_is_back(c):
    (active,) = c.where("app")
    (standby,) = set(c.layout.nodes) - {active}
    agent = c.layout.root(standby).path(AGENT)
    agent.rename(c.folder / "agent")
    (warning,) = wait_for(lambda: found(c, active, "agent"), "the other node knows", 120)
    assert (warning["severity"], warning["check"]) == ("warning", "readiness")
    # The first drill may find it before the check does, and has other words for it.
    assert "ocf:test:recorder is not installed" in warning["text"] and f"on {standby}" in warning["text"]
    assert [each["id"] for each in found(c, standby, "agent")] == [f"agent:app,type,{standby}"]
    assert c.run(active, "ha", "status", "--check", check=False).returncode == 0

    (c.folder / "agent").rename(agent)
    wait_for(lambda: not found(c, active, "agent"), "the warning has ended", 50)  # sooner than the periodic check


def test_a_broken_file_is_an_error_on_its_node_and_a_warning_elsewhere(c):
    file = c.layout.root("n2").config_dir / "rmd.cf"
    file.write_text("no_such_setting 1\n")
    wait_for(lambda: found(c, "n1", "file-invalid"), "the other node knows", 120)
    severities = [each["severity"] for node in ("n1", "n2") for each in found(c, node, "file-invalid")]
    assert severities == ["warning", "error"]

    file.unlink()
    c.run("n2", "ha", "config", "check")
    assert not found(c, "n2", "file-invalid")
    wait_for(lambda: not found(c, "n1", "file-invalid"), "the warning has ended")


def test_a_check_that_hangs_dies_with_toolsd(c):
    def checks():
        titles = c._pids_by_title("n2")
        return [pid for title, pid in titles.items() if title == "ha-background n2: configuration check"]

    fifo = c.layout.root("n2").config_dir / "logd.cf"
    os.mkfifo(fifo)
    writer = wait_for(lambda: opened_by_a_reader(fifo), "the check reads the file", 120)
    try:
        (check,) = checks()
        with open(system_calls.pidfd_open(check), "rb", buffering=0) as end:
            os.kill(c.pid_of("n2", "toolsd"), signal.SIGKILL)
            assert select.select([end], [], [], 30)[0]
    finally:
        fifo.unlink()
        os.close(writer)


def opened_by_a_reader(fifo):
    try:
        return os.open(fifo, os.O_WRONLY | os.O_NONBLOCK)
    except OSError:
        return None
