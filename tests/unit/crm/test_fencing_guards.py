# SPDX-License-Identifier: GPL-2.0-or-later
"""When the DC does not request a fencing, and when it does not believe in one."""

from __future__ import annotations

import pytest

from ha.remote.msg import SessionBegun
from ha.stonith.msg import Fenced, FenceNode
from tests.unit.crm.lone_dc import CONNECTION, FENCING, TWO, LoneDc


def targets(dc):
    return [each.target for each in dc.take(FenceNode)]


def fence(dc, target, **fields):
    dc.give("stonithd", Fenced(**{"request_id": "f", "target": target, "action": "reboot", "ok": True, **fields}))


# The peer in a two-node cluster --------------------------------------------------------------------------------------


@pytest.mark.parametrize(("has_tie_breaker", "fenced"), [(False, ["n2"]), (True, [])])
def test_the_loser_of_a_tie_breaker_does_not_fence_the_winner(has_tie_breaker, fenced):
    dc = LoneDc(nodes=TWO, options=FENCING, has_tie_breaker=has_tie_breaker)
    dc.enter("n1")
    assert targets(dc) == fenced


# Remote nodes --------------------------------------------------------------------------------------------------------


def connected():
    """Return a DC whose member n3 is connected to the remote node r1, which runs web."""
    dc = LoneDc(options=FENCING)
    dc.report("n3", dc.result("r1", "start", agent=CONNECTION))
    dc.report("n3", SessionBegun(node="r1", session="s1"))
    dc.report("n3", dc.result("web", "start", node="r1"))
    return dc


def failures(dc, node):
    return list(dc.dc.status.copy.nodes[node].failures())


def test_the_fencing_of_a_remote_node_fails_no_connection_that_has_stopped():
    dc = connected()
    dc.report("n3", dc.result("r1", "stop", agent=CONNECTION))
    fence(dc, "r1", life="s1")
    assert not dc.dc.status.copy.is_active("r1", "web")
    assert failures(dc, "n3") == []


def test_the_fencing_of_a_remote_node_fails_no_connection_on_a_lost_host():
    dc = connected()
    dc.change_view(*TWO)
    dc.dc.remote_nodes.on_fenced("r1")
    assert dc.dc.status.copy.is_active("n3", "r1")
    assert failures(dc, "n3") == []


def test_the_fencing_of_a_remote_node_does_not_count_while_an_action_for_its_next_session_is_pending():
    dc = connected()
    dc.report("n3", dc.result("r1", "stop", agent=CONNECTION))
    dc.report("n2", dc.result("r1", "start", agent=CONNECTION))
    assert dc.request("start", "db", "r1", router="n2") == ""
    fence(dc, "r1", life="s1")
    assert dc.dc.status.copy.is_active("r1", "db")
