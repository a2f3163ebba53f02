# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker's early fork starts with the descriptors that it is given, and rmd does not depend on it."""

from __future__ import annotations

import os
import signal

import pytest

from ha.rmd.io.child import EXIT_CRASHED
from ha.rmd.io.first_forks import FirstForks

pytestmark = pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")


def greet(descriptors):
    os.write(descriptors[0], b"started")
    os._exit(0)


def exit_code(pid):
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


def test_a_fork_starts_once_and_an_unused_one_exits():
    forks, (read, write) = FirstForks(), os.pipe()
    with forks.prepared({"taken": greet, "unused": greet}):
        unused, _ = forks._waiting["unused"]
        assert exit_code(forks.take("taken", [write])) == 0
        assert forks.take("taken", [write]) == 0
    assert exit_code(unused) == EXIT_CRASHED
    assert forks.take("unused", [write]) == 0
    os.close(write)
    with open(read, "rb") as pipe:
        assert pipe.read() == b"started"


def test_a_killed_fork_is_not_used():
    forks = FirstForks()
    with forks.prepared({"one": greet}):
        pid, _ = forks._waiting["one"]
        os.kill(pid, signal.SIGKILL)
        assert exit_code(pid) == -signal.SIGKILL
        assert forks.take("one", [1]) == 0
