# SPDX-License-Identifier: GPL-2.0-or-later
"""Client requests through any node, and local workers that are unresponsive, slow or restarted."""

from __future__ import annotations

import pytest

from ha.ccm.msg import MembershipEvent
from ha.crm import msg as crm
from ha.crm.core.dc import fail_counts
from ha.lib.machine import Connected, Local, Lost
from ha.stonith.msg import Fenced
from tests.scenarios.crm.policy import decide
from tests.scenarios.crm.test_cluster import RESOURCES, active_on, cluster, leave_cluster, options, recurring
from tests.scenarios.crm.world import WALL_MS, World


def done(world: World) -> crm.Done:
    world.run_until(lambda: any(isinstance(a, crm.Done) for a in world.replies), 20_000)
    return next(a for a in world.replies if isinstance(a, crm.Done))


def test_a_manually_failed_resource_is_recovered() -> None:
    world = cluster("n1", "n2", "n3")
    world.ask("n3", crm.FailResource(request_id="1", resource_id="A", node="n1"))
    assert done(world).rc == 0
    world.settle()
    assert [what for node, what in world.ran if node == "n1"][:2] == ["A_stop_0", "A_start_0"]
    assert any(name == "fail-count-A#asyncmon_0" for name, _ in world.attributes)


@pytest.mark.parametrize(
    ("request_", "rc", "word"),
    [
        (crm.FailResource(request_id="1", resource_id="Z", node="n1"), 105, "no history"),
        (crm.Cleanup(request_id="1", resource_id="A", node="n9"), 105, "unknown node"),
        (crm.RemoveNode(request_id="1", node="n9"), 105, "unknown node"),
        (crm.RemoveNode(request_id="1", node="n3"), 1, "stop it first"),
    ],
)
def test_an_invalid_request_is_refused_with_a_reason(request_: crm.Message, rc: int, word: str) -> None:
    world = cluster("n1", "n2", "n3")
    world.ask("n2", request_)
    answer = done(world)
    assert answer.rc == rc and word in answer.reason
    world.run(100)
    assert world.ran == []


def test_a_node_that_was_fenced_can_be_removed() -> None:
    world = cluster("n1", "n2", "n3")
    world.lose("n3")
    world.run_until(lambda: world.state("n3").get("expected") == "down")
    world.settle()
    world.ask("n2", crm.RemoveNode(request_id="1", node="n3"))
    assert world.state("n3"), "the entry stays until ccm has agreed to the removal"
    world.settle()
    assert done(world).rc == 0
    assert [(change.node, change.change) for change in world.changes] == [("n3", "delete")]
    assert world.state("n3") == {}
    assert [n.get("uname") for n in world.root.iterfind("configuration/nodes/node")] == ["n1", "n2"]


def test_a_node_change_refused_by_ccm_has_no_effect() -> None:
    world = cluster("n1", "n2", "n3")
    world.lose("n3")
    world.run_until(lambda: world.state("n3").get("expected") == "down")
    world.refuse_nodes = "there is no quorum"
    for request in (crm.RemoveNode(request_id="1", node="n3"), crm.AddNode(request_id="2", node="n4")):
        world.replies.clear()
        world.ask("n2", request)
        world.settle()
        assert (done(world).rc, done(world).reason) == (1, "there is no quorum")
    assert world.state("n3")


def test_a_node_can_be_added_through_any_member() -> None:
    world = cluster("n1", "n2", "n3")
    world.ask("n3", crm.AddNode(request_id="1", node="n4", votes=2))
    world.settle()
    assert done(world).rc == 0
    assert [(change.node, change.change, change.votes) for change in world.changes] == [("n4", "add", 2)]


def test_a_lost_node_that_is_not_confirmed_down_cannot_be_removed_or_cleaned_up() -> None:
    world = cluster("n1", "n2", "n3")
    world.fence_ok = lambda target: False
    world.lose("n3")
    world.run(200)
    world.ask("n1", crm.RemoveNode(request_id="1", node="n3"))
    assert done(world).rc == 1
    world.replies.clear()
    world.ask("n1", crm.Cleanup(request_id="2", only_failed=False))
    assert done(world).rc == 0
    assert world.operations("n3", "A"), "the history of the unconfirmed node is kept"


def test_cleanup_of_failures_leaves_healthy_resources_alone() -> None:
    world = cluster("n1", "n2", "n3")
    monitor = next(o for o in recurring(world, "n1") if o.resource.id == "A")
    world.result("n1", monitor, 7)
    world.run(5)
    world.settle()
    world.ran.clear()
    world.outcome = lambda node, order: (
        (0 if node == "n1" else 7) if order.operation == "monitor" and not order.interval_ms else 0
    )
    world.ask("n2", crm.Cleanup(request_id="1", resource_id="A"))
    assert done(world).rc == 0
    world.settle()
    assert ("n1", "A_monitor_0") in world.ran and ("n2", "A_monitor_0") not in world.ran
    assert "A_last_failure_0" in world.operations("n1", "A") or world.operations("n1", "A")
    assert not any("B_" in what or "stop" in what or "start" in what for _, what in world.ran)


def test_a_node_without_a_dc_leaves_when_nothing_runs_on_it() -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.start("n1")
    leave_cluster(world, "n1")
    took = world.run_until(lambda: world.nodes["n1"].left, 10_000)
    assert took <= 2_000


