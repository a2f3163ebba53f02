# SPDX-License-Identifier: GPL-2.0-or-later
"""A member's share of a resource drill, and which members may be asked."""

from ha.client.drill import asking
from ha.client.source.member_reports import MemberReport
from ha.crm import msg
from ha.lrm.msg import DrillEnded, RunDrill
from ha.root import Root
from tests.unit.crm.test_remote_member import LRMD, Follower


def follow(node, plan=b""):
    request = msg.FollowDrill(request_id="r", node="n1", drill="d", plan=plan)
    node.receive(node.dc, msg.Relay(serial=1, request=request))
    (relayed,) = node.take(msg.Relayed)
    return relayed.answer.report, bool(relayed.answer.failure)


def test_a_report_is_kept_until_it_is_fetched():
    node = Follower(linked=False)
    assert follow(node, b"plan") == follow(node) == (b"", False)
    assert [each.plan for each in node.take(RunDrill, LRMD)] == [b"plan"]
    node.receive(LRMD, DrillEnded(drill="d", report=b"facts"))
    assert (follow(node), follow(node)) == ((b"facts", False), (b"", True))


def test_a_node_without_a_crmd_gets_no_request(short_path, monkeypatch):
    root = Root(str(short_path))
    reports = [
        MemberReport(root.node_name(), release="0.6.0"),
        MemberReport("a", release="0.5.0"),
        MemberReport("b", gap="crmd down"),
    ]
    monkeypatch.setattr(asking, "member_reports", lambda *_: {each.node: each for each in reports})
    assert asking.unfit_nodes(root, "ab").keys() == {"b"}
