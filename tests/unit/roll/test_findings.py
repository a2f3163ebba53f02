# SPDX-License-Identifier: GPL-2.0-or-later
"""A roll causes no start that the resource drill expects to fail. `web` runs on n1, and n2 is rolled first."""

import pytest
from msgspec.structs import replace

from ha.admin.roll.findings import Findings
from ha.admin.roll.job import Job
from ha.admin.roll.run import Roll
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.forecast.record import FailingStart
from ha.client.problems import warning
from tests.unit.roll.world import World

JOB = Job(("patch",), reboot=True, timeout_s=60)
DIFFERENCE = warning("files-differ", ["web", "n2"], "the files differ")


def broken(*nodes, is_accepted=False):
    found = {node: warning("program-missing", ["web", node], f"no program on {node}", "install it") for node in nodes}
    failing = [FailingStart("web", node, each, is_accepted) for node, each in found.items()]
    return Findings(failing, [] if is_accepted else list(found.values()))


@pytest.fixture
def world():
    made = World(("n1", "n2"))
    made.moves["n1"] = [("web", "n2")]
    return made


def refusal(world, **options):
    with pytest.raises(ClientError) as failure:
        world.roll(JOB, **options)
    assert failure.value.code == Exit.UNSAFE
    return str(failure.value)


def test_a_roll_does_not_begin_and_names_the_finding_and_the_ways_on(world):
    world.drill = lambda: broken("n2")
    text = refusal(world)
    assert "no program on n2; install it" in text and "ha problem accept program-missing:web,n2" in text
    assert "--accept-problems" in text and not world.log


def test_a_node_that_the_command_has_broken_gets_no_service_until_it_is_repaired(world, capsys):
    world.drill = lambda: broken(*world.did("command"))
    assert refusal(world).startswith("stopped at n1: ") and "n1" not in world.did("standby") and not world.standby
    assert "warning: no program on n2" in capsys.readouterr().out
    repair = Roll(world, world, world, world).plan(replace(JOB, command=("repair",)), accept_problems=True)
    assert repair.order == ("n2", "n1")
    world.drill = Findings
    assert world.roll(JOB) and world.did("command") == ["n2", "n1"]


def test_a_node_stays_in_standby_if_a_service_would_return_and_fail(world):
    world.returns["n2"] = [("web", "n2")]
    world.drill = lambda: broken(*world.did("command"))
    assert refusal(world).endswith("n2 stays in standby.") and world.did("reboot") == ["n2"]
    assert world.roll(JOB, accept_problems=True) and not world.standby


def test_accept_problems_covers_no_later_finding(world):
    world.returns["n1"] = [("web", "n1")]
    world.drill = lambda: broken("n2", *world.did("command"))
    text = refusal(world, accept_problems=True)
    assert "no program on n1" in text and "on n2" not in text


def test_a_finding_that_ends_soon_after_the_boot_stops_nothing(world, capsys):
    world.returns["n2"] = [("web", "n2")]
    world.drill = lambda: (
        broken("n2") if world.boots["n2"] and world.monotonic() < world.up_at["n2"] + 8 else Findings()
    )
    assert world.roll(JOB) and "no program" not in capsys.readouterr().out


@pytest.mark.parametrize(
    ("findings", "warnings"),
    [
        (broken("n2", is_accepted=True), ()),
        (broken("n1"), ("no program on n1",)),
        (Findings(warnings=[DIFFERENCE]), ("the files differ",)),
        (Findings(gaps=["n2 has not answered"]), ("n2 has not answered",)),
    ],
)
def test_other_findings_are_only_shown(world, findings, warnings):
    world.drill = lambda: findings
    assert Roll(world, world, world, world).plan(JOB).warnings == warnings
    assert world.roll(JOB) and world.did("reboot") == ["n2", "n1"]


def test_a_roll_in_place_does_not_drill(world):
    world.drill = lambda: pytest.fail("drilled")
    assert world.roll(replace(JOB, reboot=False, in_place=True))
