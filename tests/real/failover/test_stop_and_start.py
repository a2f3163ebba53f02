# SPDX-License-Identifier: GPL-2.0-or-later
"""A cluster that was stopped node by node, to the last one, runs its services again when it is started."""

from __future__ import annotations

import pytest

from tests.real.support import cluster
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy


@pytest.mark.parametrize("nodes", [1, 3])
def test_services_start_again_after_every_node_was_stopped(nodes: int) -> None:
    with cluster.running(nodes) as c:
        c.add_recorder("service")
        wait_for(lambda: c.where("service"), "it runs")
        for node in c.layout.nodes:
            c.run(node, "rmd", "--stop")
        assert not c.where("service")
        for node in reversed(c.layout.nodes):
            c.run(node, "rmd")
        wait_for(lambda: c.where("service"), "it runs again")
        c.settle()
        for node in c.layout.nodes:  # the playground did not start these, so it would not stop them
            c.run(node, "rmd", "--stop")
