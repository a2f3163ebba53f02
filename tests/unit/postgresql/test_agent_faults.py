# SPDX-License-Identifier: GPL-2.0-or-later
"""Faults at every step of the agent's actions, and random sequences of faults. The fake checks the promises."""

import functools
import itertools
import random
import re

import pytest

from tests.unit.postgresql.fake.adapters import CRASH_MIDWAY, FAIL, FAIL_MIDWAY, HANG, KILL
from tests.unit.postgresql.fake.faults import CHANGES, check_recovery, check_that_well_means_safe, end_faults
from tests.unit.postgresql.fake.manager import running_cluster

OF_STEPS = (FAIL, HANG, KILL, FAIL_MIDWAY, CRASH_MIDWAY)
FAULTS = (*OF_STEPS, *CHANGES)
ACTIONS = ("start", "stop", "promote", "demote", "monitor", "pre-promote", "post-promote", "post-start", "post-stop")


def switchover(manager):
    manager.preferred = "n2"


def crash(manager):
    """The successor is behind, if there is a third server, and fetches from the restarted former primary."""
    world = manager.world
    world["n2"].stalled_until = world.now + 1.005 if len(world.hosts) == 3 else 0
    world.pass_time(1)
    world["n1"].crash()
    manager.monitor("n1")


def power_cut(manager):
    manager.world["n1"].power_off()


def rewind(manager):
    power_cut(manager)
    manager.settle()
    manager.world["n1"].is_on = True


def switchover_without_login(manager):
    manager.world["n1"].refuses_agent = True
    switchover(manager)


def power_cut_during_recovery(manager):
    """Only the replica that restarts has the last writes."""
    world = manager.world
    world["n2"].stalled_until = world.now + 1.005
    world.pass_time(1)
    world["n1"].power_off()
    world["n3"].crash()
    world["n3"].recovery_s = 20
    manager.monitor("n3")


def restart_of_replica(manager):
    manager.banned.add("n2")
    manager.settle()
    manager.banned.clear()


STORIES = [(story, size) for story in (switchover, crash, power_cut, rewind, restart_of_replica) for size in (3, 2)]
STORIES += [(switchover_without_login, 3), (power_cut_during_recovery, 3)]


def strike(host, fault):
    """Apply a change by hand, or return the fault of the step itself."""
    if fault not in CHANGES:
        return fault
    CHANGES[fault](host)
    return None


@functools.cache
def steps_of(story, size):
    """Return the story's steps by their numbers, without the repeats of a step in one action."""
    manager, steps, first = running_cluster(size, has_archive=True), [], {}
    manager.on_step = lambda host, name: steps.append((len(manager.results), manager.action, name))
    story(manager)
    manager.run(0)
    for number, step in enumerate(steps):
        first.setdefault(step, number)
    return {number: step[1:] for step, number in first.items()}


def play(story, size, number, fault, victim):
    """Inject a fault before a step. A change by hand hits the victim, or else the node that takes the step."""
    manager, numbers = running_cluster(size, has_archive=True), itertools.count()

    def on_step(host, _name):
        return strike(manager.world.hosts.get(victim, host), fault) if next(numbers) == number else None

    manager.on_step = on_step
    try:
        story(manager)
        manager.run(0)
        assert next(numbers) > number
        check_that_well_means_safe(manager)
        check_recovery(manager)
    except AssertionError as error:
        error.add_note(f"play{story.__name__, size, number, fault, victim}, at {steps_of(story, size)[number]}")
        raise


@pytest.mark.parametrize("action", ACTIONS)
def test_the_promises_hold_after_a_fault_at_any_step_of_an_action(action):
    """Each kind of step gets one fault, in one of the stories that have it."""
    places = {}
    for story, size in STORIES:
        for number, (each, step) in steps_of(story, size).items():
            if each == action:
                places.setdefault(re.sub(r"\d+", "", step), []).append((story, size, number))
    assert places
    for step, found in places.items():
        chance = random.Random(action + step)
        fault = chance.choice(chance.choice((OF_STEPS, FAULTS)))
        play(*chance.choice(found), fault, chance.choice((None, None, "n1", "n2", "n3")))


@pytest.mark.parametrize("fault", [FAIL_MIDWAY, CRASH_MIDWAY])
def test_the_promises_hold_if_a_rewind_or_a_promotion_ends_in_the_middle_of_a_step(fault):
    changing = ("pg_rewind", "postgres --single", "write main.rewinding", "remove main.rewinding", "set own", "put own")
    found = {
        number: step
        for number, (_, step) in steps_of(rewind, 3).items()
        if step.startswith(changing) or "pg_promote" in step
    }
    assert all(any(step.startswith(each) for step in found.values()) for each in changing)
    for number in found:
        play(rewind, 3, number, fault, None)


@pytest.mark.release  # The gate has the sample above.
@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize(("story", "size"), STORIES)
def test_the_promises_hold_after_each_fault_at_each_step(story, size, fault):
    for number in steps_of(story, size):
        play(story, size, number, fault, (None, "n1", None, "n2", None, "n3")[number % 6])


def play_sequence(manager, chance, events):
    """Mix the operator's commands and losses of the primary with faults that strike at random steps."""
    world, nodes, pending = manager.world, list(manager.world.hosts), []

    def on_step(host, name):
        if not pending or chance.random() > 0.01:
            return None
        node, fault = pending.pop()
        events.append(f"{fault} for {node} at {manager.action} on {host.name}: {name}")
        return strike(world[node], fault)

    manager.on_step = on_step
    for _ in range(chance.randint(2, 5)):
        node, event = chance.choice(nodes), chance.choice(("move", "ban", "repair", "crash", "power cut", "wait"))
        events.append(f"{event} {node}")
        pending.append((chance.choice(nodes), chance.choice(FAULTS)))
        if event == "move":
            manager.preferred = node
        elif event == "ban":
            manager.banned ^= {node}
        elif event == "repair":
            end_faults(manager)
        elif event in CHANGES:
            CHANGES[event](world[manager.primary or node])
        manager.run(chance.choice((0, 10)))
    pending.clear()
    check_that_well_means_safe(manager)
    check_recovery(manager)


@pytest.mark.parametrize(
    "seeds",
    [range(100), pytest.param(range(100, 3000), marks=pytest.mark.release)],  # The gate has the first seeds.
    ids=["sample", "all"],
)
def test_the_promises_hold_after_a_random_sequence_of_faults(seeds):
    for seed in seeds:
        chance, events = random.Random(seed), []
        try:
            play_sequence(running_cluster(chance.choice((2, 3, 3)), has_archive=chance.random() < 0.5), chance, events)
        except AssertionError as error:
            error.add_note("\n".join([f"seed {seed}:", *events]))
            raise
