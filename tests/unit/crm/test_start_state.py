# SPDX-License-Identifier: GPL-2.0-or-later
"""The start state of remote nodes, and what the DC does while a node's standby is not in the CIB."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.cib.msg import Version, Write, Written
from ha.crm import msg
from ha.crm.model import PROTOCOL_VERSION
from ha.crm.model.start_state import standby_update
from ha.lib.machine import Local, Received, Remote
from ha.remote.model import frames
from ha.remote.model.channel import Opened
from ha.remote.msg import SessionBegun
from tests.unit.crm.test_controller import VIEW, sent
from tests.unit.crm.test_remote_nodes import NODES, Cluster
from tests.unit.pe.small_cib import cib
from tests.unit.remote.scripted_host import Bench


def written(cluster):
    """Return the request for the nodes section that the last step has sent to the cib."""
    (request,) = (each.message for each in sent(cluster.effects, Write) if each.message.scope == "nodes")
    return request


def commit(cluster, request, xml=""):
    answer = Written(request_id=request.request_id, outcome="committed", version=Version(0, 2, 0), xml=xml)
    cluster.give(Local("cib"), answer)


@pytest.mark.parametrize(("action", "state"), [("start", "standby"), ("migrate_from", "")])
def test_only_the_start_of_a_connection_reports_the_hosts_start_state(action, state):
    bench = Bench()
    bench.act(action)
    host = bench.hosts[0]
    host.finish(Opened())
    number = host.last("register").get("lrmd_remote_msg_id")
    attributes = f'lrmd_remote_msg_type="reply" lrmd_remote_msg_id="{number}" lrmd_rc="0" node_start_state="standby"'
    host.send(b"".join(frames.encode(f"<lrmd_reply {attributes}/>".encode(), 1)))
    assert [each.start_state for each in bench.take(SessionBegun)] == [state]


def test_nothing_starts_on_a_remote_node_until_its_standby_is_stored():
    cluster = Cluster()
    cluster.report("n2", SessionBegun(node="r1", session="s2", start_state="standby"))
    dry_run = written(cluster)
    assert "starts in standby" in cluster.request("start")[1]
    commit(cluster, dry_run, cib(nodes=NODES).decode())
    update = written(cluster)
    assert etree.fromstring(update.xml).xpath("node[@id='r1'][@type='remote']/*/*[@name='standby']/@value") == ["on"]
    commit(cluster, update)
    assert cluster.machine.member.standby_writes.delays_scheduling(Version(0, 1, 9))
    assert not cluster.machine.member.standby_writes.delays_scheduling(Version(0, 2, 0))
    cluster.report("n2", SessionBegun(node="r1", session="s2", start_state="standby"))
    assert not cluster.machine.member.standby_writes.pending


def test_nothing_starts_on_a_member_that_is_still_writing_its_standby():
    cluster = Cluster(fencing=False)
    vote = msg.JoinRequest(view=VIEW, term=1, incarnation="new", feature_set=PROTOCOL_VERSION, awaits_standby=True)
    cluster.give(Remote("n3", "crmd"), vote)
    assert "starts in standby" in cluster.request("start", node="n3", router="n3")[1]


@pytest.mark.parametrize(("awaits_standby", "stays_joined"), [(True, False), (False, True)])
def test_a_member_with_only_a_transient_standby_joins_again_in_a_new_view(awaits_standby, stays_joined):
    cluster = Cluster()
    cluster.request_join("n3", "new")
    confirmation = msg.JoinConfirm(
        view=VIEW, term=1, incarnation="new", results=[], running=[], awaits_standby=awaits_standby
    )
    cluster.machine.step(Received(Remote("n3", "crmd"), confirmation), 5)
    cluster.dc.on_new_view(cluster.machine.member.membership.view, set(NODES))
    assert cluster.dc.joins.is_confirmed("n3") == stays_joined


@pytest.mark.parametrize(
    ("sets", "ids"),
    [
        ("", ["nodes-1", "nodes-1-standby"]),
        ('<instance_attributes id="a"/>', ["a", "a-standby"]),
        ('<instance_attributes id="nodes-1"><rule id="r"/></instance_attributes>', ["nodes-1-1", "nodes-1-1-standby"]),
        ('<instance_attributes id="a"><nvpair id="p" name="standby" value="off"/></instance_attributes>', ["a", "p"]),
    ],
)
def test_an_existing_set_or_pair_is_reused(sets, ids):
    root = etree.fromstring(
        f'<cib><configuration><nodes><node id="1" uname="n1">{sets}</node></nodes></configuration></cib>'
    )
    assert standby_update(root, "n1", "on", is_remote=False).xpath(".//*/@id") == ids
