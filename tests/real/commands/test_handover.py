# SPDX-License-Identifier: GPL-2.0-or-later
"""Renames on a running cluster. `python -m tests.real.programs.edits` applies hundreds of random edits."""

from __future__ import annotations

import contextlib
import itertools
import json
import signal
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from ha.client.tokens import Role, create_token
from ha.playground import control
from tests.real.programs import edits
from tests.real.support import forked_ha
from tests.real.support.mgmtd_server import serving
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy


@pytest.fixture(scope="module")
def c():
    with forked_ha.running(2, "vm") as running:
        edits.install_agents(running)
        yield running


def yaml(c, **names):
    """Write a file in which each name runs the given service, and return its path."""
    resources = {name: {"agent": "ocf:test:alpha", "params": {"service": each}} for name, each in names.items()}
    (c.folder / "f.yaml").write_text(json.dumps({"resources": resources, "constraints": []}))
    return str(c.folder / "f.yaml")


def stopping(c, file):
    """Start `ha apply`, and return its process once an agent hangs in the stop. `go_on` ends that."""
    (c.folder / "slow").touch()
    known = len(edits.calls(c))
    process = subprocess.Popen(
        ["ha", "apply", "--yes", file], env=control.environment(c.layout, "n1") | {"HA_TOOLSD": "off"}, text=True,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )  # fmt: skip
    wait_for(lambda: edits.calls(c)[known:], "the stop")
    return process


def go_on(c):
    (c.folder / "slow").unlink()


def owners(c):
    """Return the resource that started each running service, once the cluster is idle."""
    c.run("n1", "crm_resource", "--wait")
    started = {call.service: call.resource for call in edits.calls(c) if call.operation == "start"}
    assert "held-for-change" not in c.run("n1", "cibadmin", "--query", "--scope", "resources").stdout
    return sorted((service, started[service]) for service, _ in edits.services(c))


def test_the_agents_calls_equal_the_plans_of_random_edits(c):
    assert edits.run(c, 4, 1, lambda text: None)["prepared"]


def test_an_interrupted_rename_is_undone_or_resumed(c):
    c.run("n1", "ha", "apply", "--yes", yaml(c, a="x", b="y"))
    process = stopping(c, yaml(c, a="y", b="x"))
    process.send_signal(signal.SIGTERM)
    process.communicate()
    go_on(c)
    assert owners(c) == [("x", "a"), ("y", "b")]

    saved = str(c.folder / "saved.json")
    for names, is_saved in (({"a": "y", "b": "x"}, False), ({"a": "y", "d": "x"}, True)):
        c.run("n1", "ha", "plan", "--file", yaml(c, **names), "--save", saved)
        file = saved if is_saved else yaml(c, **names)
        process = stopping(c, file)
        process.kill()
        process.communicate()
        go_on(c)
        c.run("n1", "ha", "apply", "--yes", "--no-wait", file)
        assert owners(c) == sorted((service, name) for name, service in names.items())


def test_a_write_during_the_stop_is_kept_and_fails_the_command_only_if_it_changes_the_outcome(c):
    c.run("n1", "ha", "apply", "--yes", yaml(c, a="y"))
    process = stopping(c, yaml(c, e="y"))
    c.run("n2", "crm_attribute", "--name", "unrelated", "--update", "1")
    go_on(c)
    output = process.communicate()[0]
    assert process.returncode == 0, output
    assert c.run("n2", "crm_attribute", "--name", "unrelated", "--quiet").stdout == "1\n"

    steps = json.loads(c.run("n1", "ha", "plan", "--file", yaml(c, f="y"), "--output-as", "json").stdout)["steps"]
    (node,) = (step["node"] for step in steps if (step["operation"], step["resource"]) == ("start", "f"))
    process = stopping(c, yaml(c, f="y"))
    c.run("n2", "crm_standby", "--node", node, "--update", "on")
    go_on(c)
    output = process.communicate()[0]
    c.run("n2", "crm_standby", "--node", node, "--update", "off")
    assert (process.returncode, f"but was planned to run on {node}" in output) == (1, True), output
    assert owners(c) == [("y", "f")]


@contextlib.contextmanager
def steady_writer(c):
    """Change an unrelated node attribute without a pause, as a database's agent may."""
    has_ended = threading.Event()

    def write():
        for position in itertools.takewhile(lambda _: not has_ended.is_set(), itertools.count()):
            c.run("n2", "crm_attribute", "--node", "n2", "--name", "position", "--update", str(position))

    with ThreadPoolExecutor() as threads:
        writer = threads.submit(write)
        try:
            yield
        finally:
            has_ended.set()
        writer.result()


def test_beside_a_steady_writer_only_a_reviewed_change_is_refused(c):
    c.run("n1", "ha", "apply", "--yes", yaml(c, a="y"))
    token, saved = create_token(c.layout.root("n1"), "alice", Role.ADMIN), str(c.folder / "saved.json")
    c.run("n1", "ha", "plan", "--file", yaml(c, b="y"), "--save", saved)
    text = Path(yaml(c, g="y")).read_text()
    with serving(c.folder / "mgmtd.log", "--playground", c.layout.folder) as server, server.client(token) as api:
        wait_for(lambda: api.get("/v1/status").status_code == 200, "the token")
        reviewed = {"If-Match": api.get("/v1/config").headers["ETag"]}
        with steady_writer(c):
            c.run("n1", "ha", "resource", "stop", "a", "--no-wait")
            started = api.post("/v1/resources/a/start?wait=false")
            renamed = api.put("/v1/config?wait=false", content=text, headers={"If-Match": "*"})
            assert (started.status_code, renamed.status_code) == (202, 202), started.text + renamed.text
            wait_for(lambda: "g" in c.run("n1", "crm_resource", "--list-raw").stdout.split(), "the second write")
        assert api.post("/v1/resources/g/stop", headers=reviewed).status_code == 412
    assert c.run("n1", "ha", "apply", saved, check=False).returncode == 103
    assert owners(c) == [("y", "g")]
