# SPDX-License-Identifier: GPL-2.0-or-later
"""The shipped unit and init script under a real systemd: a user manager with a /run and a cgroup of its own."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import sys

import pytest

from tests.lab.cgroups import own_group
from tests.real.support.rmd_node import REPOSITORY, Node, alive
from tests.real.support.waiting import wait_for

SYSTEMD = "/lib/systemd/systemd"
BOOT = f"""
mount -t tmpfs tmpfs /run && mkdir -p /run/systemd/system && mount -t cgroup2 cgroup2 /sys/fs/cgroup &&
exec {SYSTEMD} --user --unit=empty.target
"""
PRIVILEGED = ("LimitRTPRIO", "LimitMEMLOCK", "LimitNOFILE", "OOMScoreAdjust")
"""Settings that a container may refuse."""


class Manager:
    """Installs the unit and the script for `node`, and runs commands where systemctl reaches this manager only."""

    def __init__(self, folder, node, cgroup):
        self.folder, self.node = folder, node
        search_path = f"{folder}:/usr/bin:/bin"
        self.environment = {
            "PATH": search_path, "HOME": str(folder), "XDG_RUNTIME_DIR": str(folder), "SYSTEMD_UNIT_PATH": str(folder),
            "PYTHONPATH": str(REPOSITORY),
        }  # fmt: skip
        unit = (REPOSITORY / "init/heartbeat.service").read_text().splitlines(keepends=True)
        files = {
            "rmd": f'#!/bin/sh\nexec env HA_ROOT={node.root.prefix} {sys.executable} -m ha.rmd "$@"\n',
            "systemctl": f'#!/bin/sh\nexec {shutil.which("systemctl")} --user "$@"\n',
            "heartbeat": (REPOSITORY / "init/heartbeat").read_text(),
            "empty.target": "[Unit]\n",
            "heartbeat.service": "".join(line for line in unit if not line.startswith(PRIVILEGED))
            + f"[Service]\nEnvironment=PATH={search_path}\n",
        }
        for name, text in files.items():
            (folder / name).write_text(text.replace("/usr/sbin/rmd", str(folder / "rmd")))
            (folder / name).chmod(0o644 if "." in name else 0o755)
        enter = f'echo $$ >{cgroup}/cgroup.procs && exec unshare --mount --cgroup sh -c "$0"'
        self.process = subprocess.Popen(["sh", "-c", enter, BOOT], env=self.environment)

    def await_start(self):
        private = self.folder / "systemd/private"
        wait_for(lambda: private.exists() or self.process.poll() is not None, "systemd listens")
        if self.process.poll() is not None:
            pytest.skip("a systemd user manager cannot run here")

    def run(self, command):
        arguments = ["nsenter", f"--target={self.process.pid}", "--mount", "sh", "-c", command]
        return subprocess.run(
            arguments, env=self.environment, stdout=subprocess.PIPE, text=True, timeout=60, check=False
        )

    def show(self, name):
        return self.run(f"systemctl show --value --property {name} heartbeat").stdout.strip()

    def await_adoption(self, former):
        wait_for(lambda: self.node.rmd_pid not in (None, former), "apphbd takes over")
        successor = self.node.rmd_pid
        wait_for(lambda: (self.show("SubState"), self.show("MainPID")) == ("running", str(successor)), "adoption")


@pytest.fixture
def manager(short_path):
    own = own_group()
    if os.geteuid() != 0 or not (own and os.access(own, os.W_OK)) or not os.path.exists(SYSTEMD):
        pytest.skip("needs root, systemd and a writable cgroup2 hierarchy")
    cgroup = own / short_path.name
    cgroup.mkdir()
    with Node({"one": {"command": "tests.real.support.workers:beating"}}) as node:
        manager = Manager(short_path, node, cgroup)
        try:
            manager.await_start()
            yield manager
        finally:
            manager.process.kill()
            manager.process.wait()
            node.power_off()
            wait_for(lambda: "populated 0" in (cgroup / "cgroup.events").read_text(), "the manager's processes end")
            for group, _, _ in os.walk(cgroup, topdown=False):
                os.rmdir(group)


def start(manager):
    assert manager.run("systemctl start heartbeat").returncode == 0
    return manager.node.rmd_pid


def assert_stopped_cleanly(node):
    assert node.rmd_pid is None
    assert not (node.root.run_dir / "rmd.pid").exists(), "rmd was killed, not stopped"


MOMENTS = {
    "at once": lambda manager, former: True,
    "apphbd has taken over": lambda manager, former: manager.node.rmd_pid not in (None, former),
    "systemd has started a second rmd": lambda manager, former: manager.show("MainPID") not in ("0", str(former)),
}


@pytest.mark.parametrize("moment", MOMENTS)
def test_a_stop_during_a_takeover_stops_the_node(manager, moment):
    former = start(manager)
    os.kill(former, signal.SIGKILL)
    wait_for(lambda: MOMENTS[moment](manager, former), moment)
    assert manager.run("systemctl stop heartbeat").returncode == 0
    assert "a new rmd" in manager.node.log()
    assert_stopped_cleanly(manager.node)


def test_a_stop_while_systemd_waits_to_restart_the_unit_stops_the_node(manager):
    unit = manager.folder / "heartbeat.service"
    unit.write_text(f"{unit.read_text()}RestartSec=1h\n")  # the real wait is too short to hit
    assert manager.run("systemctl daemon-reload").returncode == 0
    os.kill(start(manager), signal.SIGKILL)
    wait_for(lambda: manager.show("SubState") == "auto-restart" and "a new rmd" in manager.node.log(), "systemd waits")
    assert manager.run("systemctl stop heartbeat").returncode == 0
    wait_for(lambda: not (manager.node.root.run_dir / "rmd.pid").exists(), "the new rmd stops")
    assert_stopped_cleanly(manager.node)


def test_a_takeover_alone_stops_nothing_even_with_a_broken_configuration(manager):
    first = start(manager)
    (manager.node.root.config_dir / "apphbd.cf").write_text("half a line\n")
    os.kill(first, signal.SIGKILL)
    manager.await_adoption(first)
    assert manager.run("systemctl stop heartbeat").returncode == 0
    assert_stopped_cleanly(manager.node)


def test_the_script_runs_the_node_in_its_unit(manager):
    assert manager.run("heartbeat start").returncode == 0
    first = manager.node.rmd_pid
    assert (manager.show("ActiveState"), manager.show("MainPID")) == ("active", str(first))
    assert manager.run("heartbeat restart").returncode == 0
    assert not alive(first)
    assert manager.show("MainPID") == str(manager.node.rmd_pid)
    assert manager.run("heartbeat stop").returncode == 0
    assert manager.show("ActiveState") == "inactive"
    assert_stopped_cleanly(manager.node)
    assert [manager.run(f"heartbeat {action}").returncode for action in ("status", "reload", "stop")] == [3, 7, 0]


def test_the_script_stops_a_node_that_was_started_outside_its_unit(manager):
    manager.node.start()
    assert manager.run("heartbeat stop").returncode == 0
    assert_stopped_cleanly(manager.node)


def test_the_script_reports_a_broken_configuration(manager):
    (manager.node.root.config_dir / "rmd.cf").write_text("reset hard\n")
    assert manager.run("heartbeat start").returncode == 6
    assert manager.show("ActiveState") == "failed"
