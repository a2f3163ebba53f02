# SPDX-License-Identifier: GPL-2.0-or-later
"""A roll spares a database: it takes the primary's node last, and waits for the replicas."""

import itertools

import pytest
from msgspec.structs import replace

from ha.admin.roll.job import Job
from ha.admin.roll.run import Roll
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.problems import error, warning
from tests.unit.roll.world import BOOT_S, Killed, World

REBOOT = Job(("patch",), reboot=True, timeout_s=600)
NODES = ("n1", "n2", "n3")


def world_with(nodes=NODES, **primaries):
    world = World(nodes)
    world.primaries.update(primaries)
    return world


def plan_of(world, job=REBOOT):
    return Roll(world, world, world, world).plan(job)


@pytest.mark.parametrize("job", [REBOOT, Job(("patch",))], ids=["reboot", "reload"])
@pytest.mark.parametrize("nodes", [NODES[:2], NODES])
def test_a_database_switches_over_once_and_onto_a_patched_node_wherever_the_roll_is_typed(job, nodes):
    for primary, own in itertools.product(nodes, nodes):
        world = world_with(nodes, db=primary)
        world.own = own
        planned = plan_of(world, job).order
        assert world.roll(job, on=own)
        assert world.did("command") == list(planned) and planned[-1] == primary
        assert len(world.did("promote")) == 1 and (world.standby, world.load()) == (set(), None)


@pytest.mark.parametrize("nodes", [NODES[:2], NODES])
def test_a_roll_that_is_killed_after_any_change_continues_on_any_node_with_one_switchover(nodes):
    for count, second in itertools.product(range(1, 50), nodes):
        world = world_with(nodes, db="n2")
        world.state["changes_left"] = count
        try:
            world.roll(REBOOT)
        except Killed:
            world.sleep(BOOT_S)
            if second in world.stopped:
                continue
            assert world.roll(REBOOT, on=second)
        assert world.boots == dict.fromkeys(nodes, 1) and world.did("reboot")[-1] == "n2"
        assert len(world.did("promote")) == 1 and (world.standby, world.load()) == (set(), None)
    assert world.state["changes_left"] > 0


def test_a_promotion_that_moves_during_the_roll_changes_the_order():
    world = world_with(db="n1")
    world.on_command = lambda node: world.primaries.update({"db": "n3"} if node == "n2" else {})
    world.roll(REBOOT)
    assert world.did("reboot") == ["n2", "n1", "n3"] and len(world.did("promote")) == 1


def test_of_two_primaries_the_one_that_would_move_to_the_other_comes_last():
    world = world_with(a="n2", b="n3")
    world.next_primaries["a"] = ["n3", "n1"]
    assert plan_of(world).order == ("n1", "n3", "n2")
    world.roll(REBOOT)
    assert world.did("reboot") == ["n1", "n3", "n2"] and world.did("promote") == ["n1", "n3"]


def test_a_second_switchover_that_no_order_avoids_is_announced():
    assert [each for each in plan_of(world_with(NODES[:2], a="n1", b="n2")).warnings if "twice" in each] == [
        "b may switch over twice: without n2, it is promoted on n1, which comes later"
    ]


@pytest.mark.parametrize("job", [replace(REBOOT, this_node_last=True), Job(("patch",), in_place=True)])
def test_this_node_comes_last_on_request_and_in_place(job):
    world = world_with(db="n2")
    plan = plan_of(world, job)
    assert plan.successor.later == () and not any("comes last" in each for each in plan.warnings)
    assert world.roll(job) and world.did("command") == ["n3", "n2", "n1"]


@pytest.mark.parametrize("nodes", [NODES[:2], NODES])
def test_a_second_switchover_for_this_nodes_sake_is_announced_with_both_ways_out(nodes):
    job = replace(REBOOT, this_node_last=True)
    (warning,) = (each for each in plan_of(world_with(nodes, db="n2"), job).warnings if "twice" in each)
    assert warning.endswith("run the command on the primary's node n2, or with --primary-last")
    for plan in (plan_of(world_with(nodes, db="n1"), job), plan_of(world_with(nodes, db="n2"))):
        assert not any("twice" in each for each in plan.warnings)


def test_no_second_switchover_is_announced_if_this_node_cannot_be_promoted():
    world = world_with(db="n2")
    world.current_at["n1"], world.next_primaries["db"] = 10_000, ["n3"]
    assert not any("twice" in each for each in plan_of(world, replace(REBOOT, this_node_last=True)).warnings)


def test_two_primaries_keep_their_order_when_this_node_comes_last():
    world = world_with(a="n2", b="n3")
    world.next_primaries["a"] = ["n3", "n1"]
    assert world.roll(replace(REBOOT, this_node_last=True)) and world.did("reboot") == ["n3", "n2", "n1"]


def test_this_node_comes_last_if_only_it_reaches_the_primarys_node():
    def choose(candidates, later=()):
        if later:
            raise ClientError(Exit.UNAVAILABLE, "n3 cannot reach n2: Permission denied\n", "Use ssh.")
        return candidates[0]

    world = world_with(db="n2")
    world.choose = choose
    assert plan_of(world).warnings[0].startswith("n1 comes last, because n3 cannot reach n2: Permission denied. To")
    assert world.roll(REBOOT) and world.did("reboot") == ["n3", "n2", "n1"]


