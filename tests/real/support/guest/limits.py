# SPDX-License-Identifier: GPL-2.0-or-later
"""The guest side of resources/test_limits.py: a real lrmd in a delegated control group, as under its systemd unit."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from ha.lrm.msg import OperationResult
from tests.real.support.lrm_node import LrmNode, lrm_node
from tests.real.support.waiting import wait_for

UNIT = Path("/sys/fs/cgroup/heartbeat.service")
INTERVAL_MS = 600_000
"""Longer than any test, so a second monitor runs only if a process exit triggers it early."""

AGENT = """\
file=$OCF_RESKEY_pidfile
case $1 in
start) setsid {python} -I -S -c "$OCF_RESKEY_program" </dev/null >$file.said 2>&1 & echo $! >$file ;;
stop) kill -9 -$(cat $file) 2>/dev/null; while kill -0 -$(cat $file) 2>/dev/null; do /bin/sleep 0.1; done ;;
monitor) [ -d /proc/$(cat $file) ] || exit 7 ;;
esac
exit 0"""

QUIET = "import signal; signal.pause()"
GREEDY = "import signal; print(1, flush=True); x = bytearray(200 << 20); print(2, flush=True); signal.pause()"
FORKING = """
import os, signal
try:
    while True:
        os.fork() or signal.pause()
except OSError as error:
    print('refused', error.errno, flush=True)
signal.pause()
"""
BURNING = "while True: pass"


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[LrmNode]:
    (UNIT.parent / "cgroup.subtree_control").write_text("+memory +cpu +pids")
    UNIT.mkdir()
    os.setxattr(UNIT, "trusted.delegate", b"1")  # as systemd marks a unit with Delegate=yes
    (UNIT / "cgroup.procs").write_text("0")
    with lrm_node(tmp_path_factory.mktemp("n")) as node:
        node.agent("Test", AGENT.format(python=sys.executable))
        start(node, "bystander", QUIET)
        yield node


def start(node: LrmNode, name: str, program: str, **limits: str) -> Path:
    """Start the resource, and return its control group."""
    parameters = {"program": program, "pidfile": str(node.log.parent / name)}
    assert node.run("start", id=name, parameters=parameters, meta=limits).rc == 0
    assert node.run("monitor", id=name, parameters=parameters, interval_ms=INTERVAL_MS).rc == 0
    (group,) = UNIT.glob(f"ha-n1-*/r-{name}")
    return group


def stop(node: LrmNode, name: str, **limits: str) -> OperationResult:
    return node.run("stop", id=name, parameters={"pidfile": str(node.log.parent / name)}, meta=limits)


def said(node: LrmNode, name: str) -> str:
    return (node.log.parent / f"{name}.said").read_text()


def counted(file: Path) -> dict[str, int]:
    return {key: int(value) for key, value in (line.split() for line in file.read_text().splitlines())}


def assert_the_others_live(node: LrmNode) -> None:
    assert node.run("monitor", id="bystander", parameters={"pidfile": str(node.log.parent / "bystander")}).rc == 0


def test_memory(node: LrmNode) -> None:
    group = start(node, "greedy", GREEDY, CRM_meta_memory_max="64M")
    assert node.crmd is not None
    result = node.crmd.receive(OperationResult)
    assert (result.resource.id, result.operation, result.rc) == ("greedy", "monitor", 7)
    assert counted(group / "memory.events")["oom_kill"] == 1
    assert said(node, "greedy") == "1\n"
    assert "memory-max was reached" in result.exit_reason
    print("\nmemory:", result.exit_reason)
    assert stop(node, "greedy", CRM_meta_memory_max="64M").rc == 0
    assert_the_others_live(node)


def test_tasks(node: LrmNode) -> None:
    group = start(node, "forking", FORKING, CRM_meta_tasks_max="8")
    wait_for(lambda: "refused 11" in said(node, "forking"), "the kernel refuses to fork")
    assert len((group / "cgroup.procs").read_text().split()) == 8
    assert_the_others_live(node)
    assert stop(node, "forking", CRM_meta_tasks_max="8").rc == 0


def test_processor(node: LrmNode) -> None:
    group = start(node, "burning", BURNING, CRM_meta_cpu_quota="20%")
    begun_s, before = time.monotonic(), counted(group / "cpu.stat")
    wait_for(lambda: counted(group / "cpu.stat")["nr_throttled"] >= before["nr_throttled"] + 20, "it waits")
    used_us = counted(group / "cpu.stat")["usage_usec"] - before["usage_usec"]
    share = used_us / 1e6 / (time.monotonic() - begun_s)
    print(f"\ncpu: {share:.0%} of a processor")
    assert share < 0.3
    assert_the_others_live(node)
    assert stop(node, "burning", CRM_meta_cpu_quota="20%").rc == 0
