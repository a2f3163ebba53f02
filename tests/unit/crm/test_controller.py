# SPDX-License-Identifier: GPL-2.0-or-later
"""One crmd alone: its states, the election, and invalid messages from programs and peers."""

from __future__ import annotations

import pytest

from ha.attrd.msg import UpdateAttribute
from ha.ccm.msg import GetViewProof, LayerSettings, Member, MembershipEvent, View, ViewId, ViewProof
from ha.crm import msg
from ha.crm.core.building import build
from ha.crm.core.controller import Controller
from ha.crm.core.dc.joins import Joiner, JoinPhase
from ha.crm.core.member.agent_metadata import Agent
from ha.crm.core.member.context import MAX_RETRY_MS, Context, Settings
from ha.crm.core.member.fsm import MAY_BECOME, Fsm
from ha.crm.core.member.role import Standing
from ha.crm.model import PROTOCOL_VERSION
from ha.crm.model.configuration import Configuration
from ha.heartbeat.msg import Deliver, GetNodes, ModuleStatus, Nodes
from ha.lib.machine import (
    Arm,
    Client,
    Connected,
    Effect,
    Fired,
    Local,
    Lost,
    Note,
    Received,
    Remote,
    Reply,
    Send,
    Started,
    Wall,
)
from ha.lrm.msg import AgentChanged, GetMetadata, History, Metadata, OperationResult, Resource, RunOperation

VIEW = ViewId(instance=1, coordinator="c")


def crmd(*links: str) -> Controller:
    machine = build(node="n1", nodes=("n1", "n2", "n3"))
    machine.step(Started(incarnation="n1-1", seed=1), 1)
    machine.step(Wall(1_000_000), 1)
    for link in links or ("rmd", "heartbeat", "ccm", "cib", "stonithd", "lrmd", "attrd"):
        machine.step(Connected(Local(link)), 1)
    return machine


def view(machine: Controller, *members: str, instance: int = 1) -> list[Effect]:
    found = View(
        id=ViewId(instance=instance, coordinator="c"),
        quorate=len(members) > 1,
        members=tuple(Member(node=n, born_on=1) for n in members),
    )
    event = MembershipEvent(event="NEW_MEMBERSHIP" if found.quorate else "INVALID", view=found)
    return machine.step(Received(Local("ccm"), event), max(2, machine.member.context.now))


def sent(effects: list[Effect], kind: type) -> list[Send]:
    return [e for e in effects if isinstance(e, Send) and isinstance(e.message, kind)]


def notes(effects: list[Effect]) -> str:
    return "\n".join(e.text for e in effects if isinstance(e, Note))


def test_every_state_can_be_reached_and_left() -> None:
    reached = {"S_STARTING"}
    while True:
        more = reached | {after for state in reached for after in MAY_BECOME[state]}  # type: ignore[index]
        if more == reached:
            break
        reached = more
    assert reached == set(MAY_BECOME)
    assert [state for state, after in MAY_BECOME.items() if not after] == ["S_TERMINATE"]


def test_an_undefined_state_transition_is_an_assertion_failure() -> None:
    fsm = Fsm(Context(Settings("n1", ("n1",), 1000, 1000)))
    with pytest.raises(AssertionError, match="S_STARTING => S_IDLE"):
        fsm.become("S_IDLE", "test")


def test_a_single_node_becomes_dc_immediately() -> None:
    machine = crmd()
    view(machine, "n1")
    assert machine.member.role.is_dc and machine.member.fsm.state == "S_INTEGRATION"


def test_a_new_crmd_asks_for_the_dc_before_accepting_an_offer() -> None:
    machine = crmd()
    assert {e.to for e in sent(view(machine, "n1", "n2"), msg.AskLeader)} == {Remote("n2", "crmd")}
    offer = msg.JoinOffer(view=VIEW, term=1, incarnation="n2-1", established=False)
    assert sent(machine.step(Received(Remote("n2", "crmd"), offer), 3), msg.JoinRequest) == []
    told = msg.LeaderIs(view=VIEW, term=1, dc="n2", established=False)
    machine.step(Received(Remote("n2", "crmd"), told), 4)
    effects = machine.step(Received(Remote("n2", "crmd"), offer), 5)
    assert len(sent(effects, msg.JoinRequest)) == 1


