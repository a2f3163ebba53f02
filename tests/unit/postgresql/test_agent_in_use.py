# SPDX-License-Identifier: GPL-2.0-or-later
"""A database in use, on simulated servers: what is alive, what may delay a failover, and what is reported."""

import math

import pytest

from ha.postgresql.agent import DEGRADED, DEGRADED_PROMOTED, FAILED, NOT_RUNNING, SUCCESS
from ha.postgresql.election import Score
from tests.unit.postgresql.fake.adapters import FAIL
from tests.unit.postgresql.fake.faults import CHANGES, check_that_well_means_safe, end_faults
from tests.unit.postgresql.fake.manager import running_cluster


def seconds_until_commits(manager):
    began = manager.world.now
    manager.run(0)
    assert manager.world.commits_go_on()
    promotion = max(number for number, each in enumerate(manager.results) if each.action == "promote")
    return manager.world.now - began - sum(each.seconds for each in manager.results[promotion + 1 :])


# A server that answers is alive ---------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("node", "change", "reporter", "reason"),
    [
        ("n1", "agent refused", "n1", "cannot log in, so it cannot check the primary: no pg_hba.conf entry"),
        ("n2", "agent refused", "n2", "cannot be promoted: no pg_hba.conf entry"),
        ("n1", "no free connection", "n1", "all of max_connections are in use"),
        ("n2", "no free connection", "n2", "all of max_connections are in use"),
        ("n1", "full disk", "n1", "unavailable: the primary cannot write, because the disk"),
        ("n2", "full disk", "n2", "could not replace a lost primary: the disk"),
        ("n1", "syntax error", "n1", "would not start again: syntax error"),
        ("n2", "syntax error", "n2", "could not replace a lost primary: syntax error"),
        ("n1", "peers refused", "n2", "could not connect to the primary again: no pg_hba.conf entry"),
        ("n2", "peers refused", "n1", "could not follow n2: no pg_hba.conf entry"),
        ("n2", "peers refused", "n3", "n2: no pg_hba.conf entry"),
        ("n2", "cut", "n2", "n1: timeout expired"),
        ("n2", "pause", "n2", "the replay is paused"),
        ("n2", "blocking reader", "n2", "the replay does not advance"),
        ("n2", "cut", "n2", "receives no WAL"),
        ("n2", "no source", "n2", "primary_conninfo is also set in"),
        ("n1", "cut", "n1", "unavailable: all commits wait"),
    ],
)
def test_a_problem_is_reported_with_its_cause_stops_nothing_and_is_forgotten(node, change, reporter, reason):
    manager = running_cluster()
    CHANGES[change](manager.world[node])
    manager.run(60)
    result = manager.monitors[reporter]
    assert result.code == (DEGRADED_PROMOTED if reporter == "n1" else DEGRADED) and reason in result.reason
    end_faults(manager)
    assert manager.run(30, manager.is_well)
    assert {each.action for each in manager.results} == {"monitor"} and not manager.failures()


@pytest.mark.parametrize("size", [2, 3])
def test_only_the_primary_of_a_pair_names_the_mark_as_a_remedy_for_waiting_commits(size):
    manager = running_cluster(size)
    CHANGES["cut"](manager.world["n1"])
    manager.run(60)
    assert "all commits wait" in manager.monitors["n1"].reason
    assert ("-sole-copy --update true" in manager.monitors["n1"].reason) == (size == 2)


def test_a_replica_that_rejects_every_query_runs_on_and_can_be_restarted():
    manager = running_cluster()
    manager.world["n2"].rejects_queries = True
    manager.run(30)
    manager.banned.add("n2")
    manager.run(0)
    manager.banned.clear()
    manager.run(30)
    assert "serializable" in manager.monitors["n2"].reason and manager.world["n2"].postmaster.is_streaming
    assert not [each for each in manager.failures() if each.action != "notify"]


def test_a_long_checkpoint_does_not_fail_the_monitor_of_the_sole_copy():
    manager = running_cluster(2)
    manager.banned.add("n2")
    manager.run(0)
    manager.world["n1"].checkpoint_s = 45
    manager.banned.clear()
    manager.run(60)
    assert manager.primary == "n1" and not [each for each in manager.failures() if each.action == "monitor"]


def test_a_replica_without_wal_is_reported_although_run_is_full():
    manager = running_cluster()
    host = manager.world["n3"]
    del host.files["/run/memory"]
    host.is_run_full = host.is_cut = True
    manager.run(60)
    assert "receives no WAL" in manager.monitors["n3"].reason and manager.world.scores["n3"] == Score.NEVER


