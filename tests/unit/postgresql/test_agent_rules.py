# SPDX-License-Identifier: GPL-2.0-or-later
"""The seven rules of ha/postgresql/__init__.py, on simulated servers. The fake checks each commit and promotion too."""

import math

import pytest

from ha.postgresql.agent import DEGRADED, FAILED, FAILED_PROMOTED, PROMOTED, SUCCESS
from ha.postgresql.election import Score
from tests.unit.postgresql.fake.adapters import CRASH_MIDWAY, FAIL, FAIL_MIDWAY
from tests.unit.postgresql.fake.faults import check_recovery, copy, crash_in_a_record, promote_by_hand
from tests.unit.postgresql.fake.manager import running_cluster


def leave_behind(world, node):
    """Let the other two servers acknowledge commits that this one lacks."""
    world[node].stalled_until = math.inf
    assert world.commits_go_on()
    world[node].stalled_until = 0


def promote(manager, node):
    """Order a promotion, whatever the scores are."""
    return manager.act(node, "promote", notify_active_uname=" ".join(manager.running()), notify_promote_uname=node)


def remove_wal(manager):
    """Let the primary write on, and remove all but its latest WAL."""
    manager.world.pass_time(60)
    primary = manager.world[manager.primary]
    primary.kept_records = 3
    primary.postmaster.write("checkpoint")


def rewinds(world):
    return [name for name, host in world.hosts.items() if host.saved_wal]


# 1. A commit waits for one replica ------------------------------------------------------------------------------------


def test_commits_need_one_replica():
    manager = running_cluster()
    for node, goes_on in (("n2", True), ("n3", False)):
        manager.banned.add(node)
        manager.run(20)
        assert manager.world.commits_go_on() == goes_on
    assert manager.primary == "n1" and not manager.failures()


def test_a_weak_value_in_the_files_has_no_effect():
    manager = running_cluster()
    manager.world["n1"].alter_system(synchronous_commit="off")
    manager.world["n2"].is_cut = manager.world["n3"].is_cut = True
    assert not manager.world.commits_go_on()


def test_a_replica_with_overridden_confirmers_is_not_promoted():
    manager = running_cluster()
    manager.world["n2"].alter_system(synchronous_standby_names="")
    manager.world["n1"].power_off()
    manager.run(30)
    assert manager.primary == "n3" and manager.world.commits_go_on()
    assert "synchronous_standby_names is also set in" in manager.monitors["n2"].reason
    assert manager.world.scores["n2"] == Score.NEVER


@pytest.mark.parametrize("noticed_by", ["monitor", "demote"])
def test_the_successor_gets_the_writes_of_a_primary_with_overridden_confirmers(noticed_by):
    manager = running_cluster()
    world = manager.world
    world["n1"].alter_system(synchronous_standby_names="")
    world["n1"].is_cut = True
    world.pass_time(1)
    last = world.unprotected["n1"][-1]
    if noticed_by == "monitor":
        assert manager.monitor("n1").code == FAILED_PROMOTED and world.marks == {"n1"}
    else:
        manager.preferred = "n2"
    manager.run(0)
    assert world.marks == {"n1"} and not world.primaries()
    world["n1"].is_cut = False
    assert manager.run(60, world.commits_go_on)
    assert manager.primary != "n1" and world[manager.primary].has(*last)


# 2. A promotion needs all servers but one -----------------------------------------------------------------------------


def test_a_successor_that_is_behind_first_fetches_the_last_writes():
    manager = running_cluster()
    leave_behind(manager.world, "n2")
    manager.world["n1"].power_off()
    assert not manager.world["n2"].has(*manager.world.acknowledged[-1])
    manager.run(0)
    assert manager.primary == "n2" and manager.world.commits_go_on() and not manager.failures()


def test_a_successor_that_cannot_fetch_them_is_not_promoted():
    manager = running_cluster()
    leave_behind(manager.world, "n2")
    manager.world["n2"].stalled_until = math.inf
    manager.world["n1"].power_off()
    assert "cannot fetch the last writes from n3" in promote(manager, "n2").reason
    assert not manager.world.primaries()


def test_a_preferred_server_that_lacks_removed_wal_is_never_promoted():
    """As Pacemaker does, this manager demotes the primary for a server that has no score yet."""
    manager = running_cluster(2)
    manager.banned.add("n1")
    manager.run(10)
    remove_wal(manager)
    manager.banned, manager.preferred = set(), "n1"
    manager.run(30)
    assert manager.primary == "n2" and manager.world.commits_go_on() and manager.world.scores["n1"] == Score.NEVER
    manager.world["n1"].crash()
    manager.run(30)
    assert manager.primary == "n2" and manager.world.commits_go_on() and manager.world.scores["n1"] == Score.NEVER
    assert not [each for each in manager.results if (each.node, each.action) == ("n1", "promote")]