def test_a_handover_that_the_successor_has_not_taken_up_is_a_recorded_failure():
    def refuse(*_arguments):
        raise ClientError(Exit.UNAVAILABLE, "no result")

    world = world_with(NODES[:2], db="n1")
    world.hand_over = refuse
    with pytest.raises(ClientError):
        world.roll(REBOOT)
    assert world.load().failure == "stopped before n1: no result"


@pytest.mark.parametrize(("stale", "done_before"), [("n2", ["n2"]), ("n1", [])], ids=["replica", "primary"])
def test_a_roll_that_begins_during_a_resync_leaves_the_only_current_copy(stale, done_before):
    world = world_with(NODES[:2], db="n1")
    world.stale_until[stale] = 1000
    with pytest.raises(ClientError, match=r"after 600 s, n. has the only current copy of db"):
        world.roll(REBOOT, accept_problems=True)
    assert world.did("standby").count(stale) == len(world.did("standby")) and world.did("reboot") == done_before
    assert world.roll(REBOOT) and world.did("reboot") == ["n2", "n1"]


def test_a_successor_that_is_lost_during_the_roll_is_a_recorded_failure():
    def choose(candidates, later=()):
        if world.did("reboot"):
            raise ClientError(Exit.UNAVAILABLE, "n3 cannot reach n1")
        return candidates[0]

    world = world_with(db="n2")
    world.choose = choose
    with pytest.raises(ClientError):
        world.roll(REBOOT)
    assert world.load().failure == "stopped before n1, n2: n3 cannot reach n1" and world.standby == set()


def test_the_next_node_waits_until_the_replica_has_caught_up():
    world = world_with(NODES[:2], db="n1")
    world.resync_s = 300
    world.on_command = lambda node: world.log.append(("time", world.monotonic()))
    world.roll(REBOOT)
    first, second = world.did("time")
    assert second - first >= 300


def test_only_a_wait_that_has_timed_out_is_given_up_with_the_problems():
    world = world_with(NODES[:2], db="n1")
    world.resync_s = 10_000
    world.on_command = lambda node: world.troubles.append(("operation-failed", "web", "start", "n2"))
    with pytest.raises(ClientError, match="a new problem"):
        world.roll(REBOOT)
    with pytest.raises(ClientError, match="at n2: after 600 s, fewer instances of db can be promoted") as failure:
        world.roll(REBOOT, accept_problems=True)
    assert failure.value.code == Exit.TIMEOUT and world.did("reboot") == ["n2"]
    world.resync_s = 0
    assert world.roll(REBOOT, accept_problems=True) and world.did("reboot") == ["n2", "n1"]


def test_a_new_problem_ends_the_wait_for_a_replica():
    world = world_with(NODES[:2], db="n1")
    world.resync_s = 10_000
    world.errors_on = lambda node: world.troubles.extend([("disk-failed",)] * (world.monotonic() > 100)) or []
    with pytest.raises(ClientError, match="a new problem"):
        world.roll(REBOOT)
    assert world.monotonic() < 200


def test_the_last_replica_is_announced_before_the_roll_and_before_its_standby(capsys):
    assert not plan_of(world_with(db="n1")).warnings
    world = world_with(NODES[:2], db="n1")
    (warning,) = plan_of(world).warnings
    assert warning.startswith("the only replica of db that can be promoted is on n2.")
    world.roll(REBOOT)
    assert warning in capsys.readouterr().out.splitlines()[0]


def reporting_world(resync_s):
    """Return a world whose database reports problems while a node is away or catches up, and for 15 s longer."""
    world = world_with(db="n1")
    world.resync_s, of_nodes = resync_s, world.problems

    def problems():
        is_short = world.standby or any(0 < at_s > world.monotonic() - 15 for at_s in world.current_at.values())
        reported = [
            warning("resource-degraded", ["db", "n3"], "db is degraded on n3: it lacks another replica"),
            error("resource-unavailable", ["db", "n1"], "db is unavailable on n1: commits wait"),
        ]
        return of_nodes() + reported * bool(is_short)

    world.problems = problems
    return world


@pytest.mark.parametrize("resync_s", [1, 300])
def test_what_an_agent_reports_until_its_replicas_have_caught_up_does_not_stop_the_roll(resync_s, capsys):
    world = reporting_world(resync_s)
    assert world.roll(REBOOT) and len(world.did("reboot")) == 3
    assert world.monotonic() <= 3 * (BOOT_S + resync_s + 15 + 2)
    assert capsys.readouterr().out.count("still waiting: db is unavailable on n1") == (3 if resync_s > 20 else 0)


def test_a_replica_that_never_catches_up_is_reported_with_its_agents_reason():
    with pytest.raises(ClientError, match="than before; db is degraded on n3: it lacks another replica"):
        reporting_world(10_000).roll(REBOOT)


def test_what_an_agent_still_reports_after_the_catching_up_stops_the_roll():
    world = world_with(db="n1")
    world.on_command = lambda node: world.troubles.append(("resource-unavailable", "db", "n1"))
    with pytest.raises(ClientError, match="at n2: a new problem"):
        world.roll(REBOOT)