def test_a_monitor_needs_no_cib():
    manager = running_cluster()
    manager.on_step = lambda host, name: FAIL if name.startswith(("cibadmin", "crm_attribute")) else None
    assert [manager.monitor(node).code for node in ("n1", "n2")] == [DEGRADED_PROMOTED, DEGRADED]


@pytest.mark.parametrize(("change", "code"), [("crash", NOT_RUNNING), ("freeze", None)])
def test_a_primary_that_does_not_answer_is_replaced_without_fencing(change, code):
    manager = running_cluster()
    CHANGES[change](manager.world["n1"])
    assert manager.monitor("n1").code == code
    assert manager.run(30, manager.is_well) and manager.world.commits_go_on()
    assert manager.primary != "n1" and not manager.fenced


@pytest.mark.parametrize("change", ["agent refused", "freeze"])
def test_a_primary_that_cannot_be_asked_for_its_role_is_shut_down_by_its_demotion(change):
    manager = running_cluster()
    CHANGES[change](manager.world["n1"])
    assert manager.act("n1", "demote").code == SUCCESS and not manager.world["n1"].is_primary


def test_a_server_that_cannot_be_asked_does_not_count_in_an_election():
    manager = running_cluster()
    manager.world["n3"].refuses_peers = manager.world["n3"].refuses_agent = True
    manager.world["n1"].power_off()
    manager.run(30)
    assert not manager.world.primaries()


# Nothing holds up a failover that is safe -----------------------------------------------------------------------------


@pytest.mark.parametrize("changes", [("long recovery", "crash"), ("crash with subtransactions",)])
def test_a_failover_does_not_wait_for_the_recovery_of_the_former_primary(changes):
    manager = running_cluster()
    for change in changes:
        CHANGES[change](manager.world["n1"])
    manager.monitor("n1")
    assert seconds_until_commits(manager) < 5
    assert manager.run(120, manager.is_well) and len(manager.running()) == 3


def test_a_failover_waits_for_the_recovery_of_the_only_copy():
    manager = running_cluster(2)
    world = manager.world
    manager.banned.add("n2")
    manager.run(10)
    world["n1"].recovery_s = 100
    world["n1"].crash()
    manager.banned.clear()
    assert not manager.run(60, world.primaries)
    assert manager.run(90, world.commits_go_on)


def test_a_hanging_restore_command_delays_no_start_and_hardly_a_promotion():
    manager = running_cluster(has_archive=True)
    for host in manager.world.hosts.values():
        host.restore_hangs = True
    manager.world["n1"].crash()
    manager.monitor("n1")
    assert seconds_until_commits(manager) < 5 and manager.is_well()
    assert max(each.seconds for each in manager.results if each.action == "start") < 1


def test_a_switchover_does_not_wait_for_the_archiver_and_keeps_its_files():
    manager = running_cluster(has_archive=True)
    world = manager.world
    world["n1"].archiver_hangs, manager.preferred = True, "n2"
    assert seconds_until_commits(manager) < 6 and not world["n1"].saved_wal and not world["n1"].orphans
    kept = set(world["n1"].kept)
    assert kept and "the archive lacks the WAL files in /data/main.unarchived" in manager.monitors["n1"].reason
    world["n1"].archiver_hangs = False
    assert manager.run(10, manager.is_well) and kept <= world.archive.keys() and manager.primary == "n2"


@pytest.mark.parametrize("end", ["ban", "power cut"])
def test_the_files_that_a_former_primary_has_left_reach_the_archive(end):
    manager = running_cluster(has_archive=True)
    world, old = manager.world, manager.world["n1"]
    old.archiver_hangs, old.ready["waiting"] = True, world.now
    if end == "ban":
        manager.banned.add("n1")
    else:
        old.power_off()
    manager.run(0)
    old.is_on, old.archiver_hangs = True, False
    assert manager.run(20, lambda: "waiting" in world.archive) and manager.primary != "n1"


@pytest.mark.parametrize("node", ["n1", "n2"], ids=["on the primary", "on a replica"])
def test_kept_files_with_undone_writes_stay_out_of_the_archive(node):
    manager = running_cluster(has_archive=True)
    world = manager.world
    world[node].kept, world[node].undone = {"survived", "undone"}, {"undone"}
    assert manager.run(20, lambda: "survived" in world.archive) and manager.primary == "n1"
    assert "undone" not in world.archive


def test_a_stop_of_all_servers_leaves_the_unarchived_files_to_postgresql():
    manager = running_cluster(has_archive=True)
    manager.world["n1"].archiver_hangs, manager.banned = True, {"n1", "n2", "n3"}
    manager.run(0)
    assert manager.world["n1"].ready and not manager.world["n1"].kept