def test_one_server_of_three_is_not_promoted_until_a_second_answers():
    manager = running_cluster()
    world = manager.world
    leave_behind(world, "n2")
    world["n1"].power_off()
    world["n3"].is_cut = True
    manager.run(60)
    assert not manager.primary and "may be only on n1 and n3" in manager.monitors["n2"].reason
    world["n3"].is_cut = False
    assert manager.run(30, world.commits_go_on)


def test_the_database_returns_with_two_servers_after_a_power_cut_of_all():
    manager = running_cluster()
    leave_behind(manager.world, "n2")
    for host in manager.world.hosts.values():
        host.power_off()
    manager.settle()
    manager.world["n2"].is_on = manager.world["n3"].is_on = True
    assert manager.run(30, manager.world.commits_go_on) and manager.primary == "n3"


def test_two_promotions_at_one_lsn_differ_even_with_an_archive():
    manager = running_cluster(has_archive=True)
    world = manager.world
    world["n2"].archiver_hangs = world["n2"].refuses_peers = True
    manager.preferred = "n2"
    manager.settle()
    assert manager.primary == "n2"
    for _ in range(1000):
        world["n2"].postmaster.write("bulk load")
    world["n2"].power_off()
    manager.settle()
    assert manager.primary == "n1" and world.commits_go_on()
    world["n1"].power_off()
    world["n2"].is_on, world["n2"].refuses_peers = True, False
    manager.run(30)
    check_recovery(manager)


def test_a_timeline_that_only_its_former_primary_has_does_not_block_an_election():
    manager = running_cluster()
    world = manager.world
    world["n2"].refuses_peers, manager.preferred = True, "n2"
    manager.settle()
    world["n2"].power_off()
    manager.run(30)
    assert world.commits_go_on()
    for host in world.hosts.values():
        host.power_off()
    check_recovery(manager)


def test_the_marked_one_of_two_servers_wins_against_a_timeline_that_it_has_never_followed():
    manager = running_cluster(2)
    world = manager.world
    world["n2"].refuses_peers, manager.preferred = True, "n2"
    manager.settle()
    world["n2"].power_off()
    manager.run(30)
    assert world.marks == {"n1"} and world.commits_go_on()
    world["n1"].crash()
    world["n2"].is_on, world["n2"].refuses_peers = True, False
    manager.monitor("n1")
    check_recovery(manager)


# 3. A server connects only to a primary that has all of its WAL -------------------------------------------------------


def test_a_crashed_primary_starts_without_a_connection_and_is_rewound():
    manager = running_cluster()
    world = manager.world
    world["n1"].power_off()
    unacknowledged = world["n1"].wal[-1]
    manager.run(0)
    world["n1"].is_on = True
    assert manager.run(0, manager.is_well) and not manager.failures()
    assert world["n1"].postmaster.is_streaming and unacknowledged in world["n1"].saved_wal


def test_a_running_replica_that_has_diverged_confirms_nothing_and_is_restarted():
    manager = running_cluster()
    world = manager.world
    old = world["n1"]
    for _ in range(100):
        old.postmaster.write("bulk load")
    old.crash()
    old.is_cut = True
    manager.run(20)
    assert manager.primary not in (None, old.name) and old.postmaster
    old.is_cut = False
    assert "needs a restart to be rewound" in manager.monitor(old.name).reason
    assert not old.postmaster.source
    assert manager.run(20, manager.is_well) and old.saved_wal


def test_a_switchover_needs_no_rewind():
    manager = running_cluster()
    manager.preferred = "n3"
    assert manager.run(0, manager.is_well) and manager.primary == "n3"
    assert not rewinds(manager.world) and not manager.failures()


def test_half_a_record_is_no_divergence():
    manager = running_cluster()
    crash_in_a_record(manager.world["n1"])
    manager.world["n1"].power_off()
    manager.world["n2"].postmaster.has_half_record = False
    manager.run(0)
    assert manager.world.commits_go_on() and not rewinds(manager.world) and not manager.failures()


def return_diverged(manager):
    """Let n1 fail as the primary, and switch it on again. Its next start needs a rewind."""
    host = manager.world["n1"]
    host.power_off()
    manager.run(0)
    host.is_on = True
    return host