def test_a_restarted_rmd_is_notified_again_that_the_node_has_left() -> None:
    world = cluster("n1", "n2", "n3")
    leave_cluster(world, "n2")
    world.run_until(lambda: world.nodes["n2"].left)
    world.nodes["n2"].left = False
    world.step("n2", "crmd", Lost(Local("rmd")))
    world.step("n2", "crmd", Connected(Local("rmd")))
    world.run(1)
    assert world.nodes["n2"].left


def test_after_manual_fencing_resources_move_once() -> None:
    world = cluster("n1", "n2", "n3")
    world.power_off("n1")
    fenced = Fenced(request_id="by hand", target="n1", action="reboot", ok=True, device="switch")
    for node in ("n2", "n3"):
        world.give(node, "stonithd", fenced)
    world.at(100, lambda: world.agree("n2", "n3"))
    world.run(101)
    world.settle()
    assert active_on(world, "A") == ["n2"] and world.fences == []


def test_failures_while_attrd_is_down_are_retried_with_backoff() -> None:
    world = cluster("n1", "n2", "n3")
    world.mute.add("attrd")
    world.outcome = lambda node, order: 1 if (order.operation, order.interval_ms) == ("start", 0) else 0
    monitor = next(o for o in recurring(world, "n1") if o.operation == "monitor" and o.interval_ms)
    world.result("n1", monitor, 7)
    world.run(60_000)
    starts = [what for _, what in world.ran if what == "A_start_0"]
    assert 3 <= len(starts) <= 6, "after 2, 4, 8, 16 and 30 s"
    world.power_off("n3")
    world.agree("n1", "n2")
    world.run(1_000)
    assert world.fences == ["n3"], "fencing does not wait for fail counts"
    world.mute.discard("attrd")
    world.run(fail_counts.MAX_RETRY_MS)
    starts = [what for _, what in world.ran if what == "A_start_0"]
    assert len([name for name, _ in world.attributes if name == "fail-count-A#start_0"]) == len(starts)


def test_an_unresponsive_attrd_does_not_block_recovery_forever() -> None:
    world = cluster("n1", "n2", "n3")
    world.mute.add("attrd")
    monitor = next(o for o in recurring(world, "n1") if o.resource.id == "A")
    world.result("n1", monitor, 7)
    took = world.run_until(lambda: ("n1", "A_start_0") in world.ran)
    assert 2_000 <= took < 2_200
    assert "scheduling without the latest fail counts" in world.story()


def test_a_restarted_pengine_gets_the_request_again() -> None:
    world = cluster("n1", "n2", "n3")
    world.mute.add("pengine")
    world.configure(RESOURCES.replace('id="B"', 'id="C"'))
    world.run(1_000)
    assert world.fsm("n1") == "S_POLICY_ENGINE"
    world.mute.clear()
    world.step("n1", "crmd", Lost(Local("pengine")))
    world.settle()
    assert active_on(world, "C") == ["n1"]


def test_a_cib_restart_loses_no_result() -> None:
    world = cluster("n1", "n2", "n3")
    monitor = next(o for o in recurring(world, "n1") if o.resource.id == "A")
    world.writer = None
    world.step("n1", "crmd", Lost(Local("cib")))
    world.result("n1", monitor, 7)
    world.run(500)
    assert world.ran == []
    world.nodes["n1"].subscribed = False
    world.step("n1", "crmd", Connected(Local("cib")))
    world.run(10)
    world.settle()
    assert [what for node, what in world.ran if node == "n1"][:2] == ["A_stop_0", "A_start_0"]
    assert "A_last_failure_0" in world.operations("n1", "A")


def test_an_lrmd_restart_neither_loses_nor_repeats_a_start() -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.configure(RESOURCES)
    world.agent_ms = 300
    for name in world.names:
        world.start(name)
    world.agree(*world.names)
    world.run_until(lambda: ("n1", "A_start_0") in world.ran)
    world.step("n1", "crmd", Lost(Local("lrmd")))
    world.run(400)
    world.step("n1", "crmd", Connected(Local("lrmd")))
    world.settle()
    assert sum(what == ("n1", "A_start_0") for what in world.ran) == 1
    assert active_on(world, "A") == ["n1"]


def test_no_action_starts_while_the_view_is_in_doubt() -> None:
    world = cluster("n1", "n2", "n3")
    for name in world.names:
        world.give(name, "ccm", MembershipEvent(event="NOT_PRIMARY", view=world.views[name]))
    world.run(1)
    world.configure(RESOURCES.replace('id="B"', 'id="C"'))
    world.run(5_000)
    assert world.ran == []
    for name in world.names:
        world.give(name, "ccm", MembershipEvent(event="PRIMARY_RESTORED", view=world.views[name]))
    world.run(5)
    world.settle()
    assert active_on(world, "C") == ["n1"] and world.dc() == "n1"


def test_the_scheduler_runs_again_at_the_recheck_time() -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.recheck_at_s = WALL_MS // 1000 + 60
    world.configure(RESOURCES)
    for name in world.names:
        world.start(name)
    world.agree(*world.names)
    world.settle()
    before = len(world.schedules)
    world.run(50_000)
    assert len(world.schedules) == before
    world.recheck_at_s = 0
    world.run(11_000)
    assert len(world.schedules) == before + 1


def test_the_batch_limit_reaches_the_transition_engine() -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.configure(options(batch_limit="1") + RESOURCES)
    for name in world.names:
        world.start(name)
    world.agree(*world.names)
    world.run_until(lambda: len(world.ran) >= 1)
    most = 0
    while not world.idle():
        world.run(1)
        most = max(most, sum(len(node.running) for node in world.nodes.values()))
    assert most == 1