def test_a_switchover_waits_until_the_successor_has_the_shutdown_checkpoint():
    manager = running_cluster()
    world = manager.world
    world["n2"].stalled_until = world["n3"].stalled_until = world.now + 6
    manager.preferred = "n2"
    assert 6 <= seconds_until_commits(manager) < 8 and not world["n1"].saved_wal


def test_a_switchover_does_not_wait_long_for_the_third_server():
    manager = running_cluster()
    manager.world["n3"].stalled_until, manager.preferred = math.inf, "n2"
    assert seconds_until_commits(manager) < 6


@pytest.mark.parametrize("change", ["pause", "blocking reader"])
@pytest.mark.parametrize("node", ["n2", "n3"])
def test_a_replay_that_is_held_up_does_not_hold_up_a_failover(node, change):
    manager = running_cluster()
    CHANGES[change](manager.world[node])
    manager.world.pass_time(1)
    manager.world["n1"].power_off()
    assert seconds_until_commits(manager) < 5


@pytest.mark.parametrize(
    ("change", "limit_s"), [("freeze", 8), ("long checkpoint", 40), ("archiver hangs", 5), ("crash with an orphan", 1)]
)
def test_a_stop_ends_every_process_in_time(change, limit_s):
    manager = running_cluster(has_archive=True)
    CHANGES[change](manager.world["n1"])
    result = manager.act("n1", "stop")
    assert result.code == SUCCESS and result.seconds < limit_s
    assert not manager.world["n1"].processes() and manager.world.scores["n1"] is None


def test_a_stop_does_not_succeed_while_a_process_survives_sigkill():
    manager = running_cluster()
    manager.on_step = lambda host, name: host.orphans.add(99999)
    assert manager.act("n1", "stop").code is None


def test_a_stop_goes_on_if_the_control_file_cannot_be_read():
    manager = running_cluster()
    manager.world["n1"].checkpoint_s = 5
    manager.on_step = lambda host, name: FAIL if name.startswith("pg_controldata") else None
    assert manager.act("n1", "stop").code == SUCCESS


def test_a_start_ends_the_sessions_of_a_crashed_server():
    manager = running_cluster()
    manager.world["n2"].crash(leaves_orphan=True)
    assert manager.act("n2", "start").code == SUCCESS and manager.world["n2"].postmaster.is_streaming


def test_a_left_over_recovery_target_is_overridden():
    manager = running_cluster()
    manager.world["n2"].conf["recovery_target_time"] = "2020-01-01"
    manager.world["n2"].crash()
    assert manager.run(10, manager.is_well) and manager.world.scores["n2"] == Score.CAUGHT_UP


# The monitors prove that a failover would work ------------------------------------------------------------------------


@pytest.mark.parametrize("size", [2, 3])
def test_a_cluster_that_is_well_survives_the_loss_of_its_primary(size):
    assert check_that_well_means_safe(running_cluster(size))


def test_the_stop_of_one_replica_takes_the_others_score_at_once():
    manager = running_cluster()
    manager.banned.add("n3")
    manager.settle()
    assert manager.world.scores["n2"] == Score.NO_FAILOVER
    assert "could not replace a lost primary" in manager.monitor("n2").reason and "n3" in manager.monitors["n2"].reason
    manager.preferred = "n2"
    manager.run(0)
    assert manager.primary == "n2" and manager.world.commits_go_on()


def test_a_replica_that_lacks_the_slot_of_the_other_could_not_take_over():
    manager = running_cluster()
    world = manager.world
    world["n1"].slots.add("third")
    world["n3"].alter_system(primary_slot_name="third")
    manager.run(10)
    assert "lacks the slot third" in manager.monitors["n2"].reason and world.scores["n2"] == Score.NO_FAILOVER
    assert "would lose the replication slot third" in manager.monitors["n1"].reason


def test_a_replica_that_needs_a_higher_limit_is_restarted_once_with_it():
    manager = running_cluster()
    world = manager.world
    world["n2"].conf["max_connections"] = "200"
    world["n2"].crash()
    manager.run(10)
    manager.results.clear()
    manager.preferred = "n2"
    assert manager.run(30, manager.is_well) and manager.primary == "n2"
    assert [(each.node, each.code) for each in manager.failures()] == [("n1", FAILED), ("n3", FAILED)]
    assert all("higher max_connections" in each.reason for each in manager.failures())
    assert check_that_well_means_safe(manager)
