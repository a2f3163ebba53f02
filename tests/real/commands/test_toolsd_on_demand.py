# SPDX-License-Identifier: GPL-2.0-or-later
"""toolsd starts with the first command and exits when it is unused. The node is healthy all the while."""

from __future__ import annotations

import json

import pytest

from tests.real.commands.test_tool_server import CLIENT
from tests.real.support import cluster
from tests.real.support.waiting import wait_for

pytestmark = [
    pytest.mark.real,
    pytest.mark.skipif(not CLIENT.exists(), reason="there was no C compiler when the commands were installed"),
]


def is_served(c):
    return "import time" not in c.run("n1", "env", "PYTHONPROFILEIMPORTTIME=1", "crm_error", "1").stderr


def directly(c, *command):
    return c.run("n1", "env", "HA_TOOLSD=off", *command).stdout


def problems(c):
    status = json.loads(directly(c, "ha", "status", "--output-as", "json"))
    return [problem["text"] for problem in status["problems"] if "toolsd" in problem["text"]]


def control(c, action):
    configuration = str(c.layout.root("n1").run_dir / "supervisorctl.conf")
    return c.run("n1", "supervisorctl", "-c", configuration, action, "toolsd", check=False).stdout


def test_toolsd_exits_when_unused_and_comes_back_unless_it_was_stopped():
    with cluster.running(1) as c:
        wait_for(lambda: is_served(c), "a call has started toolsd")
        wait_for(lambda: not c.pid_of("n1", "toolsd"), "toolsd has exited", 90)
        assert control(c, "status").split() == ["toolsd", "STOPPED", "Starts", "on", "demand"]
        assert not problems(c)
        assert directly(c, "crmadmin", "-P", "-q").strip() == "running"
        assert "WARN toolsd" not in (c.layout.root("n1").log_dir / "rmd.log").read_text()

        assert control(c, "stop") == "toolsd: stopped\n"
        assert not is_served(c) and not c.pid_of("n1", "toolsd")
        assert problems(c) == ["the worker toolsd on this node is stopped"]
        assert control(c, "start") == "toolsd: started\n"
        wait_for(lambda: is_served(c), "toolsd serves again")