@pytest.mark.parametrize("fault", [FAIL_MIDWAY, CRASH_MIDWAY])
def test_an_interrupted_rewind_keeps_the_server_from_starting(fault):
    manager = running_cluster()
    old = return_diverged(manager)
    manager.on_step = lambda host, name: fault if name == "pg_rewind --target-pgdata" else None
    manager.act("n1", "start")
    old.is_on = True
    assert old.is_inconsistent and "an interrupted rewind" in manager.act("n1", "start").reason and not old.postmaster


def test_the_recovery_before_a_rewind_removes_no_wal():
    manager = running_cluster()
    manager.world["n1"].kept_records = 3
    manager.world.pass_time(60)
    return_diverged(manager)
    assert manager.run(10, manager.is_well) and rewinds(manager.world) == ["n1"] and not manager.failures()


@pytest.mark.parametrize("fault", [None, CRASH_MIDWAY])
def test_a_rewound_server_keeps_its_own_settings(fault):
    manager = running_cluster()
    for name, host in manager.world.hosts.items():
        host.alter_system(cluster_name=name)
    old = return_diverged(manager)
    manager.on_step = lambda host, name: fault if name.endswith("--dry-run") else None
    manager.act("n1", "start")
    old.is_on, manager.on_step = True, None
    assert manager.run(10, manager.is_well) and old.saved_wal and old.altered == {"cluster_name": "n1"}


@pytest.mark.parametrize(
    ("obstacle", "reason"),
    [({"unwritable_file": "/data/main/base"}, "cannot write /data/main/base"), ({"rewind_s": 160}, "not end in time")],
)
def test_a_rewind_that_cannot_finish_does_not_begin(obstacle, reason):
    manager = running_cluster()
    old = return_diverged(manager)
    vars(old).update(obstacle)
    result = manager.act("n1", "start")
    assert reason in result.reason and "ha-postgresql copy" not in result.reason and not old.is_inconsistent
    old.end_faults()
    assert manager.run(10, manager.is_well) and old.saved_wal


def test_a_server_is_not_rewound_if_it_could_not_follow_afterwards():
    manager = running_cluster()
    old = return_diverged(manager)
    wal = list(old.wal)
    remove_wal(manager)
    assert "has removed WAL that it would need" in manager.act("n1", "start").reason and old.wal == wal


# 4. A primary commits alone only while it is marked -------------------------------------------------------------------


@pytest.mark.parametrize(("lost", "survivor"), [("n1", "n2"), ("n2", "n1")])
def test_the_last_of_two_servers_is_marked_until_the_other_has_caught_up(lost, survivor):
    manager = running_cluster(2)
    world = manager.world
    world[lost].power_off()
    manager.run(0)
    assert world.marks == {survivor} and world.commits_go_on()
    world[lost].is_on = True
    assert manager.run(20, manager.is_well) and not world.marks
    world[lost].is_cut = True
    assert not world.commits_go_on()


def test_commits_wait_if_the_mark_cannot_be_written():
    manager = running_cluster(2)
    manager.on_step = lambda host, name: FAIL if "sole-copy" in name else None
    manager.world["n2"].power_off()
    manager.run(20)
    assert not manager.world.commits_go_on() and manager.monitors["n1"].reason.startswith("unavailable: ")


def test_the_mark_stays_while_the_replica_lacks_the_earlier_commits():
    manager = running_cluster(2)
    manager.banned.add("n2")
    manager.run(10)
    manager.world["n2"].stalled_until = math.inf
    manager.banned.clear()
    manager.run(10)
    assert manager.world.marks == {"n1"} and manager.world.scores["n2"] == Score.NEVER


@pytest.mark.parametrize("returning", ["n1", "n2"])
def test_a_replica_that_cannot_follow_the_marked_primary_promises_no_failover(returning):
    """The status counts on a positive score, so that must end before the replica's next monitor."""
    manager = running_cluster(2)
    world = manager.world
    manager.banned.add("n2")
    manager.run(10)
    if returning == "n1":
        world["n1"].power_off()
        manager.banned.clear()
        manager.run(30)
    world["n1"].is_on = True
    manager.banned.clear()
    world["n1"].refuses_replication = True
    manager.settle()
    assert manager.primary == "n1" and world.marks == {"n1"} and world.scores["n2"] == Score.NEVER
    assert "cannot follow n1" in manager.monitor("n2").reason


