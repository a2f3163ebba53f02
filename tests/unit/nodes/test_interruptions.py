# SPDX-License-Identifier: GPL-2.0-or-later
"""Each command is interrupted before each of its steps, and is then run again."""

import pytest

from ha.admin.nodes.lockout import repair_keys
from ha.client.errors import ClientError
from tests.unit.admin.interruptions import at_each_step
from tests.unit.nodes.world import Interrupted


def lose_n3(world, address=None):
    world.cut_power("n3")
    world.new_machine("n3", address)


def add_address(world):
    world["n3"].addresses.append("192.0.2.33")


CASES = {
    "add a second": (1, None, lambda world: world.addition("n2=192.0.2.2").run(print), "n2", "n1 n2"),
    "add a third": (2, None, lambda world: world.addition("n3=192.0.2.3").run(print), "n3", "n1 n2 n3"),
    "replace": (3, lose_n3, lambda world: world.replacement("n3").run(print), "n3", "n1 n2 n3"),
    "replace at a new address": (
        3, lambda world: lose_n3(world, "192.0.2.33"), lambda world: world.replacement("n3=192.0.2.33").run(print),
        "n3", "n1 n2 n3",
    ),
    "readdress": (3, add_address, lambda world: world.replacement("n3=192.0.2.33").run(print), "n3", "n1 n2 n3"),
    "remove the third": (3, None, lambda world: world.removal("n3").run(print), "n3", "n1 n2"),
    "remove the lost second": (
        2, lambda world: world.cut_power("n2"), lambda world: world.removal("n2").run(print), "n2", "n1",
    ),
}  # fmt: skip


def is_disturbed(world, command, at, fault):
    """Run the command with a fault before this step. Return False if it has ended before."""
    last = world.steps + at + 1

    def interrupt():
        if world.steps >= last:
            fault()

    world.interrupt = interrupt
    try:
        command(world)
    except (Interrupted, ClientError):
        assert world.steps >= last
    else:
        return False
    finally:
        world.interrupt = lambda: None
    return True


def end_command():
    raise Interrupted


@pytest.mark.parametrize("case", CASES)
@at_each_step
def test_the_same_command_finishes_the_work(machines, steps, case):
    nodes, prepare, command, subject, expected = CASES[case]
    for at in steps:
        world = machines(nodes).create()
        if prepare:
            prepare(world)
        if not is_disturbed(world, command, at, end_command):
            break
        command(world)
        world.assert_whole(expected.split())
    world.assert_whole(expected.split())
    assert at > 8
    if case.startswith("remove"):
        world[subject].boot()
        assert world.ring_of(world["n1"]) == [world[name] for name in expected.split()]


@pytest.mark.parametrize("case", ["add a third", "replace at a new address", "readdress", "remove the third"])
@at_each_step
def test_the_machine_may_lose_its_power_at_any_step(machines, steps, case):
    nodes, prepare, command, subject, expected = CASES[case]
    for at in steps:
        world = machines(nodes).create()
        if prepare:
            prepare(world)
        if not is_disturbed(world, command, at, lambda world=world: world.cut_power(subject)):
            if world[subject].is_on:
                break
            world[subject].boot()
        else:
            world[subject].boot()
            command(world)
        world.assert_whole(expected.split())
    assert at > 8


@pytest.mark.parametrize(("case", "victim"), [
    ("add a third", "n1"), ("replace at a new address", "n2"), ("remove the third", "n1"),
])  # fmt: skip
@at_each_step
def test_another_node_may_reboot_before_the_command_is_run_again(machines, steps, case, victim):
    nodes, prepare, command, subject, expected = CASES[case]
    for at in steps:
        world = machines(nodes).create()
        if prepare:
            prepare(world)
        if not is_disturbed(world, command, at, end_command):
            break
        world[victim].boot()
        if not case.startswith("add"):
            repair_keys(world, world, subject, print)
        command(world)
        world.assert_whole(expected.split())
    assert at > 8


@at_each_step
def test_the_creation_of_a_cluster_can_be_interrupted(machines, steps):
    for at in steps:
        world = machines(3)
        was_interrupted = is_disturbed(world, type(world).create, at, end_command)
        world.create().assert_whole(["n1", "n2", "n3"])
        if not was_interrupted:
            break
    assert at > 8