def test_a_member_that_answers_two_offers_is_asked_for_its_history_once() -> None:
    machine, n2 = crmd(), Remote("n2", "crmd")
    view(machine, "n1", "n2")
    machine.step(Received(n2, msg.LeaderIs(view=VIEW, term=0, dc="", established=False)), 3)
    request = msg.JoinRequest(view=VIEW, term=1, incarnation="n2-1", feature_set=PROTOCOL_VERSION, taken=5)
    assert [len(sent(machine.step(Received(n2, request), 4), msg.JoinAck)) for _ in range(2)] == [1, 0]
    assert len(sent(machine.step(Fired("join/ack"), 204), msg.JoinAck)) == 1, "it may have been lost"


@pytest.mark.parametrize(("timer", "first_ms"), [("election/offer", 100), ("join/ack", 200)])
def test_retries_to_a_slow_member_back_off(timer: str, first_ms: int) -> None:
    machine, n2 = crmd(), Remote("n2", "crmd")
    view(machine, "n1", "n2")
    machine.step(Received(n2, msg.LeaderIs(view=VIEW, term=0, dc="", established=False)), 3)
    machine.step(Received(n2, msg.JoinRequest(view=VIEW, term=1, incarnation="n2-1", feature_set=PROTOCOL_VERSION)), 4)
    times = [4 + first_ms]
    while times[-1] < 60_000:
        times += [each.deadline for each in machine.step(Fired(timer), times[-1]) if isinstance(each, Arm)]
    assert (times[1] - times[0], times[-1] - times[-2]) == (first_ms, MAX_RETRY_MS)
    assert len(times) < 50


def test_an_accepted_offer_is_binding_until_that_dc_is_gone() -> None:
    machine = crmd()
    view(machine, "n1", "n2", "n3")
    for node in ("n2", "n3"):
        machine.step(Received(Remote(node, "crmd"), msg.LeaderIs(view=VIEW, term=0, dc="", established=False)), 3)
    assert machine.member.role.standing is Standing.CANDIDATE, "n1 is the oldest"
    established = msg.JoinOffer(view=VIEW, term=1, incarnation="n2-1", established=True)
    machine.step(Received(Remote("n2", "crmd"), established), 4)
    assert machine.member.role.dc_node == "n2" and machine.member.fsm.state == "S_NOT_DC"
    rival = msg.JoinOffer(view=VIEW, term=9, incarnation="n3-1", established=False)
    effects = machine.step(Received(Remote("n3", "crmd"), rival), 5)
    assert len(sent(effects, msg.JoinRefuse)) == 1
    machine.step(Received(Local("heartbeat"), ModuleStatus(node="n2", module="crmd", up=False)), 6)
    assert len(sent(machine.step(Received(Remote("n3", "crmd"), rival), 7), msg.JoinRefuse)) == 1, "it may be alive"
    machine.step(Received(Remote("n2", "crmd"), msg.AskLeader(view=VIEW, incarnation="n2-2")), 8)
    assert machine.member.role.dc_node == "" and machine.member.role.standing is Standing.CANDIDATE


def test_a_long_absent_dc_is_replaced_once_ccm_has_proved_the_view() -> None:
    machine = crmd()
    view(machine, "n1", "n2")
    machine.step(Received(Remote("n2", "crmd"), msg.LeaderIs(view=VIEW, term=1, dc="n2", established=True)), 3)
    machine.step(Received(Remote("n2", "crmd"), msg.JoinOffer(view=VIEW, term=1, incarnation="i", established=True)), 4)
    machine.step(Received(Local("heartbeat"), ModuleStatus(node="n2", module="crmd", up=False)), 10)
    machine.step(Fired("election/absent"), 2_009)
    assert machine.member.role.dc_node == "n2"
    assert sent(machine.step(Fired("election/absent"), 2_010), GetViewProof)
    machine.step(Received(Local("ccm"), ViewProof(view=VIEW, quorate=True, since=2_009)), 60_000)
    assert machine.member.role.dc_node == "n2", "a silent ccm may be hiding a partition"
    machine.step(Received(Local("ccm"), ViewProof(view=VIEW, quorate=True, since=2_010)), 60_001)
    assert machine.member.role.is_dc and machine.member.role.term == 3


