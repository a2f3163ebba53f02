# SPDX-License-Identifier: GPL-2.0-or-later
"""A tool's request survives the death of attrd, so that the agent that called the tool does not fail."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest

from ha.client.exit_codes import Exit
from ha.client.source.attributes import query
from ha.ipc.client import Connection
from tests.real.support import cluster
from tests.real.support.cluster import TestCluster
from tests.real.support.waiting import wait_for


@pytest.fixture(scope="module")
def alone() -> Iterator[TestCluster]:
    with cluster.running(1) as running:
        running.settle()
        yield running


def asked_of_a_dying_attrd(alone: TestCluster, *command: str) -> subprocess.CompletedProcess[str]:
    """Kill attrd while a request is pending. The request stays pending because the cib does not write.

    rmd replaces the frozen cib within a second, so this function starts no other command meanwhile.
    """
    cib, attrd = alone.pid_of("n1", "cib"), alone.pid_of("n1", "attrd")

    def is_known() -> bool:
        with Connection.open(alone.layout.root("n1"), "attrd", program="test") as link:
            return bool(query(link, "n1", command[-3], 10_000))

    os.kill(cib, signal.SIGSTOP)
    with ThreadPoolExecutor(1) as pool:
        asking = pool.submit(alone.run, "n1", *command, check=False)
        try:
            wait_for(is_known, "attrd has received the request")
            os.kill(attrd, signal.SIGKILL)
        finally:
            with contextlib.suppress(ProcessLookupError):  # rmd may have killed it as hung already
                os.kill(cib, signal.SIGCONT)
        return asking.result()


@pytest.mark.parametrize("program", ["attrd_updater", "crm_attribute -N n1 -l reboot"])
def test_a_pending_request_survives_the_death_of_attrd(alone: TestCluster, program: str) -> None:
    name = f"of-{program.split()[0]}"
    done = asked_of_a_dying_attrd(alone, *program.split(), "-n", name, "-v", "7")
    assert (done.returncode, done.stderr) == (0, "")
    assert 'value="7"' in alone.run("n1", "cibadmin", "-Q", "--xpath", f"//nvpair[@name='{name}']").stdout


def test_an_increment_with_an_unknown_outcome_is_not_retried(alone: TestCluster) -> None:
    done = asked_of_a_dying_attrd(alone, "attrd_updater", "-n", "tries", "-v", "value++")
    assert done.returncode == Exit.NOT_CONNECTED
    assert "whether tries was counted by value++ is not known" in done.stderr
