# SPDX-License-Identifier: GPL-2.0-or-later
"""A member's share of a trial."""

from msgspec.structs import replace

from ha.crm import msg
from ha.lrm.msg import History, RunOperation
from tests.unit.crm.test_remote_member import LRMD, WEB, Follower, result


def follow(node, *validations):
    request = msg.FollowTrial(request_id="r", node="n1", trial="t", resources=("web",), validations=validations)
    node.receive(node.dc, msg.Relay(serial=1, request=request))
    (relayed,) = node.take(msg.Relayed)
    return relayed.answer.results


def test_the_dc_learns_nothing_of_a_validation():
    node = Follower(linked=False)
    follow(node, msg.Validation(WEB, 1_000, {}, {}))
    (validation,) = node.take(RunOperation, LRMD)
    node.ask_history()
    node.receive(LRMD, History(results=[], running=[validation]))
    assert [each.running for each in node.take(msg.JoinConfirm)] == [[]]
    failure = replace(result("", operation="validate-all"), rc=6, user_data=validation.user_data)
    node.receive(LRMD, failure)
    assert (node.reported(), follow(node)) == ([], [failure])


def test_a_result_is_fetched_once_and_without_parameters():
    node = Follower(linked=False)
    follow(node)
    started = replace(result(""), parameters={"password": "p"})
    node.receive(LRMD, started, started, result("", replace(WEB, id="other")))
    assert (follow(node), follow(node)) == ([result("")], [])


def test_a_trial_does_not_get_the_validation_of_another():
    node = Follower(linked=False)
    follow(node)
    node.receive(LRMD, replace(result("", operation="validate-all"), user_data="trial other"))
    assert follow(node) == []