@pytest.mark.parametrize(("answer_ms", "is_elected"), [(10, True), (5_000, False)])
def test_on_corosync_a_paused_heartbeat_does_not_make_the_dc_absent(answer_ms, is_elected):
    machine = crmd()
    settings = LayerSettings(
        layer="corosync", cluster="c", node_ids={}, deadtime_ms=1_000, has_tie_breaker=False, tie_breaker_wait_ms=0
    )
    machine.step(Received(Local("ccm"), settings), 1)
    view(machine, "n1", "n2")
    machine.step(Received(Remote("n2", "crmd"), msg.JoinOffer(view=VIEW, term=1, incarnation="i", established=True)), 4)
    machine.step(Received(Local("heartbeat"), ModuleStatus(node="n2", module="crmd", up=False)), 10)
    assert sent(machine.step(Fired("election/absent"), 2_010), GetNodes)
    machine.step(Received(Local("ccm"), ViewProof(view=VIEW, quorate=True, since=2_010)), 2_011)
    assert machine.member.role.dc_node == "n2"
    machine.step(Received(Local("heartbeat"), Nodes(nodes=[])), 2_010 + answer_ms)
    assert machine.member.role.is_dc is is_elected


def test_an_offer_for_a_future_view_is_kept_until_that_view() -> None:
    machine = crmd()
    view(machine, "n1")
    later = ViewId(instance=2, coordinator="c")
    offer = msg.JoinOffer(view=later, term=1, incarnation="n2-1", established=True)
    assert sent(machine.step(Received(Remote("n2", "crmd"), offer), 3), msg.JoinRequest) == []
    effects = view(machine, "n2", "n1", instance=2)
    assert len(sent(effects, msg.JoinRequest)) == 1 and machine.member.role.dc_node == "n2"


def test_unexpected_messages_and_unknown_senders_are_logged_and_dropped() -> None:
    machine = crmd()
    view(machine, "n1")
    offer = msg.JoinOffer(view=VIEW, term=9, incarnation="x", established=True)
    assert "unknown node evil" in notes(machine.step(Received(Remote("evil", "crmd"), offer), 3))
    stray = Deliver(from_node="n2", from_module="crmd", body=b"")
    assert "dropped unexpected message" in notes(machine.step(Received(Remote("n2", "crmd"), stray), 3))
    assert "from crm_x" in notes(machine.step(Received(Client("crm_x", 1, 0), offer), 3))
    assert machine.member.role.is_dc


def test_an_unexpected_local_message_or_timer_is_an_assertion_failure() -> None:
    with pytest.raises(AssertionError, match="protocol error"):
        crmd().step(Received(Local("lrmd"), msg.Leave()), 3)  # type: ignore[arg-type]
    with pytest.raises(AssertionError, match="nobody armed"):
        crmd().step(Fired("what/ever"), 3)


@pytest.mark.parametrize(
    ("request_", "word"),
    [
        (msg.Cleanup(request_id="r", resource_id="x" * 3000), "newly elected"),
        (msg.FailResource(request_id="r", resource_id="A", node="n9"), "newly elected"),
        (msg.RemoveNode(request_id="r", node="n1"), "newly elected"),
    ],
)
def test_a_dc_without_its_cib_asks_clients_to_retry(request_: msg.Message, word: str) -> None:
    machine = crmd()
    view(machine, "n1")
    effects = machine.step(Received(Client("t", 1, 0), request_), 3)
    (reply,) = [e.message for e in effects if isinstance(e, Reply)]
    assert isinstance(reply, msg.Done) and reply.rc == 102 and word in reply.reason
    assert reply.remedy == "try again" and reply.reason.endswith("; try again")


def test_without_a_dc_clients_get_an_error() -> None:
    effects = crmd().step(Received(Client("t", 1, 0), msg.Cleanup(request_id="r")), 3)
    (reply,) = [e.message for e in effects if isinstance(e, Reply)]
    assert isinstance(reply, msg.Done) and reply.rc == 102 and "no DC" in reply.reason


