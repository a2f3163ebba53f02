# SPDX-License-Identifier: GPL-2.0-or-later
"""Stop escalation with real processes: which processes are killed after a failed stop, and which are spared."""

from __future__ import annotations

import os
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.lrm.io.cgroups import Cgroups
from ha.root import Root
from tests.real.support.lrm_node import LrmNode, lrm_node
from tests.real.support.rmd_node import alive
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy

STUBBORN = """lives() {{ grep -qsv ') [ZX]' /proc/$1/stat; }}
case $1 in
start) setsid sleep 100000 </dev/null >/dev/null 2>&1 & echo $! >>{pids}; {more} ;;
stop) for pid in $(cat {pids}); do lives $pid && exit 1; done ;;
monitor) for pid in $(cat {pids}); do lives $pid && exit 0; done; exit 7;;
esac
exit 0"""

ALLOWED = {"CRM_meta_kill_if_stop_fails": "true"}


@pytest.fixture
def node(short_path: Path) -> Iterator[LrmNode]:
    with lrm_node(short_path) as node:
        yield node
        for pid in pids(node):
            if alive(pid):
                os.kill(pid, signal.SIGKILL)


def pids(node: LrmNode) -> list[int]:
    path = node.log.parent / "pids"
    return [int(line) for line in path.read_text().split()] if path.exists() else []


def stubborn(node: LrmNode, more: str = ":") -> None:
    path = node.log.parent / "pids"
    node.agent("Test", STUBBORN.format(pids=path, more=more.format(pids=path)))


def evidence(node: LrmNode) -> str:
    (path,) = (node.root.state_dir / "evidence").iterdir()
    assert path.stat().st_mode & 0o777 == 0o600
    return path.read_text()


def test_a_failed_stop_without_escalation_reports_the_process(node: LrmNode) -> None:
    stubborn(node)
    node.run("start")
    (pid,) = pids(node)
    wait_for(lambda: Path(f"/proc/{pid}/cmdline").read_text().startswith("sleep"), "the child has executed sleep")
    assert node.run("stop", parameters={"password": "geheim"}).rc == 1
    assert alive(pid)
    text = evidence(node)
    assert f"--- process {pid}: sleep 100000" in text
    assert "geheim" not in text


@pytest.mark.gate
def test_escalation_kills_only_the_resources_processes(node: LrmNode) -> None:
    stubborn(node)
    node.run("start")
    (ours,) = pids(node)
    node.run("start", id="other")
    _, others = pids(node)
    (node.log.parent / "pids").write_text(str(ours))
    result = node.run("stop", meta=ALLOWED)
    assert result.rc == 0
    assert "1 processes were killed" in result.exit_reason
    assert not alive(ours)
    assert alive(others)
    os.kill(others, signal.SIGKILL)
    wait_for(lambda: node.files() == [], "nothing is left in the spool")


def test_a_stop_that_hangs(node: LrmNode) -> None:
    """The stop hangs as long as a process outside its own process group is alive."""
    path = node.log.parent / "pids"
    node.agent("Test", STUBBORN.format(pids=path, more=":").replace("&& exit 1", "&& sleep 1000"))
    node.run("start")
    result = node.run("stop", meta=ALLOWED, timeout_ms=2_000)  # also for the second stop and the monitor
    assert (result.rc, result.status) == (0, "done")


@pytest.fixture
def groups_can_be_made() -> None:
    probe = Cgroups(Root.choose("/nonexistent"), "probe")
    probe.close()
    if probe.directory is None:
        pytest.skip("control groups (v2) cannot be made here")


@pytest.mark.usefixtures("groups_can_be_made")
def test_a_stop_is_not_subject_to_the_resources_limits(node: LrmNode) -> None:
    node.agent("Test", "say $1 $(grep ^0:: /proc/self/cgroup)")
    assert node.run("start").rc == node.run("stop").rc == 0
    start, stop = node.logged()
    assert start.endswith("/r-r1") and "r-r1" not in stop


@pytest.mark.usefixtures("groups_can_be_made")
def test_a_process_that_cleaned_its_environment_is_found_by_its_control_group(node: LrmNode) -> None:
    stubborn(node, more="env -i /usr/bin/setsid sleep 100001 </dev/null >/dev/null 2>&1 & echo $! >>{pids}")
    node.run("start")
    assert len(pids(node)) == 2
    assert node.run("stop", meta=ALLOWED).rc == 0
    assert not any(alive(pid) for pid in pids(node))


def test_without_control_groups_processes_are_found_by_environment_markers(
    short_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HA_CGROUPS", "no")
    with lrm_node(short_path) as node:
        stubborn(node)
        node.run("start")
        assert node.run("stop", meta=ALLOWED).rc == 0
        assert not alive(pids(node)[0])


def test_an_unrelated_process_with_a_similar_marker_is_spared(node: LrmNode) -> None:
    with subprocess.Popen(["sleep", "1000"], env={"HA_RESOURCE": "r1", "HA_CURHOST": "n1"}) as stranger:
        stubborn(node)
        node.run("start")
        assert node.run("stop", meta=ALLOWED).rc == 0
        assert alive(stranger.pid)
        stranger.kill()
