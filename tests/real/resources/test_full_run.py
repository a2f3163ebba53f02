# SPDX-License-Identifier: GPL-2.0-or-later
"""lrmd runs agents and keeps their results while its file system has no free block, or no free inode."""

import os
import subprocess

import pytest

from ha.lrm.msg import GetHistory, History, OperationResult
from tests.real.support.lrm_node import LrmNode
from tests.real.support.waiting import wait_for

RESOURCES = 40


@pytest.fixture
def node(short_path):
    node = LrmNode(short_path)
    spool = node.root.run_dir / "lrm"
    spool.mkdir(parents=True)
    if subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m,nr_inodes=400", "run", spool], check=False).returncode:
        pytest.skip("only root can mount a tmpfs")
    try:
        node.start()
        yield node
    finally:
        node.stop()
        subprocess.run(["umount", "--lazy", spool], check=True)


@pytest.mark.heavy
@pytest.mark.parametrize("fill", ["head -c 5000000 /dev/zero >>log", "while true >$((n += 1)); do :; done"])
def test_stops_survive_a_restart_of_lrmd_beside_a_program_that_takes_all_space(node, short_path, fill):
    gate, hoard = short_path / "gate", node.root.run_dir / "lrm" / "hoard"
    node.agent("Test", f"[ $1 = stop ] || exit 0; say $OCF_RESOURCE_INSTANCE; until [ -e {gate} ]; do sleep 0.2; done")
    names = sorted(f"r{number}" for number in range(RESOURCES))
    assert {node.run("start", id=name).rc for name in names} == {0}
    hoard.mkdir()
    script = f"while :; do {fill}; sleep 0.01; done"
    with subprocess.Popen(["sh", "-c", script], cwd=hoard, stderr=subprocess.DEVNULL) as runaway:
        try:
            wait_for(lambda: 0 in ((free := os.statvfs(hoard)).f_bfree, free.f_ffree), "the file system is full")
            stops = [node.order("stop", id=name) for name in names]
            node.crmd.send(*stops)
            wait_for(lambda: len(node.logged()) >= 20, "some of the stops have begun")
            node.kill()
            gate.touch()
            node.start()
            node.crmd.send(*stops)
            results = {}
            while len(results) < RESOURCES:
                result = node.crmd.receive(OperationResult)
                results[result.resource.id] = result.rc
            assert (set(results.values()), sorted(node.logged())) == ({0}, names)
            node.kill()
            node.start()
            wait_for(lambda: node.files() == [], "all results are saved")
            node.crmd.send(GetHistory())
            assert [each.operation for each in node.crmd.receive(History).results] == ["stop"] * RESOURCES
        finally:
            runaway.kill()
