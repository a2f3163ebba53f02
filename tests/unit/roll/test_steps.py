# SPDX-License-Identifier: GPL-2.0-or-later
"""The order of a roll's steps, its failures, and its continuation."""

import itertools
import random
import string

import pytest
from msgspec.structs import replace

from ha.admin.roll.job import Job
from ha.admin.roll.run import Roll
from ha.admin.roll.steps import PROMOTION_GRACE_S, Steps
from ha.client.errors import ClientError
from ha.client.problems import error
from ha.client.rehearsal.stop_resets import Resets
from ha.client.source.roll_record import NodeProgress, Record, newest_record
from tests.unit.roll.world import BOOT_S, Killed, World

REBOOT = Job(("patch",), reboot=True, ready="caught-up", timeout_s=60)
ORDER = ["n2", "n3", "n1"]


def random_words(_text):
    return " ".join("".join(random.choices(string.ascii_lowercase, k=9)) for _ in range(5))


def failing_on(name):
    def command(node):
        if node == name:
            raise ClientError(1, "the command failed\nits output")

    return command


def test_a_roll_that_is_killed_after_any_change_reboots_each_node_once():
    for count in itertools.count(1):
        world = World()
        world.state["changes_left"] = count
        try:
            world.roll(REBOOT)
            break
        except Killed:
            world.sleep(BOOT_S)
        current = world.load().current
        assert world.roll(REBOOT, on="n2" if current and current.node != "n2" else "n3")
        assert world.boots == dict.fromkeys(ORDER, 1) and set(world.did("ready")) == set(ORDER)
        assert (world.standby, world.stopped, world.load()) == (set(), set(), None)
    assert count > 30 and world.did("command") == world.did("reboot") == ORDER


@pytest.mark.parametrize(
    ("second", "commands"), [(REBOOT, ["n2", "n3", "n1"]), (Job(("other",), reboot=True), ["n2", "n3", "n2", "n1"])]
)
def test_only_the_same_command_skips_the_nodes_that_are_done(second, commands):
    world = World()
    world.on_command = failing_on("n3")
    with pytest.raises(ClientError, match=r"(?s)stopped at n3.*n3 stays in standby"):
        world.roll(REBOOT)
    assert world.load().failure == "stopped at n3: the command failed" and world.did("reboot") == ["n2"]
    world.on_command = failing_on(None)
    world.roll(second)
    assert world.did("command") == commands and world.standby == set()


def test_the_operators_standby_stays():
    world = World()
    world.standby.add("n3")
    world.roll(Job(reboot=True))
    assert world.standby == {"n3"} and world.did("reboot") == ORDER


def test_a_service_that_needs_one_node_allows_only_a_roll_in_place():
    world = World()
    world.obstacles["n1"] = ["web would be stopped"]
    with pytest.raises(ClientError, match="without n1: web would be stopped"):
        world.roll(REBOOT)
    assert world.log == []
    world.roll(Job(in_place=True))
    assert world.did("reload") == ORDER and world.did("standby") == []


@pytest.mark.parametrize(
    ("event", "message", "rebooted"),
    [
        (lambda world: world.obstacles.update(n3=["web would be stopped"]), "at n3: a service would stay", ["n2"]),
        (lambda world: world.stopped.add("n3"), "at n2: not online: n3", []),
    ],
)
def test_what_happens_during_a_command_is_noticed_before_the_next_reboot(event, message, rebooted):
    world = World()
    world.on_command = lambda node: event(world)
    with pytest.raises(ClientError, match=message):
        world.roll(REBOOT)
    assert world.did("reboot") == rebooted


def test_an_unknown_promotion_needs_the_option_that_the_refusal_names():
    world = World()
    world.unknown_promotions["n2"] = ["db"]
    with pytest.raises(ClientError, match=r"(?s)whether db would be promoted without n2.*add --assume-promotion"):
        world.roll(REBOOT)
    assert world.log == []
    world.roll(replace(REBOOT, assume_promotion=True))
    assert world.did("reboot") == ORDER


def test_a_reboot_that_ends_fencing_needs_force():
    world = World()
    world.unfenceable["n2"] = ["n3 could no longer be fenced"]
    with pytest.raises(ClientError, match=r"(?s)while n2 reboots, n3 could no longer be fenced.*--force"):
        world.roll(REBOOT)
    assert world.log == []
    world.roll(replace(REBOOT, force=True))
    assert world.did("reboot") == ORDER


def test_the_standby_ends_if_an_assumed_promotion_does_not_come():
    world = World()
    world.unknown_promotions["n2"] = ["db"]
    world.needed.add("n2")
    with pytest.raises(ClientError, match="not taken over: "):
        world.roll(replace(REBOOT, assume_promotion=True, timeout_s=600))
    assert world.standby == set() and world.did("command") == [] and world.monotonic() >= PROMOTION_GRACE_S


def test_a_service_that_starts_nowhere_else_gets_its_node_back():
    world = World()
    world.needed.add("n2")
    with pytest.raises(ClientError, match="not taken over: "):
        world.roll(REBOOT)
    assert world.standby == set() and world.did("command") == []


