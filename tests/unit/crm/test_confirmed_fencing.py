# SPDX-License-Identifier: GPL-2.0-or-later
"""How long a crmd that is not the DC remembers that a node was fenced."""

from __future__ import annotations

from msgspec.structs import replace

from ha.ccm.msg import ConfirmedDown
from ha.lib.machine import Local, Note, Received
from ha.rmd.msg import LeftCluster
from ha.stonith.msg import BY_HAND, Fenced
from tests.unit.crm.test_controller import crmd, sent
from tests.unit.crm.test_losses import saw

FENCED = Fenced(request_id="1", target="n3", action="reboot", ok=True)


def test_a_confirmation_is_kept_until_the_node_rejoins() -> None:
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    machine.step(Received(Local("stonithd"), FENCED), 1_000)
    saw(machine, 2_000, "n1", "n2", lost=("n3",))
    assert list(machine.member.confirmations.fenced) == ["n3"]
    saw(machine, 3_000, "n1", "n2", "n3")
    assert not machine.member.confirmations.fenced


def test_a_confirmation_is_forgotten_when_a_node_joins_from_another_partition() -> None:
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    machine.step(Received(Local("stonithd"), FENCED), 1_000)
    saw(machine, 2_000, "n1", "n2", lost=("n3",))
    saw(machine, 3_000, "n1", lost=("n2",))
    saw(machine, 60_000, "n1", "n2")
    assert not machine.member.confirmations.fenced


def test_a_node_leaves_on_its_own_fencing_unless_it_has_rebooted_since() -> None:
    own = Fenced(request_id="1", target="n1", action="reboot", ok=True, life="former")
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    assert not sent(machine.step(Received(Local("stonithd"), own), 20), LeftCluster)
    (left,) = sent(machine.step(Received(Local("stonithd"), replace(own, life="n1's")), 30), LeftCluster)
    assert left.message == LeftCluster(nothing_runs=False)


def test_fencing_of_an_earlier_incarnation_is_ignored() -> None:
    """The reporting stonithd was hung, and does not know the target's new incarnation yet."""
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    assert not sent(machine.step(Received(Local("stonithd"), replace(FENCED, life="former")), 20), ConfirmedDown)
    assert not machine.member.confirmations.fenced
    assert sent(machine.step(Received(Local("stonithd"), replace(FENCED, life="n3's")), 30), ConfirmedDown)


def test_powering_on_an_earlier_incarnation_is_not_logged_as_fencing() -> None:
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    effects = machine.step(Received(Local("stonithd"), replace(FENCED, action="on", life="former")), 20)
    assert not [effect.text for effect in effects if isinstance(effect, Note) and "was fenced" in effect.text]


def test_a_manual_confirmation_applies_to_any_incarnation() -> None:
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    saw(machine, 1_000, "n1", "n2", lost=("n3",))
    machine.step(Received(Local("stonithd"), replace(FENCED, life="former", device=BY_HAND)), 2_000)
    assert list(machine.member.confirmations.fenced) == ["n3"]
