# SPDX-License-Identifier: GPL-2.0-or-later
"""Agents can set attributes on a node that has lost quorum. Otherwise their demote and stop would time out."""

import pytest

from ha.attrd.msg import UpdateAttribute
from ha.sim.cluster import Cluster
from ha.sim.programs import Program
from ha.sim.stack import make_world

NODES = ["n1", "n2", "n3"]


@pytest.mark.parametrize("is_dc", [True, False], ids=["dc", "other"])
def test_a_write_that_was_pending_at_the_loss_holds_up_no_later_one(is_dc):
    cluster = Cluster(make_world(NODES, {}, seed=1))
    cluster.start(NODES)
    cluster.run_until_idle()
    dc = cluster.state("n1").dc
    node = next(name for name in NODES if (name == dc) == is_dc)
    replies = []
    agent = Program("agent", cluster.process(node, "attrd"), replies.append)

    cluster.isolate(node)
    agent.send(UpdateAttribute(request_id=cluster.request_id(), node=node, name="score", value="10"))
    cluster.world.run_for(5_000)
    agent.send(UpdateAttribute(request_id=cluster.request_id(), node=node, name="score", value="5"))
    cluster.world.run_for(1_000)

    assert [each.rc for each in replies] == [0, 0]
    assert 'name="score" value="5"' in cluster.query(node, f"/cib/status/node_state[@uname='{node}']").xml
