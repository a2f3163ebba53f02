# SPDX-License-Identifier: GPL-2.0-or-later
"""A running cluster in which `web` runs on n1, and the device `power` fences every node."""

import contextlib

import pytest

from tests.unit.fake_node import running_node
from tests.unit.forecast.clusters import Idle
from tests.unit.rehearsal.test_rehearsal import NODES


@pytest.fixture
def start(short_path):
    """Yield a function that starts the cluster, from the arguments of `Idle` and with the nodes `stopped` off."""
    with contextlib.ExitStack() as stack:

        def started(names=NODES, *, stopped=(), prepare=lambda cluster: None, **given):
            cluster = Idle(short_path, names, **given)
            for name in stopped:
                cluster.stop(name)
            prepare(cluster)
            node = stack.enter_context(running_node(short_path, cluster.cib.text()))
            node.root.ha_cf.write_text(f"node {' '.join(names)}\nbcast lo\ncrm yes\n")
            return node

        yield started
