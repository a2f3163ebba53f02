# SPDX-License-Identifier: GPL-2.0-or-later
"""The agent on a node without a server. tests/machines/test_postgresql.py runs it with servers."""

import subprocess
import sys

import pytest

from ha.lib.errors import Error
from ha.postgresql.server import node_names
from ha.root import shipped


def run(action, python=sys.executable, **parameters):
    environment = {f"OCF_RESKEY_{name}": value for name, value in parameters.items()} | {"HA_PYTHON": python}
    agent = shipped("resource.d") / "ocf/heartbeat/PostgreSQL"
    return subprocess.run([agent, action], env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("cluster", "code", "reason"),
    [("99/absent", 5, "install PostgreSQL"), ("14/absent", 5, "install PostgreSQL"), ("15/../main", 2, "invalid")],
)
def test_without_its_server_the_resource_is_stopped_and_cannot_start(cluster, code, reason):
    started, probed, stopped = (run(each, cluster=cluster, node_list="a b") for each in ("start", "monitor", "stop"))
    assert (started.returncode, probed.returncode, stopped.returncode) == (code, 7, 0)
    assert started.stderr.startswith("ocf-exit-reason:") and reason in started.stderr


@pytest.mark.parametrize(
    ("event", "successor", "has_work"),
    [
        ("post-promote", "a", True),
        ("pre-stop", "", False),
        ("post-stop", "a", False),
        ("post-stop", " ", True),
        ("post-demote", "a", False),
        ("post-demote", "", True),
    ],
)
def test_only_a_notification_with_work_starts_python(event, successor, has_work):
    when, operation = event.split("-")
    meta = {"notify_type": when, "notify_operation": operation, "notify_promote_uname": successor}
    done = run("notify", "/bin/echo", **{f"CRM_meta_{name}": value for name, value in meta.items()})
    assert (done.returncode, bool(done.stdout)) == (0, has_work)


@pytest.mark.parametrize(("successor", "has_work"), [("a", False), ("a ", False), ("b", True), ("a b", True)])
def test_only_the_other_nodes_prepare_for_a_promotion(successor, has_work):
    meta = {"notify_type": "pre", "notify_operation": "promote", "notify_promote_uname": successor, "on_node": "a"}
    done = run("notify", "/bin/echo", **{f"CRM_meta_{name}": value for name, value in meta.items()})
    assert (done.returncode, bool(done.stdout)) == (0, has_work)


@pytest.mark.parametrize("name", ["-oProxyCommand=x", "a'b", "a,b", "n1 sslmode=disable", "x" * 64])
def test_a_node_name_cannot_change_a_connection_or_a_command(name):
    with pytest.raises(Error, match="invalid node name"):
        node_names([name])