def test_a_disconnected_client_gets_no_reply() -> None:
    machine = crmd()
    view(machine, "n1", "n2")
    client = Client("t", 1, 0)
    machine.step(Received(client, msg.GetState(request_id="r", node="n2")), 3)
    assert len(machine.member.router.forwarded) == 1
    machine.step(Lost(client), 4)
    assert machine.member.router.forwarded == {}


def test_relayed_requests_have_a_limit_and_a_deadline() -> None:
    machine = crmd()
    view(machine, "n1", "n2")
    client = Client("t", 1, 0)
    replies: list[Effect] = []
    for number in range(300):
        replies += machine.step(Received(client, msg.GetState(request_id=str(number), node="n2")), 3)
    assert len(machine.member.router.forwarded) == 256
    assert sum(isinstance(e, Reply) for e in replies) == 300 - 256
    serial = min(machine.member.router.forwarded)
    effects = machine.step(Fired(f"requests/{serial}"), 6_000)
    assert any(isinstance(e, Reply) for e in effects) and len(machine.member.router.forwarded) == 255


def test_the_last_operation_decides_whether_a_resource_is_active() -> None:
    def of(name: str, operation: str, rc: int, call_id: int) -> OperationResult:
        return OperationResult(
            resource=Resource(id=name, agent_class="ocf", agent_type="D"),
            operation=operation,
            interval_ms=0,
            call_id=call_id,
            rc=rc,
            status="done",
        )

    assert History(
        running=[],
        results=[
            of("A", "start", 0, 1),
            of("B", "start", 0, 2),
            of("B", "stop", 0, 3),
            of("C", "monitor", 7, 4),
            of("D", "monitor", 0, 5),
            of("E", "stop", 0, 7),
            of("E", "start", 0, 6),
            of("F", "stop", 1, 9),
            of("F", "start", 0, 8),
            of("G", "monitor", 5, 10),
            of("H", "stop", 1, 11),  # the LRM keeps the last operation only
            of("I", "migrate_to", 1, 12),
        ],
    ).active() == {"A", "D", "F", "H", "I"}


def test_an_older_view_is_an_assertion_failure() -> None:
    machine = crmd()
    view(machine, "n1", instance=5)
    with pytest.raises(AssertionError, match="older view"):
        view(machine, "n1", instance=4)


@pytest.mark.parametrize(("taken", "asked_anew"), [(3, False), (4, True)])
def test_a_member_whose_results_went_to_another_dc_rejoins(taken: int, asked_anew: bool) -> None:
    machine = crmd()
    view(machine, "n1")
    machine.dc.joins.joiners["n2"] = Joiner("n2-1", JoinPhase.CONFIRMED, last_report=3)
    request = msg.JoinRequest(
        view=VIEW, term=machine.member.role.term, incarnation="n2-1", feature_set="3.19.5", taken=taken
    )
    machine.member.context.take()
    machine.dc.on_join_request("n2", request)
    assert bool(sent(machine.member.context.take(), msg.JoinAck)) == asked_anew
    assert machine.dc.joins.is_confirmed("n2") != asked_anew


def test_a_member_sets_its_feature_set_on_joining_and_when_attrd_reconnects() -> None:
    machine = crmd()
    assert not sent(machine.step(Connected(Local("attrd")), 2), UpdateAttribute)
    view(machine, "n1")
    joined = machine.step(Received(Local("lrmd"), History(results=[], running=[])), 3)
    for effects in (joined, machine.step(Connected(Local("attrd")), 4)):
        (told,) = sent(effects, UpdateAttribute)
        assert isinstance(told.message, UpdateAttribute)
        assert (told.message.name, told.message.value) == ("#feature-set", PROTOCOL_VERSION)


def test_the_acknowledged_range_ends_before_the_first_pending_report() -> None:
    machine = crmd()
    result = OperationResult(
        resource=Resource(id="r", agent_class="ocf", agent_type="Dummy", provider="heartbeat"),
        operation="monitor", interval_ms=0, call_id=1, rc=0, status="done", user_data="k",
    )  # fmt: skip
    assert machine.member.reports.acknowledged_up_to == 0
    for _ in range(3):
        machine.member.executor.on_result(result)
    assert machine.member.reports.acknowledged_up_to == 0
    machine.member.reports.on_acknowledged(msg.ReportSeen(incarnation="n1-1", serial=1))
    assert machine.member.reports.acknowledged_up_to == 1
    machine.member.reports.drop_all()
    assert machine.member.reports.acknowledged_up_to == 3


