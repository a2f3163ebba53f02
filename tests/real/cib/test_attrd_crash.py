# SPDX-License-Identifier: GPL-2.0-or-later
"""attrd is killed while a tool waits for its answer: agents must not fail for that."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from ha.client.exit_codes import Exit
from tests.real.support import cluster
from tests.real.support.cluster import TestCluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.real


@pytest.fixture(scope="module")
def alone() -> Iterator[TestCluster]:
    with cluster.running(1) as running:
        running.settle()
        yield running


def asked_of_a_dying_attrd(alone: TestCluster, *command: str) -> subprocess.CompletedProcess[str]:
    """The request is under way, because the cib does not write, when attrd is killed."""
    cib = alone.pid_of("n1", "cib")
    os.kill(cib, signal.SIGSTOP)
    with ThreadPoolExecutor(1) as pool:
        asking = pool.submit(alone.run, "n1", *command, check=False)
        try:
            known = ("attrd_updater", "-Q", "-n", command[-3])
            wait_for(lambda: "value=" in alone.run("n1", *known, check=False).stdout, "attrd has heard of it")
            os.kill(alone.pid_of("n1", "attrd"), signal.SIGKILL)
        finally:
            with contextlib.suppress(ProcessLookupError):  # the watch over hung workers may have been faster
                os.kill(cib, signal.SIGCONT)
        return asking.result()


@pytest.mark.parametrize("program", ["attrd_updater", "crm_attribute -N n1 -l reboot"])
def test_a_request_outlives_the_attrd_that_it_was_asked_of(alone: TestCluster, program: str) -> None:
    name = f"of-{program.split()[0]}"
    done = asked_of_a_dying_attrd(alone, *program.split(), "-n", name, "-v", "7")
    assert (done.returncode, done.stderr) == (0, "")
    assert 'value="7"' in alone.run("n1", "cibadmin", "-Q", "--xpath", f"//nvpair[@name='{name}']").stdout


def test_a_count_that_may_have_been_made_is_not_made_again(alone: TestCluster) -> None:
    done = asked_of_a_dying_attrd(alone, "attrd_updater", "-n", "tries", "-v", "value++")
    assert done.returncode == Exit.NOT_CONNECTED
    assert "whether tries was counted by value++ is not known" in done.stderr
