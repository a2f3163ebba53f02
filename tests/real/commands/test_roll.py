# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha cluster roll` on two nodes of a playground. tests/machines has real reboots."""

import json
import os
import pty
import signal
import subprocess
from pathlib import Path

import pytest

from ha.playground import control
from tests.real.support.forked_ha import running
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy
WORDS = ("a 'b", "$(false)", "; exit 3", "--output-as", "", "größe")
STATEFUL = Path("/usr/lib/ocf/resource.d/heartbeat/Stateful")


def roll(cluster, node, *arguments):
    return cluster.run(node, "ha", "cluster", "roll", *arguments, check=False, timeout_s=180)


def test_the_last_nodes_failure_is_reported_and_its_steps_can_be_repeated():
    with running(2, "vm") as cluster:
        cluster.add_recorder("web")
        broken = cluster.layout.root("n1").path("/broken")
        broken.touch()
        script = 'printf "<%s>" "$@"; cat; test ! -e "$HA_ROOT/broken"'
        arguments = ("--reboot", "--output-as", "json", "--", "sh", "-c", script, "sh", *WORDS)
        answer = json.loads(roll(cluster, "n1", *arguments).stdout)
        assert (answer["error"]["code"], answer["done"], answer["finished"]) == (1, ["n2"], False)
        assert answer["messages"].count("    " + "".join(f"<{word}>" for word in WORDS)) == 2
        assert cluster.where("web") == ["n2"]
        assert "roll stopped at n1: the command failed" in cluster.run("n2", "ha", "status").stdout

        broken.unlink()
        answer = json.loads(roll(cluster, "n1", *arguments).stdout)
        assert (answer["order"], answer["finished"]) == (["n1"], True)
        assert json.loads(cluster.run("n2", "ha", "status", "--output-as", "json").stdout)["problems"] == []

        # The command breaks the service on the first node, which only a drill during the roll can find.
        for node in cluster.layout.nodes:
            (check := cluster.layout.root(node).path("/etc/ha.d/check.d/fit")).parent.mkdir(mode=0o755, exist_ok=True)
            check.write_text(f"#!/bin/sh\ntest ! -e {cluster.layout.root(node).path('/broken')}\n")
            check.chmod(0o755)
        cluster.run("n1", "ha", "option", "set", "resource-drill-interval=1h")
        cluster.run("n1", "ha", "resource", "set", "web", "--meta", "preflight-command=fit")
        cluster.run("n1", "ha", "constraint", "location", "web", "n1")
        stopped = roll(cluster, "n1", "--", 'touch "$HA_ROOT/broken"')
        assert stopped.returncode == 107 and "ha problem accept preflight-failed:web,n2" in stopped.stderr
        assert cluster.where("web") == ["n1"] and not broken.exists()


def test_a_roll_asks_nothing_on_a_terminal():
    with running(2, "vm") as cluster:
        ran, environment = cluster.folder / "ran", control.environment(cluster.layout, "n1")
        for options in ((), ("--yes", "--this-node-last")):
            ran.unlink(missing_ok=True)
            ours, theirs = pty.openpty()
            os.write(ours, b"n\n")
            command = ["ha", "cluster", "roll", "--in-place", *options, "--", f"touch {ran}; false"]
            subprocess.run(command, env=environment, stdin=theirs, stderr=theirs, timeout=120, check=False)
            os.close(ours)
            os.close(theirs)
            assert ran.exists()


def test_no_roll_begins_beside_another_or_beside_its_command():
    with running(2, "vm") as cluster:
        gate, begun = cluster.folder / "gate", cluster.folder / "begun"
        command = ["ha", "cluster", "roll", "--", f"touch {begun}; timeout 120 cat {gate}"]
        os.mkfifo(gate)
        with subprocess.Popen(command, env=control.environment(cluster.layout, "n1"), process_group=0) as first:
            wait_for(begun.exists, "the command", 60)
            for node in ("n1", "n2"):
                assert f"`ha cluster roll` is running on n1 (pid {first.pid}," in roll(cluster, node).stderr
            os.killpg(first.pid, signal.SIGTERM)
        assert "still runs on n2" in roll(cluster, "n1").stderr
        gate.write_text("")
        wait_for(lambda: "n2 stays in standby" in roll(cluster, "n1", "--abandon").stderr, "the command's end", 60)
        cluster.settle()
        assert "roll" not in cluster.run("n1", "ha", "status").stdout


@pytest.mark.skipif(not STATEFUL.exists(), reason="Debian's resource-agents are not installed")
def test_a_roll_that_is_typed_on_the_replica_promotes_it_before_the_primary_is_patched():
    with running(2, "vm") as cluster:
        file = cluster.folder / "db.yaml"
        file.write_text("resources: {db: {agent: 'ocf:heartbeat:Stateful', promotable: {}}}\n")
        cluster.run("n1", "ha", "apply", str(file), "--yes")
        states = [cluster.layout.root(node).agents_dir / "Stateful-db.state" for node in ("n1", "n2")]

        def roles():
            return sorted(state.read_text().strip() for state in states if state.exists())

        wait_for(lambda: roles() == ["master", "slave"], "the promotion", 60)
        script = 'echo "roles: n1=$(cat "$1" 2>/dev/null) n2=$(cat "$2" 2>/dev/null)"'
        arguments = ("--output-as", "json", "--", "sh", "-c", script, "sh", *map(str, states))
        assert states[0].read_text().strip() == "master"
        answer = json.loads(roll(cluster, "n2", *arguments).stdout)
        assert (answer["done"], answer["finisher"], answer["finished"]) == (["n2", "n1"], "n1", True)
        assert answer["remaining"] == []
        seen = [line.strip() for line in answer["messages"] if line.startswith("    roles:")]
        assert seen == ["roles: n1=master n2=", "roles: n1= n2=master"]
        assert roles() == ["master", "slave"]
