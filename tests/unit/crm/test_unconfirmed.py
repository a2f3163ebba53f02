# SPDX-License-Identifier: GPL-2.0-or-later
"""Which configuration a partition without quorum goes by. Whole clusters: tests/scenarios/unconfirmed-*.txt."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.ccm.msg import Member, View, ViewId
from ha.cib.msg import Answer, Version
from ha.crm.core import Crmd, build
from ha.crm.core.unconfirmed import QUESTION
from ha.crm.model.configuration import parse_own, read_configuration
from ha.machine import Keep, Note, Started
from ha.sim.configuration import to_xml

UNFENCED = "property stonith-enabled=false"
WEB = "primitive web ocf:heartbeat:Dummy"
USUAL = to_xml([UNFENCED, WEB])
IN_MAINTENANCE = to_xml([f"{UNFENCED} maintenance-mode=true", WEB])
ALONE = View(id=ViewId(2, "c"), members=(Member(node="n1", born_on=1),), quorate=False, lost=("n2", "n3"))
CHANGED = Version(0, 9, 7_000_000)


def started(persisted: dict[str, bytes]) -> Crmd:
    machine = build(node="n1", nodes=("n1", "n2", "n3"))
    machine.step(Started(incarnation="n1-1", seed=1, persisted=persisted), 1)
    return machine


def cut_off(shown: str = USUAL, view: View = ALONE) -> Crmd:
    machine = started({})
    machine.unconfirmed.saw(view)
    machine.unconfirmed.told(Answer(request_id=QUESTION, xml=shown, version=Version(0, 8, 3)))
    return machine


def instead(machine: Crmd, newest: str = IN_MAINTENANCE, version: Version = CHANGED) -> str:
    machine.unconfirmed.in_force(parse_own(newest), version)
    return machine.unconfirmed.instead


def kept(machine: Crmd) -> dict[str, bytes]:
    return {each.name: each.data for each in machine.context.out if isinstance(each, Keep)}


@pytest.mark.parametrize(
    "lenient",
    [
        [f"{UNFENCED} maintenance-mode=true", WEB],
        [f"{UNFENCED} no-quorum-policy=freeze", WEB],
        [UNFENCED, WEB, "node n1 maintenance=on"],
        [UNFENCED, f"{WEB} meta is-managed=false"],
        [UNFENCED, f"{WEB} op monitor interval=10s on-fail=block"],
        [UNFENCED, f"{WEB} op stop timeout=90s"],
    ],
)
def test_what_leaves_more_running(lenient: list[str]) -> None:
    usual, other = (read_configuration(parse_own(xml)) for xml in (USUAL, to_xml(lenient, {"n1": "1"})))
    assert (usual.stops_more(other), other.stops_more(usual), usual.stops_more(usual)) == (True, False, False)


def test_a_change_that_was_not_confirmed_is_not_in_force() -> None:
    assert instead(cut_off()) == USUAL


def test_one_that_stops_more_is_heeded_first() -> None:
    machine = cut_off(IN_MAINTENANCE)
    assert instead(machine, USUAL) == ""
    machine.unconfirmed.at_rest()
    assert instead(machine, USUAL) == IN_MAINTENANCE


@pytest.mark.parametrize(
    ("shown", "view"),
    [
        pytest.param(IN_MAINTENANCE, ALONE, id="nothing was under way"),
        pytest.param(to_xml([WEB]), ALONE, id="the others fence"),
        pytest.param(USUAL, replace(ALONE, left=ALONE.lost), id="the others have left"),
        pytest.param(USUAL, replace(ALONE, joined=("n4",)), id="a newcomer has brought it"),
    ],
)
def test_else_maintenance_is_respected(shown: str, view: View) -> None:
    machine = cut_off(shown, view)
    assert (instead(machine), kept(machine)) == ("", {})


def test_a_successor_knows_it_for_that_change_only() -> None:
    machine = cut_off()
    instead(machine)
    assert instead(started(kept(machine))) == USUAL
    assert instead(started(kept(machine)), version=Version(0, 10, 0)) == ""


def test_quorum_ends_it() -> None:
    machine = cut_off()
    instead(machine)
    machine.unconfirmed.saw(replace(ALONE, quorate=True))
    assert (machine.unconfirmed.instead, instead(machine), kept(machine)) == ("", "", {QUESTION: b""})


def test_a_damaged_file_is_told_of_and_does_not_count() -> None:
    machine = cut_off()
    instead(machine)
    successor = started({QUESTION: kept(machine)[QUESTION][:-9] + b"\xff"})
    assert [each.level for each in successor.context.out if isinstance(each, Note)] == ["error"]
    assert instead(successor) == ""