def test_an_action_superseded_by_a_later_result_is_not_resent() -> None:
    """Otherwise a restart of the lrmd would run an old start while the resource is active elsewhere."""
    machine = crmd()
    view(machine, "n1")
    web = Resource(id="web", agent_class="ocf", agent_type="Dummy", provider="heartbeat")
    for key, operation in (("1", "start"), ("2", "start"), ("3", "monitor")):
        what = RunOperation(resource=web, operation=operation, timeout_ms=1, user_data=key)
        order = msg.Order(view=VIEW, term=machine.member.role.term, transition_key=key, what=what)
        machine.step(Received(Remote("n1", "crmd"), order), 3)
    ended = OperationResult(
        resource=web, operation="start", interval_ms=0, call_id=1, rc=0, status="done", user_data="2"
    )
    machine.step(Received(Local("lrmd"), ended), 4)
    machine.step(Lost(Local("lrmd")), 5)
    again = sent(machine.step(Connected(Local("lrmd")), 6), RunOperation)
    assert [e.message.user_data for e in again if isinstance(e.message, RunOperation)] == ["3"]


def test_a_failure_is_not_dated_by_an_earlier_membership_doubt() -> None:
    machine = crmd()
    view(machine, "n1")
    machine.step(Received(Local("ccm"), MembershipEvent(event="NOT_PRIMARY", view=None)), 1_000)
    view(machine, "n1")
    web = Resource(id="web", agent_class="ocf", agent_type="Dummy", provider="heartbeat")
    machine.member.context.begin(60_000)
    failed = OperationResult(resource=web, operation="monitor", interval_ms=10, call_id=1, rc=7, status="done")
    machine.member.timeline.on_failure("n1", failed, Configuration())
    assert machine.member.timeline.phases[-1].at_ms == machine.member.context.unix_ms()


def test_the_metadata_of_a_changed_agent_is_read_again() -> None:
    machine = crmd()
    changed = AgentChanged(agent_class="ocf", provider="heartbeat", agent_type="Dummy")
    assert not sent(machine.step(Received(Local("lrmd"), changed), 2), GetMetadata), "the metadata was never loaded"
    agent = Agent("ocf", "heartbeat", "Dummy")
    machine.member.metadata.load(agent)
    (first,) = sent(machine.member.context.take(), GetMetadata)
    machine.step(Received(Local("lrmd"), Metadata(request_id=first.message.request_id, rc=1, xml="")), 2)
    (asked,) = sent(machine.step(Received(Local("lrmd"), changed), 2), GetMetadata)
    assert isinstance(asked.message, GetMetadata)
    xml = '<resource-agent><parameters><parameter name="p" reloadable="1"/></parameters><actions/></resource-agent>'
    machine.step(Received(Local("lrmd"), Metadata(request_id=asked.message.request_id, rc=0, xml=xml)), 3)
    traits = machine.member.metadata.get(agent)
    assert traits is not None and traits.parameters == ("p",)


def test_a_loss_is_not_dated_by_an_earlier_membership_doubt() -> None:
    """In a two-node cluster, a loss is not preceded by a NOT_PRIMARY event."""
    machine = crmd()
    view(machine, "n1", "n2")
    machine.step(Received(Local("ccm"), MembershipEvent(event="NOT_PRIMARY", view=None)), 1_000)
    view(machine, "n1", "n2")
    machine.step(Wall(1_000_000), 50_000)
    found = View(
        id=ViewId(instance=2, coordinator="c"), quorate=False, members=(Member(node="n1", born_on=1),), lost=("n2",)
    )
    machine.step(Received(Local("ccm"), MembershipEvent(event="INVALID", view=found)), 50_000)
    seen = next(phase for phase in machine.member.timeline.phases if phase.what == "loss-seen")
    assert seen.at_ms == machine.member.context.unix_ms()
