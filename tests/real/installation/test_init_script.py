# SPDX-License-Identifier: GPL-2.0-or-later
"""The init script starts, stops and queries only rmd, and uses the LSB exit statuses."""

from __future__ import annotations

import os
import shutil
import signal
import stat
import subprocess
import sys
from pathlib import Path

import pytest

from ha.rmd.daemon import _stop
from tests.real.support.rmd_node import REPOSITORY, Node

BEATING = {"command": "tests.real.support.workers:beating"}


def init(node: Node, action: str) -> subprocess.CompletedProcess[str]:
    wrapper = node.root.path("/rmd")
    wrapper.write_text(f'#!/bin/sh\nexec {sys.executable} -m ha.rmd --root {node.root.prefix} "$@"\n')
    wrapper.chmod(0o755)
    environment = {**node.environment, "RMD": str(wrapper)}
    return subprocess.run(
        [str(REPOSITORY / "init" / "heartbeat"), action],
        env=environment, capture_output=True, text=True, timeout=60, check=False,
    )  # fmt: skip


def test_the_script_conforms_to_lsb() -> None:
    with Node({"one": BEATING}) as node:
        assert init(node, "status").returncode == 3
        assert init(node, "force-reload").returncode == 7
        assert init(node, "try-restart").returncode == 0
        assert init(node, "start").returncode == 0
        assert init(node, "start").returncode == 0
        one = node.pid("one")
        assert init(node, "status").returncode == 0
        assert init(node, "restart").returncode == 0
        assert node.pid("one") not in (0, one)
        one = node.pid("one")
        assert init(node, "reload").returncode == 0
        node.await_replacement("one", one)
        assert init(node, "stop").returncode == 0
        assert init(node, "stop").returncode == 0
        assert node.rmd_pid is None


@pytest.mark.heavy
def test_files_of_a_detached_rmd_are_not_writable_by_others() -> None:
    with Node({"one": BEATING}) as node:
        assert init(node, "start").returncode == 0
        made = [path for path in node.root.path("/").rglob("*") if path.is_dir() or path.is_file()]
        assert node.root.log_dir / "rmd.log" in made
        assert [path for path in made if path.stat().st_mode & stat.S_IWOTH] == []


def test_a_broken_configuration_is_reported_to_init() -> None:
    with Node({"one": BEATING}, rmd_cf="reset hard\n") as node:
        started = init(node, "start")
        assert started.returncode == 6
        assert "invalid reset" in started.stderr


def test_an_unknown_action_and_a_missing_program() -> None:
    with Node({}) as node:
        assert init(node, "dance").returncode == 2
    for action, status in (("start", 5), ("status", 4)):
        done = subprocess.run(
            [str(REPOSITORY / "init" / "heartbeat"), action],
            env={"RMD": "/nonexistent/rmd", "PATH": "/bin:/usr/bin"}, capture_output=True, check=False,
        )  # fmt: skip
        assert done.returncode == status


@pytest.mark.heavy
@pytest.mark.parametrize("fault", [signal.SIGSTOP, signal.SIGKILL])
def test_a_stop_reaches_the_successor_of_a_failed_rmd(fault: signal.Signals) -> None:
    with Node({"one": BEATING}) as node:
        pid = node.start().rmd_pid
        os.kill(pid, fault)
        os.waitid(os.P_PID, pid, os.WEXITED | os.WSTOPPED | os.WNOWAIT)
        # In this process: the takeover would be over before a new interpreter has started.
        assert _stop(node.root) == 0
        assert "a new rmd" in node.log()
        assert not (node.root.run_dir / "rmd.pid").exists()


def test_a_check_before_the_first_start_needs_no_tmp() -> None:
    with Node({"one": BEATING}) as node:
        no_tmp = "import sys, tempfile; tempfile._candidate_tempdir_list = list; from ha.rmd.daemon import main_cli; "
        command = [sys.executable, "-c", no_tmp + "sys.exit(main_cli(['--check']))"]
        done = subprocess.run(command, env=node.environment, capture_output=True, text=True, check=False)
        assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="systemd-analyze is not installed")
@pytest.mark.parametrize("name", ["heartbeat.service", "heartbeat-resources.service"])
def test_a_unit_is_well_formed(tmp_path: Path, name: str) -> None:
    unit = (REPOSITORY / "init" / name).read_text()
    copy = tmp_path / name
    copy.write_text(unit.replace("/usr/sbin/rmd", "/bin/true").replace("/usr/bin/supervisorctl", "/bin/true"))
    command = ["systemd-analyze", "--man=no", "verify", str(copy)]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert name not in done.stderr, done.stderr