def test_no_other_server_is_promoted_without_the_marked_one():
    manager = running_cluster(2)
    world = manager.world
    manager.banned.add("n2")
    manager.run(10)
    world["n1"].power_off()
    manager.banned.clear()
    manager.run(30)
    assert not manager.primary and "n1 has committed without a replica" in promote(manager, "n2").reason
    world["n1"].is_on = True
    assert manager.run(30, world.commits_go_on)


@pytest.mark.parametrize("has_answered", [False, True])
def test_a_stale_server_whose_cib_lacks_the_mark_is_not_promoted(has_answered):
    manager = running_cluster(2)
    world = manager.world
    manager.banned.add("n1")
    manager.run(30)
    if has_answered:
        world["n1"].stalled_until, manager.banned = math.inf, set()
        manager.run(0)
    world["n2"].power_off()
    world.marks.clear()
    manager.banned, manager.preferred = set(), "n1"
    manager.run(30)
    assert not world.primaries() and world.scores["n1"] == Score.NEVER
    assert promote(manager, "n1").code == FAILED and not world.primaries()


@pytest.mark.parametrize("marks", ["", "n1"])
def test_a_server_whose_data_was_replaced_by_a_new_database_is_not_promoted(marks):
    manager = running_cluster(2)
    world = manager.world
    manager.banned = {"n1", "n2"}
    manager.run(0)
    world["n1"].system, world["n1"].refuses_peers, world.marks = "empty", True, set(marks.split())
    manager.banned, manager.preferred = set(), "n1"
    manager.run(30)
    assert not world.primaries() and "another database than before" in promote(manager, "n1").reason
    assert not any("ha-postgresql copy" in each.reason for each in manager.results if each.node == "n2")


# 5. A stray does not count, and is never rewound ----------------------------------------------------------------------


@pytest.mark.parametrize("has_archive", [False, True])
def test_a_server_promoted_by_hand_becomes_a_replica_that_keeps_its_data(has_archive):
    manager = running_cluster(has_archive=has_archive)
    world = manager.world
    promote_by_hand(world["n2"])
    world.pass_time(1)
    wal = list(world["n2"].wal)
    manager.run(20)
    assert manager.primary == "n1" and not world["n2"].is_primary and world["n2"].wal[: len(wal)] == wal
    assert "outside the cluster" in manager.monitors["n2"].reason and world.scores["n2"] == Score.NEVER
    world["n1"].power_off()
    manager.run(30)
    assert not manager.primary and not rewinds(world)
    check_recovery(manager)


def test_a_promotion_by_hand_just_before_the_clusters_is_refused():
    manager = running_cluster()
    manager.world["n1"].power_off()
    promote_by_hand(manager.world["n2"])
    assert "outside the cluster" in promote(manager, "n2").reason and manager.world.scores["n2"] is None


def test_a_replica_counts_if_the_new_primary_is_lost_before_any_monitor():
    manager = running_cluster(has_archive=True)
    world = manager.world
    world["n1"].power_off()
    manager.settle()
    assert manager.primary == "n2" and world.commits_go_on()
    world["n2"].power_off()
    world["n1"].is_on = True
    manager.run(60)
    assert not any("outside the cluster" in each.reason for each in manager.results)
    assert manager.primary == "n3"


# 6. A copy is promoted only after it has streamed ---------------------------------------------------------------------


def test_copies_that_have_never_streamed_wait_for_a_mark():
    manager = running_cluster()
    world = manager.world
    copy(manager, "n2")
    copy(manager, "n3")
    world["n1"].power_off()
    manager.run(40)
    assert not manager.primary and "has never streamed" in promote(manager, "n2").reason
    world.mark("n2")
    assert manager.run(30, world.commits_go_on) and manager.primary == "n2"


def test_a_copy_that_has_streamed_is_promoted():
    manager = running_cluster()
    copy(manager, "n2")
    manager.run(0)
    manager.world["n1"].power_off()
    manager.run(0)
    assert manager.primary == "n2" and manager.world.commits_go_on()


# 7. A server counts only after it has replayed its own WAL ------------------------------------------------------------


def test_a_promotion_waits_for_a_restarted_replica_that_has_the_last_writes():
    manager = running_cluster()
    world = manager.world
    leave_behind(world, "n2")
    world["n1"].power_off()
    world["n3"].crash()
    world["n3"].recovery_s = 100
    assert manager.act("n3", "start").code == SUCCESS and world["n3"].postmaster.phase == "ready"
    assert promote(manager, "n2").code == promote(manager, "n3").code == FAILED
    assert manager.monitor("n3").code == DEGRADED and world.scores["n3"] == Score.NEVER
    assert manager.run(150, world.commits_go_on) and manager.monitors[manager.primary].code == PROMOTED
