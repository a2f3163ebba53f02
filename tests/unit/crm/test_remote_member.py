# SPDX-License-Identifier: GPL-2.0-or-later
"""A crmd between the DC and connectd: routing, reports, and the history of a join."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.crm import msg
from ha.crm.core.member.join import CONNECTD_WAIT_MS, TIMER
from ha.lib.machine import Connected, Fired, Local, Lost, Received, Remote, Send
from ha.lrm.msg import (
    ARRIVES_FROM,
    ForgetResource,
    Forgotten,
    GetHistory,
    History,
    OperationResult,
    Resource,
    RunAlert,
    RunOperation,
)
from ha.remote.msg import GetRemoteHistories, RemoteHistories, RemoteHistory, SessionBegun
from tests.unit.crm.test_controller import crmd, view

CONNECTD, LRMD = Local("connectd"), Local("lrmd")
WEB, CONNECTION = Resource("web", "ocf", "Dummy", "heartbeat"), Resource("r1", "ocf", "remote", "pacemaker")
BEGUN = SessionBegun(node="r1", session="s1")


def result(node="r1", resource=WEB, operation="start", call_id=1):
    return OperationResult(
        resource=resource, operation=operation, interval_ms=0, call_id=call_id, rc=0, status="done", node=node,
        user_data=f"{operation}-{node}",
    )  # fmt: skip


def start(node):
    return RunOperation(resource=WEB, operation="start", timeout_ms=1_000, node=node, user_data=f"start-{node}")


def histories(*results):
    return RemoteHistories(histories=[RemoteHistory(begun=BEGUN, results=list(results), running=[])])


CONNECTED = History(results=[result("", CONNECTION)], running=[])


class Follower:
    """The crmd of n1, which follows another node."""

    def __init__(self, *, linked=True):
        self.machine, self.now, self.sends, self.instance = crmd(), 10, [], 0
        if linked:
            self.give(Connected(CONNECTD))
        self.follow("n2")

    def give(self, event):
        self.sends += [each for each in self.machine.step(event, self.now) if isinstance(each, Send)]

    def receive(self, sender, *messages):
        for message in messages:
            self.give(Received(sender, message))

    def take(self, kind, to=None):
        taken = [each for each in self.sends if isinstance(each.message, kind) and to in (None, each.to)]
        self.sends = [each for each in self.sends if each not in taken]
        return [each.message for each in taken]

    def reported(self):
        return [each.result for each in self.take(msg.Report)]

    def follow(self, dc):
        self.instance += 1
        self.dc, self.view = Remote(dc, "crmd"), ViewId(instance=self.instance, coordinator="c")
        view(self.machine, "n1", dc, instance=self.instance)
        self.sends.clear()
        offer = msg.JoinOffer(view=self.view, term=9, incarnation=dc, established=True, knows_remote_nodes=True)
        self.receive(self.dc, offer)

    def ask_history(self):
        self.receive(self.dc, msg.JoinAck(view=self.view, term=9))

    def order(self, what):
        self.receive(self.dc, msg.Order(view=self.view, term=9, transition_key=what.user_data, what=what))


def test_one_resource_has_separate_operations_on_each_node():
    node = Follower()
    for name in ("", "r1", "r2"):
        node.order(start(name))
    assert (node.take(RunOperation, LRMD), node.take(RunOperation)) == ([start("")], [start("r1"), start("r2")])
    node.receive(CONNECTD, result("r2"))
    node.give(Lost(CONNECTD))
    node.give(Connected(CONNECTD))
    assert (node.reported(), node.take(RunOperation)) == ([result("r2")], [start("r1")])
    node.give(Connected(LRMD))
    assert node.take(RunOperation) == [start("")]


def test_a_cleanup_on_a_remote_node_goes_to_connectd():
    node = Follower()
    node.order(ForgetResource(resource_id="web", user_data="key", node="r1"))
    assert len(node.take(ForgetResource, CONNECTD)) == 1
    node.receive(CONNECTD, Forgotten(resource_id="web", user_data="key", node="r1"))
    assert node.take(msg.OrderDone) == [msg.OrderDone(transition_key="key")]


def test_without_connectd_an_operation_waits_only_while_the_connection_is_started():
    node = Follower(linked=False)
    node.receive(LRMD, result("", CONNECTION))
    node.order(start("r1"))
    node.order(start("r2"))
    assert [(each.node, each.status) for each in node.reported()] == [("", "done"), ("r2", "not connected")]
    node.receive(LRMD, result("", CONNECTION, "stop", 2))
    assert [(each.node, each.status) for each in node.reported()] == [("", "done"), ("r1", "not connected")]
    node.give(Connected(CONNECTD))
    assert node.take(RunOperation) == []


def test_missed_sessions_and_results_are_reported_once_and_in_order():
    node = Follower()
    node.receive(CONNECTD, histories(result()), histories(result(), result(operation="stop", call_id=2)))
    assert node.reported() == [BEGUN, result(), result(operation="stop", call_id=2)]


def test_a_result_between_the_two_histories_follows_the_join():
    node, late = Follower(), result(operation="stop", call_id=2)
    node.ask_history()
    node.receive(LRMD, CONNECTED)
    assert (node.take(msg.JoinConfirm), len(node.take(GetRemoteHistories))) == ([], 1)
    node.receive(CONNECTD, histories(result()), late)
    assert len(node.take(GetHistory)) == 2
    node.receive(LRMD, CONNECTED)
    (confirmation,), (report,) = node.take(msg.JoinConfirm), node.take(msg.Report)
    assert confirmation.remotes == histories(result()).histories
    assert (report.result, report.serial) == (late, confirmation.reported + 1)


def test_a_snapshot_is_reported_if_its_join_is_overtaken():
    node = Follower()
    node.ask_history()
    node.receive(LRMD, CONNECTED)
    node.receive(CONNECTD, histories(result()))
    node.follow("n3")
    node.ask_history()
    assert node.reported() == [BEGUN, result()]


def test_a_node_without_connections_does_not_wait_for_connectd():
    node = Follower(linked=False)
    node.ask_history()
    node.receive(LRMD, History(results=[result("", CONNECTION, "stop")], running=[]))
    assert len(node.take(msg.JoinConfirm)) == 1


@pytest.mark.parametrize(("operation", "rc"), [("monitor", 7), ("stop", 0)])
def test_the_target_of_an_announced_migration_does_not_wait_for_connectd(operation, rc):
    node = Follower(linked=False)
    node.ask_history()
    announced = replace(result("", CONNECTION, operation), rc=rc, meta={ARRIVES_FROM: "n3"})
    node.receive(LRMD, History(results=[announced], running=[]))
    assert len(node.take(msg.JoinConfirm)) == 1


def test_what_a_join_without_connectd_lacks_is_reported_later():
    node = Follower()
    node.receive(CONNECTD, BEGUN, result())
    node.ask_history()
    node.receive(LRMD, CONNECTED)
    node.now += CONNECTD_WAIT_MS
    node.sends.clear()
    node.give(Fired(TIMER))
    assert node.take(GetHistory)
    node.receive(LRMD, CONNECTED)
    assert [each.remotes for each in node.take(msg.JoinConfirm)] == [[]]
    node.receive(CONNECTD, histories(result()))
    assert node.reported() == [BEGUN, result()]


def test_queued_reports_go_to_the_next_dc():
    node = Follower()
    node.receive(CONNECTD, BEGUN)
    node.follow("n3")
    assert (node.take(msg.JoinRequest)[0].taken, node.reported()) == (0, [BEGUN])


def test_an_alert_names_the_remote_node():
    node = Follower()
    node.machine.member.alerts.configure('<alerts><alert id="log" path="/bin/true"/></alerts>')
    node.receive(CONNECTD, result())
    assert [each.environment["CRM_alert_node"] for each in node.take(RunAlert)] == ["r1"]


def test_connectd_gets_the_answer_to_a_tool_s_request():
    node = Follower()
    node.receive(CONNECTD, msg.Cleanup(request_id="tool", node="r1"))
    done = msg.Done(request_id="tool")
    node.receive(node.dc, msg.Relayed(serial=node.take(msg.Relay)[0].serial, answer=done))
    assert node.take(msg.Done, CONNECTD) == [done]
