# SPDX-License-Identifier: GPL-2.0-or-later
"""A misconfigured resource that is created stopped, or tried, gets no node fenced."""

import re

import pytest

from tests.lab.hosts import wait_until
from tests.machines.cluster import TIMEOUT_S
from tests.real.support.failing_agent import AGENT, PATH


@pytest.mark.cluster("corosync", nodes=2)
def test_a_resource_that_cannot_stop_is_blocked_and_the_way_out_fences_nobody(shared):
    with shared as cluster:

        def refused(line, code):
            done = cluster["n1"].run(f"ha resource {line}", check=False, timeout=TIMEOUT_S)
            assert done.returncode == code, done.stdout + done.stderr
            return done.stdout + done.stderr

        for machine in cluster.machines:
            machine.write(PATH, AGENT, 0o755)
        events = cluster.machines.events()
        with cluster.disturbing(*cluster.nodes):
            cluster.run("n1", "ha resource create new ocf:test:failing fails=start,stop --meta target-role=Stopped")
            before = cluster.run("n1", "ha config export")
            report = refused("try new --node n2", 1)
            assert "output of stop" in report
            assert "new is blocked on n2" in report
            assert "blocked" in cluster.run("n1", "ha resource list --node n2")
            assert "would be fenced" in refused("start new", 107)
            cluster.run("n1", re.findall("run: (.*)", report)[0])
            assert cluster.run("n1", "ha config export") == before

            # A trial that is killed: the cluster stops the resource when the lease expires.
            cluster.run("n1", "ha resource set new --unset fails awaits=/lab/gate")
            cluster.run(
                "n1",
                "ha resource try new --node n2 & until [ -e /lab/gate.waiting ]; do sleep 0.1; done; "
                "kill -KILL $! && touch /lab/gate",
            )
            assert cluster.run("n2", "find /run -name failing-new")

            report = refused("create hopeless ocf:test:failing fails=probe,stop --stopped", 1)
            cluster.run("n1", re.findall("run: (.*)", report)[-1])
            assert "hopeless" not in cluster.run("n1", "ha config export")

            wait_until(lambda: not cluster.run("n2", "find /run -name failing-new"), TIMEOUT_S, 1, "new is stopped")
        assert not cluster.switch.fenced
        assert not [each for each in cluster.machines.events() if each.action == "stop" and each not in events]
