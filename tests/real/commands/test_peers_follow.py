# SPDX-License-Identifier: GPL-2.0-or-later
"""A node refuses a change of its keys or times that its running peers cannot follow."""

import shutil

import pytest

from tests.real.support.cluster import running

pytestmark = pytest.mark.heavy


def test_keys_and_times_change_only_in_step_with_the_peers():
    with running(2, "vm") as cluster:
        first, second = map(cluster.layout.root, ("n1", "n2"))

        def output(node, line, code=0):
            done = cluster.run(node, *line.split(), check=False, timeout_s=120)
            assert done.returncode == code, done.stdout + done.stderr
            return done.stdout + done.stderr

        output("n1", "ha keys add")
        before = first.authkeys.read_bytes()
        assert "missing or different on n2" in output("n1", "ha keys use 2", 107)
        assert first.authkeys.read_bytes() == before
        shutil.copy(first.authkeys, second.authkeys)
        output("n1", "ha keys use 2")
        assert "still signs on n2" in output("n1", "ha keys remove 1", 107)
        output("n2", "ha keys use 2")
        output("n1", "ha keys remove 1")

        text, heartbeat = first.ha_cf.read_text(), cluster.pid_of("n1", "heartbeat")
        first.ha_cf.write_text(f"{text}keepalive 8\ndeadtime 30\n")
        assert "keepalive 8000 ms is too long for n2" in output("n1", "rmd --reload", 78)
        assert cluster.pid_of("n1", "heartbeat") == heartbeat
        first.ha_cf.write_text(f"{text}deadtime 30\n")
        output("n1", "rmd --reload")
        cluster.settle()
