# SPDX-License-Identifier: GPL-2.0-or-later
"""A mistake in the parameters of a shipped agent fails its start, and never its stop or the probe before it."""

from __future__ import annotations

import shutil
import subprocess
from pathlib import Path

import pytest

from tests.unit.agents.test_shipped_agents import Agent, can_make_a_network, free_port

needs_network = pytest.mark.skipif(not can_make_a_network(), reason="needs the privilege to make a network namespace")


@pytest.mark.parametrize(
    ("name", "parameters"),
    [
        ("Address", {"adress": "127.0.0.79"}),
        ("Address", {"ip": "127.0.0.79/8"}),
        ("Address", {"ip": "127.0.0.79", "cidr_netmask": "255.0.0.0"}),
        ("WebPage", {"port": "http"}),
        ("WebPage", {"port": "9" * 30}),
        ("Dummy", {"op_sleep": "infinity"}),
        ("Dummy", {"state": "/dev/null/state"}),
        ("Dummy", {"state": "FOLDER"}),
        ("PostgreSQL", {}),
        ("PostgreSQL", {"cluster": "15/" + "x" * 300, "node_list": "n1 n2"}),
        ("MariaDBReplication", {"pid": "FOLDER"}),
        ("MariaDBReplication", {"pid": "FOLDER/pid", "node_list": "n1,n2", "binary": "/absent"}),
    ],
)
def test_only_the_start_and_the_validation_fail(tmp_path: Path, name: str, parameters: dict[str, str]) -> None:
    parameters = {key: value.replace("FOLDER", str(tmp_path)) for key, value in parameters.items()}
    agent = Agent(tmp_path, "ocf/heartbeat", name, **parameters)
    agent.environment["HA_SBIN_DIR"] = str(tmp_path)
    assert (agent("monitor"), agent("stop")) == (7, 0)
    assert agent("validate-all") not in (0, 7) and agent.reason
    assert agent("start") not in (0, 7) and agent.reason
    assert (agent("stop"), agent("monitor")) == (0, 7)


@pytest.mark.parametrize(
    ("name", "right", "wrong"),
    [
        ("Address", {"ip": "127.0.0.79"}, {"adress": "127.0.0.79"}),
        ("Address", {"ip": "127.0.0.79"}, {"ip": "127.0.0.79", "cidr_netmask": "x"}),
        ("WebPage", {"port": "PORT"}, {"port": "http"}),
        ("Dummy", {}, {"op_sleep": "infinity"}),
    ],
)
def test_a_mistake_does_not_hide_a_running_resource(
    tmp_path: Path, name: str, right: dict[str, str], wrong: dict[str, str]
) -> None:
    right = {key: value.replace("PORT", free_port()) for key, value in right.items()}
    started, mistaken = (Agent(tmp_path, "ocf/heartbeat", name, **each) for each in (right, wrong))
    assert started("start") == 0
    assert (mistaken("monitor"), mistaken("stop"), started("monitor")) == (6, 0, 7)


@pytest.mark.parametrize(
    "words",
    [["IPaddr"], ["IPaddr", "x"], ["IPaddr", "127.0.0.79", "8"], ["WebPage"], ["WebPage", "80"], ["Dummy", "a", "b"]],
    ids=" ".join,
)
def test_a_heartbeat_script_with_wrong_arguments_is_stopped(tmp_path: Path, words: list[str]) -> None:
    script, arguments = Agent(tmp_path, "heartbeat", words[0]), words[1:]
    assert script(*arguments, "start") != 0
    assert (script(*arguments, "stop"), script(*arguments, "status"), script.done.stdout) == (0, 0, "stopped\n")


@needs_network
@pytest.mark.parametrize(
    ("parameters", "validation"),
    [({"nic": "ens18"}, "5"), ({"nic": "lo", "cidr_netmask": "33"}, "6"), ({"nic": "lo", "ip": "192.0.2.777"}, "6")],
)
def test_an_address_that_cannot_be_added_is_stopped(
    tmp_path: Path, parameters: dict[str, str], validation: str
) -> None:
    agent = Agent(tmp_path, "ocf/heartbeat", "Address", **{"ip": "192.0.2.7"} | parameters)
    script = "for action in monitor validate-all start stop; do $0 $action; echo $?; done"
    line = ["unshare", "-n", "/bin/sh", "-c", script, str(agent.path)]
    done = subprocess.run(line, env=agent.environment, capture_output=True, text=True, check=True)
    assert done.stdout.split() == ["7", validation, "1", "0"]


def test_an_address_is_not_reported_as_stopped_if_ip_fails(tmp_path: Path) -> None:
    (tmp_path / "ip").symlink_to("/bin/false")
    agent = Agent(tmp_path, "ocf/heartbeat", "Address", ip="192.0.2.7")
    agent.environment["PATH"] = f"{tmp_path}:{agent.environment['PATH']}"
    assert (agent("monitor"), agent("stop")) == (1, 1)


def test_postgresql_is_not_reported_as_stopped_while_it_runs_without_its_configuration(tmp_path: Path) -> None:
    agent = Agent(tmp_path, "ocf/heartbeat", "PostgreSQL", cluster="99/lost", node_list="n1 n2")
    line = [shutil.copy("/bin/sh", tmp_path / "postgres"), "-c", "read -r line", "-D", "/etc/postgresql/99/lost"]
    with subprocess.Popen(line, stdin=subprocess.PIPE):
        assert (agent("monitor"), agent("stop")) == (1, 1)
    assert (agent("monitor"), agent("stop")) == (7, 0)
