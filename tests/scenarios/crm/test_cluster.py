# SPDX-License-Identifier: GPL-2.0-or-later
"""Scenarios for three crmds: startup, node loss with and without fencing, DC loss, shutdown and failures."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.crm import msg as crm
from ha.crm.core.member.election import CANDIDATE_WAIT_MS
from ha.crm.core.member.shutdown import Phase
from ha.lrm.msg import RunOperation
from tests.scenarios.crm.policy import Plan, decide
from tests.scenarios.crm.world import World, leave_cluster

RESOURCES = (
    '<resources><primitive id="A" class="ocf" provider="heartbeat" type="Dummy"/>'
    '<primitive id="B" class="ocf" provider="heartbeat" type="Dummy"/></resources>'
)


def options(**values: str) -> str:
    pairs = "".join(f'<nvpair id="o-{k}" name="{k.replace("_", "-")}" value="{v}"/>' for k, v in values.items())
    return f'<crm_config><cluster_property_set id="cib-bootstrap-options">{pairs}</cluster_property_set></crm_config>'


def cluster(*names: str, configuration: str = RESOURCES) -> World:
    world = World(*names, decide=decide)
    world.configure(configuration)
    for name in names:
        world.start(name)
    world.agree(*names)
    world.settle()
    world.ran.clear()
    return world


def active_on(world: World, resource: str) -> list[str]:
    """Return the nodes on which the resource is active, according to the lrmds."""
    where = {}
    for name, node in world.nodes.items():
        table = node.lrm.get(resource, {})
        last = max((r for r in table.values() if r.interval_ms == 0), key=lambda r: r.call_id, default=None)
        where[name] = last is not None and last.operation == "start" and last.rc == 0
    return [name for name, active in where.items() if active]


def test_at_startup_the_oldest_node_becomes_dc_and_resources_start() -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.configure(RESOURCES)
    for name in world.names:
        world.start(name)
    world.agree("n1", "n2", "n3")
    took = world.settle()
    assert took < 200, world.story()
    assert world.dc() == "n1"
    assert [world.fsm(n) for n in world.names] == ["S_IDLE", "S_NOT_DC", "S_NOT_DC"]
    assert active_on(world, "A") == ["n1"]
    for name in world.names:
        state = world.state(name)
        assert (state["in_ccm"], state["crmd"], state["join"], state["expected"]) == (
            "true",
            "online",
            "member",
            "member",
        )
    assert world.root.get("have-quorum") == "1" and world.root.get("dc-uuid") == "1"
    nodes = world.root.findall("configuration/nodes/node")
    assert [(n.get("id"), n.get("uname")) for n in nodes] == [("1", "n1"), ("2", "n2"), ("3", "n3")]
    assert set(world.operations("n1", "A")) == {"A_last_0", "A_monitor_10000"}
    assert world.operations("n2", "A")["A_last_0"]["rc-code"] == "7"
    start = world.operations("n1", "A")["A_last_0"]
    assert start["operation"] == "start" and start["transition-magic"] == "0:0;" + start["transition-key"]
    assert start["op-secure-params"] == " passwd " and start["op-force-restart"] == " passwd  state "


def test_a_node_without_an_id_gets_the_lowest_free_number_and_the_others_keep_theirs() -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.configure('<nodes><node id="n1" uname="n1"/><node id="1" uname="n3"/></nodes>')
    for name in world.names:
        world.start(name)
    world.agree("n1", "n2", "n3")
    world.settle()
    nodes = world.root.findall("configuration/nodes/node")
    assert sorted((str(n.get("uname")), n.get("id")) for n in nodes) == [("n1", "n1"), ("n2", "2"), ("n3", "1")]
    assert {name: world.state(name)["id"] for name in world.names} == {"n1": "n1", "n2": "2", "n3": "1"}


def test_an_idle_cluster_schedules_only_at_the_recheck_interval() -> None:
    world = cluster("n1", "n2", "n3")
    before = len(world.schedules)
    world.run(14 * 60_000)
    assert len(world.schedules) == before
    world.run(2 * 60_000)
    assert len(world.schedules) == before + 1, "the recheck interval is fifteen minutes"
    assert world.ran == []


def test_a_lost_node_is_fenced_before_its_resources_move() -> None:
    world = cluster("n1", "n2", "n3")
    world.lose("n1")
    assert world.run_until(lambda: ("n2", "A_start_0") in world.ran) < 50 + 40, world.story()
    assert world.fences == ["n1"]
    world.settle()
    assert world.dc() == "n2"
    state = world.state("n1")
    assert (state["in_ccm"], state["crmd"], state["join"], state["expected"]) == ("false", "offline", "down", "down")
    assert world.operations("n1", "A") == {}
    assert world.confirmed.count("n1") >= 1


def test_failed_fencing_blocks_recovery_and_is_retried() -> None:
    world = cluster("n1", "n2", "n3")
    world.fence_ok = lambda target: len(world.fences) > 3
    world.lose("n1")
    world.run(400)
    assert world.fences.count("n1") == 2 and world.ran == [], "one immediate retry, then back-off"
    world.settle()
    assert ("n2", "A_start_0") in world.ran
    assert world.fences.count("n1") == 4


def test_without_fencing_recovery_waits_for_the_takeover_grace() -> None:
    world = cluster("n1", "n2", "n3", configuration=options(stonith_enabled="false") + RESOURCES)
    world.lose("n3")
    world.settle()
    assert world.state("n3")["in_ccm"] == "true"
    world.lose("n1")
    begun = world.now
    world.run(21_900)
    assert not any("start" in what for _, what in world.ran)
    world.run_until(lambda: ("n2", "A_start_0") in world.ran) if world.views["n2"].quorate else None
    assert world.now - begun >= 21_900


def test_the_grace_is_the_skew_and_the_longest_chain_of_stops() -> None:
    world = cluster("n1", "n2", "n3", configuration=options(stonith_enabled="false") + RESOURCES)
    world.lose("n1", quorate=True)
    took = world.run_until(lambda: ("n2", "A_start_0") in world.ran)
    assert 23_500 <= took < 23_700, "2 x deadtime + a hung worker + 20 s of one stop (A and B are not ordered)"
    assert world.state("n1")["in_ccm"] == "false"


def test_a_zero_grace_recovers_immediately_with_a_warning() -> None:
    world = cluster("n1", "n2", "n3", configuration=options(stonith_enabled="false", takeover_grace="0") + RESOURCES)
    world.lose("n1")
    assert world.run_until(lambda: ("n2", "A_start_0") in world.ran) <= 30
    assert "takeover-grace=0 without fencing" in world.story()


def test_a_node_that_returns_within_the_grace_keeps_its_resources() -> None:
    world = cluster("n1", "n2", "n3", configuration=options(stonith_enabled="false") + RESOURCES)
    world.agree("n1", quorate=True)
    world.agree("n2", "n3", quorate=True)
    world.run(5_000)
    world.agree("n1", "n2", "n3")
    world.run(40_000)
    assert active_on(world, "A") == ["n1"]
    assert not any("A_st" in what for _, what in world.ran)


def test_a_clean_shutdown_needs_no_fencing_and_no_grace() -> None:
    world = cluster("n1", "n2", "n3")
    leave_cluster(world, "n1")
    world.run_until(lambda: world.nodes["n1"].left)
    assert active_on(world, "A") == ["n2"] and active_on(world, "B") == ["n2"]
    assert world.fsm("n1") == "S_TERMINATE"
    world.views.pop("n1")
    world.agree("n2", "n3", left=("n1",))
    world.settle()
    assert world.fences == [] and world.dc() == "n2"
    assert world.state("n1")["expected"] == "down" and world.state("n1")["in_ccm"] == "false"


def test_a_node_leaves_only_when_its_lrm_reports_nothing_active() -> None:
    """The DC may have missed a start, and every peer would trust the leave message."""
    world = cluster("n1", "n2", "n3")
    started = world.nodes["n1"].lrm["A"]["start", 0]
    world.nodes["n3"].lrm["A"] = {("start", 0): replace(started, user_data="9:9:0:x", call_id=9)}
    leave_cluster(world, "n3")
    world.run(20_000)
    assert "allows: A is still active" in world.story()
    assert ("n3", "A_stop_0") in world.ran
    assert world.nodes["n3"].left and world.nodes["n3"].nothing_runs and active_on(world, "A") == ["n1"]


def test_a_dc_without_resources_shuts_down() -> None:
    """Its transition ends before its LRM has confirmed that nothing is active."""
    world = cluster("n1", "n2", "n3", configuration="<resources/>")
    leave_cluster(world, "n1")
    world.run(1_000)
    assert world.nodes["n1"].left and world.nodes["n1"].nothing_runs


@pytest.mark.parametrize("node", ["n1", "n2"], ids=["the DC", "another"])
def test_a_shutdown_that_times_out_does_not_claim_that_nothing_runs(node: str) -> None:
    world = cluster("n1", "n2", "n3", configuration=options(shutdown_escalation="5s") + RESOURCES)
    world.decide = lambda root: Plan().graph()  # the shutdown is never allowed
    leave_cluster(world, node)
    world.run(6_000)
    assert world.nodes[node].left and not world.nodes[node].nothing_runs


def test_an_approved_shutdown_needs_no_fencing_if_the_leave_message_is_lost() -> None:
    world = cluster("n1", "n2", "n3")
    leave_cluster(world, "n3")
    world.run_until(lambda: world.nodes["n3"].left)
    world.run(2)  # its reply to the shutdown request has arrived
    world.lose("n3")
    world.run(5)
    world.settle()
    assert world.fences == [] and world.state("n3")["in_ccm"] == "false"
    assert "n3 has shut down cleanly" in world.story()


def test_a_lost_node_that_returns_without_a_crmd_is_not_treated_as_cleanly_down() -> None:
    world = cluster("n1", "n2", "n3")
    world.fence_ok = lambda target: False
    world.lose("n3")
    world.run(200)
    world.agree("n1", "n2", "n3")
    world.run(1_500)
    state = world.state("n3")
    assert (state["in_ccm"], state["join"], state["expected"]) == ("true", "down", "member")


def test_the_node_with_the_oldest_feature_set_becomes_dc() -> None:
    """Rolling upgrade: n2 and n3 still run the old release. n1 is the oldest member and is already upgraded."""
    world = World("n1", "n2", "n3", decide=decide)
    world.feature_sets = {"n2": "3.9.10", "n3": "3.9.10"}
    world.configure(RESOURCES)
    for name in world.names:
        world.start(name)
    world.agree("n1", "n2", "n3")
    world.settle()
    assert world.dc() == "n2"
    world.lose("n2")
    world.settle()
    assert world.dc() == "n3"


@pytest.mark.parametrize("old", [("n1",), ("n3",), ("n1", "n2"), ("n2", "n3")])
def test_a_node_too_old_for_the_cib_never_becomes_dc(old: tuple[str, ...]) -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.feature_sets, world.too_old = dict.fromkeys(old, "3.9.10"), set(old)
    world.configure(RESOURCES)
    for name in world.names:
        world.start(name)
    for _ in range(2):
        world.agree("n1", "n2", "n3")
        world.run(10_000)
        assert world.dc() in set(world.names) - set(old)
        assert len(active_on(world, "A")) == 1


def test_if_all_nodes_are_too_old_for_the_cib_a_dc_is_elected_and_starts_nothing() -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.too_old = set(world.names)
    world.configure(RESOURCES)
    for name in world.names:
        world.start(name)
    world.agree("n1", "n2", "n3")
    world.run(10_000)
    assert world.dc() == "n1" and not active_on(world, "A")


def test_a_dc_hands_over_to_a_member_with_an_older_feature_set() -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.feature_sets = {"n3": "3.9.10"}
    world.configure(RESOURCES)
    world.start("n1")
    world.start("n2")
    world.agree("n1", "n2")
    world.run(10_000)
    assert world.dc() == "n1" and active_on(world, "A") == ["n1"]
    world.ran.clear()
    world.start("n3")
    world.agree("n1", "n2", "n3")
    world.settle()
    assert world.dc() == "n3"
    assert not [what for _, what in world.ran if "_start_0" in what or "_stop_0" in what]
    world.feature_sets = {}
    world.kill("n3")
    world.start("n3")
    world.settle()
    assert world.dc() in world.names


@pytest.mark.parametrize("old", [("n4",), ("n1", "n4")])
@pytest.mark.parametrize("late_ms", [3, 30])
@pytest.mark.parametrize("is_slow", [False, True])
def test_the_oldest_feature_set_wins_even_if_others_get_the_view_late(
    old: tuple[str, ...], late_ms: int, is_slow: bool
) -> None:
    """They cannot answer its query yet. If it assumed equal feature sets, each would wait for the other's offer."""
    world = World("n1", "n2", "n3", "n4", decide=decide)
    world.feature_sets = dict.fromkeys(old, "3.9.10")
    world.configure(RESOURCES)
    for name in ("n1", "n2", "n3"):
        world.start(name)
    world.agree("n1", "n2", "n3")
    world.run(10_000)
    world.view_late_ms = {"n2": late_ms}
    world.sent_late_ms = {"n2": 20} if is_slow else {}
    world.start("n4")
    world.agree(*world.names)
    world.run(CANDIDATE_WAIT_MS // 2)
    assert world.dc() == old[0]
    world.lose("n1")
    world.run(CANDIDATE_WAIT_MS // 2)
    assert world.dc() == "n4"


def test_a_failed_monitor_is_counted_and_the_resource_recovered() -> None:
    world = cluster("n1", "n2", "n3")
    monitor = next(o for o in recurring(world, "n1") if o.operation == "monitor" and o.interval_ms)
    world.result("n1", monitor, 7)
    world.run(1)
    world.settle()
    assert ("fail-count-A#monitor_10000", "fail-count-A#monitor_10000++") in world.attributes
    assert any(name == "last-failure-A#monitor_10000" for name, _ in world.attributes)
    assert [what for node, what in world.ran if node == "n1"] == ["A_stop_0", "A_start_0", "A_monitor_10000"]
    assert "A_last_failure_0" in world.operations("n1", "A")


def test_a_failure_is_recovered_while_the_cib_changes_continuously() -> None:
    """Every scheduler result is outdated before it arrives."""
    world = cluster("n1", "n2", "n3")
    monitor = next(o for o in recurring(world, "n1") if o.operation == "monitor" and o.interval_ms)
    world.never_rests = True

    def change() -> None:
        world.configure(RESOURCES)
        if world.never_rests:
            world.at(1, change)

    change()
    world.result("n1", monitor, 7)
    took_ms = world.run_until(lambda: ("n1", "A_start_0") in world.ran, limit_ms=5_000)
    assert took_ms < 1_000
    world.never_rests = False
    world.settle()
    assert active_on(world, "A") == ["n1"]


def test_a_failed_monitor_is_noticed_after_the_clock_was_set_back() -> None:
    world = cluster("n1", "n2", "n3")
    monitor = next(o for o in recurring(world, "n1") if o.resource.id == "A")
    success = int(world.operations("n1", "A")["A_monitor_10000"]["last-rc-change"])
    world.wall_ms -= 3_600_000
    world.result("n1", monitor, 7)
    world.run(2)
    assert int(world.operations("n1", "A")["A_last_failure_0"]["last-rc-change"]) == success + 1
    world.settle()
    assert ("n1", "A_start_0") in world.ran


def test_a_failed_start_moves_the_resource_to_another_node() -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.configure(RESOURCES)
    world.outcome = lambda node, order: (
        1
        if (node, order.operation, order.resource.id) == ("n1", "start", "A")
        else 7
        if order.operation == "monitor" and not order.interval_ms
        else 0
    )
    for name in world.names:
        world.start(name)
    world.agree("n1", "n2", "n3")
    world.settle()
    assert active_on(world, "A") == ["n2"]
    assert ("fail-count-A#start_0", "INFINITY") in world.attributes
    assert sum(1 for what in world.ran if what == ("n1", "A_start_0")) == 1, "not tried again where it failed"


def test_a_joining_node_is_probed() -> None:
    world = World("n1", "n2", "n3", decide=decide)
    world.configure(RESOURCES)
    for name in ("n1", "n2"):
        world.start(name)
    world.agree("n1", "n2")
    took = world.settle()
    assert took >= 5_000, "the third is waited for until initdead"
    world.start("n3")
    world.agree("n1", "n2", "n3")
    world.settle()
    assert world.dc() == "n1"
    assert ("n3", "A_monitor_0") in world.ran
    assert world.state("n3")["join"] == "member"


def test_a_cold_start_does_not_fence_a_slightly_late_node() -> None:
    world = cluster("n1", "n2", "n3")
    for name in world.names:  # the whole cluster loses power; its stored status shows all nodes as members
        world.power_off(name)
    world.run(1_000)
    for name in ("n1", "n2"):
        world.start(name)
    world.agree("n1", "n2")
    world.run(3_000)
    assert world.fences == []
    world.start("n3")
    world.agree("n1", "n2", "n3")
    world.run(10)
    world.settle()
    assert world.fences == [] and len(active_on(world, "A")) == 1


def test_a_cold_start_fences_a_node_that_never_joins() -> None:
    world = cluster("n1", "n2", "n3")
    for name in world.names:
        world.power_off(name)
    for name in ("n1", "n2"):
        world.start(name)
    world.agree("n1", "n2")
    took = world.run_until(lambda: world.fences == ["n3"])
    assert 4_900 <= took <= 5_100, "initdead"


def test_a_partition_without_quorum_elects_a_dc_and_stops_everything() -> None:
    world = cluster("n1", "n2", "n3", configuration=options(stonith_enabled="false") + RESOURCES)
    world.agree("n1", quorate=False)
    world.run_until(lambda: ("n1", "B_stop_0") in world.ran)
    assert world.root.get("have-quorum") == "0"
    assert world.nodes["n1"].crmd is not None and world.nodes["n1"].crmd.member.role.is_dc


def test_of_two_nodes_the_one_that_fences_gains_quorum() -> None:
    world = cluster("n1", "n2")
    world.lose("n1", quorate=False)
    world.run_until(lambda: ("n2", "A_start_0") in world.ran)
    assert world.fences == ["n1"] and world.confirmed == ["n1"]
    assert world.root.get("have-quorum") == "1"
    world.settle()


def test_of_two_nodes_the_former_dc_fences_first() -> None:
    world = cluster("n1", "n2")
    world.agree("n1", quorate=False)
    world.agree("n2", quorate=False)
    world.fence_ok = lambda target: True
    world.run_until(lambda: world.confirmed.count("n2") > 0)
    shooter = next(line for line in world.story().splitlines() if "fencing n2" in line)
    assert " n1 crmd" in shooter
    assert not any("stop" in what for _, what in world.ran), "nothing is stopped during the fencing race"


def recurring(world: World, name: str) -> list[RunOperation]:
    """Recurring operations as the lrmd of the node has them."""
    return [
        RunOperation(
            resource=r.resource,
            operation=r.operation,
            interval_ms=r.interval_ms,
            timeout_ms=20_000,
            parameters=r.parameters,
            meta=r.meta,
            user_data=r.user_data,
        )
        for table in world.nodes[name].lrm.values()
        for r in table.values()
        if r.interval_ms
    ]


def test_the_state_can_be_queried_on_every_node() -> None:
    world = cluster("n1", "n2", "n3")
    world.ask("n2", crm.GetState(request_id="1"))
    world.ask("n2", crm.GetState(request_id="2", node="n1"))
    world.ask("n2", crm.GetState(request_id="3", node="n9"))
    world.run(10)
    answers = {a.request_id: a for a in world.replies if isinstance(a, crm.State)}
    assert (answers["1"].fsm, answers["1"].dc) == ("S_NOT_DC", "n1")
    assert (answers["2"].fsm, answers["2"].idle, answers["2"].node) == ("S_IDLE", True, "n1")
    assert answers["3"].fsm == ""


def test_cleanup_deletes_the_history_and_probes_again() -> None:
    world = cluster("n1", "n2", "n3")
    world.ask("n3", crm.Cleanup(request_id="1", resource_id="A", only_failed=False))
    world.run_until(lambda: any(isinstance(a, crm.Done) and a.rc == 0 for a in world.replies))
    world.outcome = lambda node, order: (
        (0 if node == "n1" else 7) if order.operation == "monitor" and not order.interval_ms else 0
    )
    world.settle()
    assert {("n1", "A_monitor_0"), ("n2", "A_monitor_0"), ("n3", "A_monitor_0")} <= set(world.ran)
    assert not any("start" in what or "stop" in what for _, what in world.ran)


def test_the_recovery_timeline_is_available_on_every_node() -> None:
    world = cluster("n1", "n2", "n3")
    world.lose("n1")
    world.run(1)
    world.settle()
    world.ask("n3", crm.WatchTimeline(request_id="1"))
    world.run(10)
    told = next(a for a in world.replies if isinstance(a, crm.Timeline))
    words = [p.what for p in told.phases]
    for earlier, later in (
        ("loss-seen", "view-agreed"),
        ("view-agreed", "decided"),
        ("decided", "fencing"),
        ("fencing", "fenced"),
        ("fenced", "started"),
        ("started", "done"),
    ):
        assert words.index(earlier) < words.index(later), words
    assert [p.at_ms for p in told.phases] == sorted(p.at_ms for p in told.phases)


def test_permission_for_a_dc_to_leave_does_not_carry_over_to_the_next_view() -> None:
    """After a brief partition it is DC again and starts a resource. The world checks that its leave is clean."""
    world = cluster("n1", "n2", "n3", configuration=options(stonith_enabled="false") + RESOURCES)
    dc = world.nodes["n1"].crmd
    assert dc is not None
    world.agent_ms = 300
    leave_cluster(world, "n1")
    world.run_until(lambda: dc.member.shutdown.phase is Phase.ALLOWED)
    world.run(20)
    world.cut = {("n1", "n2"), ("n1", "n3"), ("n2", "n1"), ("n3", "n1")}
    world.agree("n1")
    world.agree("n2", "n3")
    world.mute.add("attrd")  # it cannot write across the partition, nor until half a second after nodes joined
    world.run(700)
    world.cut = set()
    world.agree("n1", "n2", "n3")
    more = RESOURCES.replace(
        "</resources>", '<primitive id="C" class="ocf" provider="heartbeat" type="Dummy"/></resources>'
    )
    world.configure(options(stonith_enabled="false") + more)
    world.run_until(lambda: ("n1", "C_start_0") in world.ran, 5_000)
    world.mute.clear()
    world.run(5_000)
