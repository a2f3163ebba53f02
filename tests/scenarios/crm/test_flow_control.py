# SPDX-License-Identifier: GPL-2.0-or-later
"""Bursts of actions: how many messages and writes they cost, and that they delay no recovery."""

from collections import Counter

import pytest

from ha.ccm.msg import MembershipEvent
from ha.crm import msg as crm
from ha.crm.core.dc.graph_actions import NODE_LIMIT
from ha.lib.machine import Note, Received, Remote
from tests.scenarios.crm.policy import decide
from tests.scenarios.crm.test_cluster import active_on, cluster, options
from tests.scenarios.crm.world import World

NODES = ("n1", "n2", "n3")
UNFENCED = options(stonith_enabled="false", takeover_grace="0")


class CountingWorld(World):
    """Counts the messages between crmds."""

    def __init__(self):
        super().__init__(*NODES, decide=decide)
        self.envelopes = 0
        self.contents = Counter()

    def _remote(self, source, target, message):
        self.envelopes += 1
        self.contents.update(map(type, message.messages if isinstance(message, crm.Batch) else [message]))
        super()._remote(source, target, message)


def resources(count):
    each = '<primitive id="r{}" class="ocf" provider="heartbeat" type="Dummy"/>'
    return f"<resources>{''.join(map(each.format, range(count)))}</resources>"


def idle_world(count=0):
    world = CountingWorld()
    world.configure(UNFENCED + resources(count))
    for name in NODES:
        world.start(name)
    world.agree(*NODES)
    world.settle()
    world.envelopes, world.contents, world.done_writes, world.ran = 0, Counter(), {}, []
    return world


def begin_burst(world, count):
    world.configure(UNFENCED + resources(count))
    world.run_until(lambda: world.ran)


def assert_all_run_once(world, count):
    assert [len(active_on(world, f"r{number}")) for number in range(count)] == [1] * count
    assert len(set(world.ran)) == len(world.ran)


def test_a_burst_takes_few_messages_and_few_writes():
    world = idle_world()
    begin_burst(world, 200)
    assert max(len(node.running) for node in world.nodes.values()) <= NODE_LIMIT
    world.settle()
    assert_all_run_once(world, 200)
    assert world.contents[crm.Order] == world.contents[crm.Report] == 400
    assert world.envelopes < 400
    assert len(world.done_writes) < 20


@pytest.mark.parametrize("slow", ["n1", "n2"])
def test_nothing_is_sent_twice_to_or_from_a_slow_node(slow):
    world = idle_world()
    world.sent_late_ms[slow] = 9_000
    begin_burst(world, 20)
    world.settle()
    assert_all_run_once(world, 20)
    assert world.contents[crm.Order] == world.contents[crm.Report] == 40


@pytest.mark.parametrize("direction", [("n1", "n2"), ("n2", "n1")])
def test_batches_that_were_lost_are_sent_again(direction):
    world = idle_world()
    world.cut = {direction}
    begin_burst(world, 40)
    world.run(2_000)
    world.cut = set()
    assert world.settle() < 5_000
    assert_all_run_once(world, 40)


def test_a_lost_node_is_recovered_before_a_burst_has_been_probed():
    world = idle_world(count=1)
    world.agent_ms = 300
    begin_burst(world, 300)
    world.run(100)
    world.lose("n1")
    world.run_until(lambda: active_on(world, "r0"))
    assert sum(node == "n2" for node, _ in world.ran) < 300


@pytest.mark.parametrize("is_doubt", [True, False], ids=["doubt", "new view"])
def test_held_actions_are_not_sent_once_their_view_may_have_ended(is_doubt):
    world = idle_world()
    begin_burst(world, 40)
    world.run(1)
    sent = world.contents[crm.Order]
    assert sent < 80
    if is_doubt:
        world.give("n1", "ccm", MembershipEvent(event="NOT_PRIMARY", view=None))
    else:
        world.agree(*NODES)
    world.run(0)
    assert world.contents[crm.Order] == sent
    world.give("n1", "ccm", MembershipEvent(event="NEW_MEMBERSHIP", view=world.views["n1"]), 100)
    world.settle()
    assert [len(active_on(world, f"r{number}")) for number in range(40)] == [1] * 40


@pytest.mark.heavy
def test_an_abort_skips_the_probes_that_have_not_begun():
    world = idle_world()
    world.agent_ms = 400
    begin_burst(world, 500)
    world.configure(UNFENCED + resources(0))
    world.settle()
    assert sum(node == "n2" for node, _ in world.ran) <= 3 * NODE_LIMIT


@pytest.mark.heavy
def test_all_probes_end_before_the_next_run_if_they_find_active_resources():
    world = idle_world()
    world.agent_ms = 400
    world.outcome = lambda node, operation: 0 if node == "n1" else 7
    begin_burst(world, 200)
    runs = len(world.schedules)
    world.run_until(lambda: len(world.schedules) > runs)
    assert sum(what.endswith("_monitor_0") for _, what in world.ran) == 600


def test_a_new_dc_takes_in_large_histories_one_step_at_a_time(monkeypatch):
    monkeypatch.setattr("ha.crm.core.dc.joins.RESULTS_PER_STEP", 1)
    world = idle_world(count=5)
    world.kill("n1")
    world.start("n1")
    world.settle()
    assert all(world.nodes[world.dc()].crmd.dc.joins.is_confirmed(node) for node in NODES)
    assert world.ran == []


def test_a_repeated_join_ack_does_not_fetch_the_history_again_at_once():
    world = idle_world(count=1)
    member = world.nodes["n2"].crmd.member
    ack = Received(Remote("n1", "crmd"), crm.JoinAck(view=world.views["n2"].id, term=member.role.term))
    for wait_ms, confirmations in ((0, 0), (1_000, 1), (0, 1)):
        world.run(wait_ms)
        world.step("n2", "crmd", ack)
        world.run(10)
        assert world.contents[crm.JoinConfirm] == confirmations


def test_the_actions_of_a_former_dc_are_logged_once():
    world = cluster(*NODES)
    old = world.views["n1"].id
    world.lose("n1")
    world.settle()
    stale = [crm.Order(view=old, term=1, transition_key=f"{n}:1:0:u", what=crm.Leave()) for n in range(50)]
    effects = world.nodes["n3"].crmd.step(Received(Remote("n1", "crmd"), crm.Batch(messages=stale)), world.now)
    assert [(type(each), each.text[:15]) for each in effects] == [(Note, "rejected action")]
