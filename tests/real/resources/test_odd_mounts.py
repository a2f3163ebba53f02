# SPDX-License-Identifier: GPL-2.0-or-later
"""lrmd and the drill work on a machine whose mounts and control groups have names that are not UTF-8."""

import os
import subprocess
import sys

import pytest

from ha.lrm.io.cgroups import own_group
from tests.real.support.lrm_node import LrmNode
from tests.real.support.waiting import wait_for

NAME = os.fsdecode(b"Donn\xe9es \r\xe2\x80\xa8\\040")
HIDE = """
import sys
from ha.drill.file_systems import FileSystems
from ha.drill.sandbox import Isolation, call_isolated
from ha.root import Root
from ha.runner.model import Job
point = sys.argv[1]
open(f"{point}/file", "w").close()
job = Job(id="", argv=("/bin/ls", point), timeout_ms=60_000)
for hidden in ((), (FileSystems().mount_of(point),)):
    print(call_isolated(Root.choose("/nonexistent"), job, Isolation(False, hidden)).stdout)
"""


@pytest.fixture
def with_mount(short_path):
    """The words that run a command in a namespace with such a mount."""
    (short_path / NAME).mkdir()
    user = ["--map-root-user"] if os.geteuid() else []
    script = 'mount -t tmpfs "$0" "$0" && exec "$@"'
    words = ["env", "unshare", *user, "--mount", "sh", "-c", script, str(short_path / NAME)]
    if subprocess.run([*words, "true"], capture_output=True, check=False).returncode:
        pytest.skip("needs unshare(1) and the right to make a mount namespace")
    return words


@pytest.fixture
def in_group():
    """The words that run a command in such a control group."""
    try:
        group = own_group() / f"{os.getpid()}{NAME}"
        group.mkdir()
    except OSError:
        pytest.skip("control groups (v2) cannot be made here")
    yield ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && exec "$@"', str(group)]
    wait_for(lambda: "populated 0" in (group / "cgroup.events").read_text(), "the runners have exited")
    for folder, _, _ in os.walk(group, topdown=False):
        os.rmdir(folder)


def start_resource(base, launcher, agent):
    node = LrmNode(base)
    node.agent("Test", agent)
    try:
        node.start(launcher)
        return node.run("start", parameters={"CRM_meta_memory_max": "1G"}).rc
    finally:
        node.stop()


def test_lrmd_starts_a_resource_beside_such_a_mount(short_path, with_mount):
    assert start_resource(short_path, with_mount, "grep -aq Donn /proc/self/mountinfo") == 0


def test_a_resource_gets_its_group_below_such_a_group(short_path, in_group):
    assert start_resource(short_path, in_group, "LC_ALL=C grep -aq 'Donn.*/r-r1$' /proc/self/cgroup") == 0


def test_the_drill_can_hide_such_a_mount(short_path, with_mount):
    output = subprocess.check_output([*with_mount, sys.executable, "-c", HIDE, short_path / NAME], text=True)
    assert output.split() == [r"b'file\n'", "b''"]
