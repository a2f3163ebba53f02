# SPDX-License-Identifier: GPL-2.0-or-later
"""A member's share of a resource drill, and which members may be asked."""

import pytest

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


@pytest.mark.parametrize(("own", "unfit"), [("0.4.0", {"b", "c", "d"}), ("0.3.0", {"a", "b", "c", "d"})])
def test_no_crmd_of_an_earlier_release_gets_or_forwards_the_request(short_path, monkeypatch, own, unfit):
    root = Root(str(short_path))
    reports = [
        MemberReport(root.node_name(), release=own), MemberReport("a", release="0.10.0"),
        MemberReport("b", release="0.3.0"), MemberReport("c", gap="earlier release"),
        MemberReport("d", gap="crmd down"),
    ]  # fmt: skip
    monkeypatch.setattr(asking, "member_reports", lambda *_: {each.node: each for each in reports})
    assert asking.unfit_nodes(root, "abcd").keys() == unfit
