# SPDX-License-Identifier: GPL-2.0-or-later
"""toolsd serves from the node's start, and never with other code than the installed one."""

from __future__ import annotations

import configparser
import os
import shutil
import signal

import pytest

from tests.real.commands.test_tool_server import CLIENT
from tests.real.commands.test_tool_server import is_served as is_served_with
from tests.real.support.rmd_node import REPOSITORY, Node
from tests.real.support.waiting import wait_for

pytestmark = [
    pytest.mark.heavy,
    pytest.mark.skipif(not CLIENT.exists(), reason="there was no C compiler when the commands were installed"),
]

OF_0_2_0 = {"autostart": "false", "exitcodes": "0", "environment": 'HA_ESCALATION="keep",HA_ON_DEMAND="yes"'}


def shipped_stanza():
    parser = configparser.ConfigParser()
    parser.read(REPOSITORY / "supervisor.d" / "120-toolsd.conf")
    return dict(parser["program:toolsd"])


def is_served(node):
    return is_served_with({**os.environ, "HA_ROOT": node.root.prefix})


def test_toolsd_stays_up_but_serves_nothing_between_an_upgrade_and_its_reload(tmp_path):
    shutil.copytree(REPOSITORY / "ha", tmp_path / "ha")
    environment = {"PYTHONPATH": str(tmp_path), "PYTHONSAFEPATH": "1"}
    with Node({"toolsd": shipped_stanza()}, environment=environment).start() as node:
        wait_for(lambda: node.state("toolsd") == "RUNNING", "toolsd runs before any call")
        wait_for(lambda: is_served(node), "toolsd serves")

        (tmp_path / "ha" / "cli").rename(tmp_path / "cli")
        first = node.pid("toolsd")
        os.kill(first, signal.SIGKILL)
        second = node.await_replacement("toolsd", first)
        wait_for(lambda: is_served(node), "toolsd has restarted without the commands' files")

        (tmp_path / "cli").rename(tmp_path / "ha" / "cli")
        (tmp_path / "ha" / "__init__.py").touch()
        assert not is_served(node) and node.pid("toolsd") == second
        assert node.run("--reload").returncode == 0
        wait_for(lambda: is_served(node), "toolsd serves the new code")


def test_a_stanza_of_0_2_0_starts_toolsd_at_the_first_call_unless_it_was_stopped():
    with Node({"toolsd": shipped_stanza() | OF_0_2_0}).start() as node:
        assert "Starts on demand" in node.supervisorctl("status", "toolsd")
        wait_for(lambda: is_served(node), "a call has started toolsd")
        node.supervisorctl("stop", "toolsd")
        assert not is_served(node) and node.state("toolsd") == "STOPPED"