@pytest.mark.parametrize("sentence", [str, random_words, lambda _: "always the same"])
def test_a_new_problem_stops_every_run_until_it_is_accepted(sentence):
    world = World()
    world.sentence = sentence
    world.troubles.append(("no-fencing",))
    world.roll(Job(in_place=True))
    world.on_command = lambda node: world.troubles.append(("operation-failed", "web", "start", "n2"))
    for _ in range(2):
        with pytest.raises(ClientError, match="a new problem has appeared: ") as failure:
            world.roll(REBOOT)
        assert failure.value.remedy == "If that is acceptable, add --accept-problems."
    assert world.did("reboot") == ["n2"]
    world.roll(REBOOT, accept_problems=True)
    assert world.did("reboot") == ORDER


def test_an_error_that_shows_only_on_the_rolled_node_stops_the_roll():
    world = World()
    world.errors_on = lambda node: [error("disk-unwritable", [node], "the disk is full")] * world.boots[node]
    with pytest.raises(ClientError, match="at n2: a new problem has appeared: "):
        world.roll(REBOOT)
    assert world.did("reboot") == ["n2"]


def test_no_command_runs_on_a_node_on_which_a_resource_is_still_active():
    world = World()
    world.active_on = lambda node: ["web"]
    with pytest.raises(ClientError, match="web is still active on n2"):
        world.roll(REBOOT)
    assert world.did("command") == []


@pytest.mark.parametrize(
    ("method", "result", "message"),
    [
        ("boot_id", "same", "n2 has not rebooted"),
        ("is_booting", True, "n2 is still booting"),
        ("start", None, "not joined"),
    ],
)
def test_a_node_that_does_not_return_stops_the_roll(method, result, message):
    world = World()
    setattr(world, method, lambda node: result)
    with pytest.raises(ClientError, match=f"stopped at n2: after 60 s, .*{message}"):
        world.roll(REBOOT)
    assert (world.did("command"), world.did("start"), world.standby) == (["n2"], [], {"n2"})


def test_a_node_stays_in_the_cluster_while_its_reboot_is_inhibited():
    world = World()
    world.inhibited_until["n2"] = 100
    with pytest.raises(ClientError, match="after 60 s, the reboot of n2 is inhibited by backup"):
        world.roll(REBOOT)
    assert world.did("stop") == []
    assert world.roll(REBOOT) and world.did("command") == world.did("reboot") == ORDER


def test_a_roll_warns_of_the_reset_of_a_node_that_it_reboots():
    world = World()
    world.resets["n3"] = Resets("n3 is reset")
    assert Roll(world, world, world, world).plan(REBOOT).warnings == ("n3 is reset",)
    assert world.roll(REBOOT)


@pytest.mark.parametrize("is_known_before", [True, False])
def test_no_node_is_rebooted_if_that_gets_another_reset(is_known_before):
    world = World()
    world.on_command = lambda node: world.resets.update(n2=Resets("n1 is reset", ("n1",)))
    if is_known_before:
        world.on_command("n2")
    with pytest.raises(ClientError, match="n1 is reset"):
        world.roll(REBOOT)
    assert (world.did("stop"), world.did("command")) == ([], [] if is_known_before else ["n2"])
    assert world.roll(replace(REBOOT, reboot=False))


def test_an_abandoned_roll_names_its_standby_and_the_next_takes_all_nodes():
    world = World()
    world.on_command = failing_on("n3")
    with pytest.raises(ClientError):
        world.roll(REBOOT)
    assert Roll(world, world, world, world).abandon() == ["n3"]
    assert Roll(world, world, world, world).plan(REBOOT).order == tuple(ORDER)


@pytest.mark.parametrize(
    "record", [None, Record("another job"), Record(REBOOT.digest, current=NodeProgress("n3"))], ids=repr
)
def test_no_node_is_begun_unless_the_record_allows_it(record):
    world = World()
    world.state["record"] = record
    with pytest.raises(ClientError, match="stopped before n2"):
        Steps(REBOOT, world, world, print, world).roll_node("n2")
    assert world.log == []


def test_a_roll_continues_without_the_failed_node_once_that_is_deleted():
    world = World()
    world.on_command = failing_on("n3")
    with pytest.raises(ClientError):
        world.roll(REBOOT)
    world.names.remove("n3")
    world.standby.clear()
    assert world.roll(REBOOT) and world.did("reboot") == ["n2", "n1"] and world.load() is None


def test_the_next_node_waits_for_the_ready_command():
    world = World()
    world.lag.update(n2=3, n3=1000)
    with pytest.raises(ClientError, match="stopped at n3: after 60 s, it lags"):
        world.roll(REBOOT)
    assert world.did("ready").count("n2") == 4 and world.did("reboot") == ["n2", "n3"]


@pytest.mark.parametrize(
    ("names", "stopped", "can_reboot", "message"),
    [(ORDER, {"n3"}, True, "not online: n3"), (["n1"], set(), True, "only node"), (ORDER, set(), False, "--root")],
)
def test_a_refusal_changes_nothing(names, stopped, can_reboot, message):
    world = World(names)
    world.stopped, world.can_reboot = stopped, can_reboot
    with pytest.raises(ClientError, match=message):
        world.roll(REBOOT)
    assert world.log == []


def test_the_last_written_record_counts():
    old, new = Record("job", 1), Record("job", 2, done=("n2",))
    assert newest_record([old.to_text(), None, new.to_text(), old.to_text()]) == new
    with pytest.raises(ClientError, match="#roll is invalid"):
        newest_record(["on"])
