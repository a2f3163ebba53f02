# SPDX-License-Identifier: GPL-2.0-or-later
"""How long a crmd that is not the DC remembers that a node was fenced."""

from __future__ import annotations

from msgspec.structs import replace

from ha.ccm.msg import ConfirmedDown
from ha.machine import Local, Note, Received
from ha.rmd.msg import LeftCluster
from ha.stonith.msg import BY_HAND, Fenced
from tests.unit.crm.test_controller import crmd, sent
from tests.unit.crm.test_losses import saw

FENCED = Fenced(request_id="1", target="n3", action="reboot", ok=True)


def test_it_is_kept_for_the_day_this_node_is_dc() -> None:
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    machine.step(Received(Local("stonithd"), FENCED), 1_000)
    saw(machine, 2_000, "n1", "n2", lost=("n3",))
    assert list(machine.member.confirmations.fenced) == ["n3"]
    saw(machine, 3_000, "n1", "n2", "n3")
    assert not machine.member.confirmations.fenced


def test_it_is_forgotten_when_others_may_have_let_the_node_in_and_lost_it_since() -> None:
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    machine.step(Received(Local("stonithd"), FENCED), 1_000)
    saw(machine, 2_000, "n1", "n2", lost=("n3",))
    saw(machine, 3_000, "n1", lost=("n2",))
    saw(machine, 60_000, "n1", "n2")
    assert not machine.member.confirmations.fenced


def test_a_node_that_hears_of_its_own_fence_leaves_but_not_one_that_has_booted_since() -> None:
    own = Fenced(request_id="1", target="n1", action="reboot", ok=True, life="former")
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    assert not sent(machine.step(Received(Local("stonithd"), own), 20), LeftCluster)
    (left,) = sent(machine.step(Received(Local("stonithd"), replace(own, life="n1's")), 30), LeftCluster)
    assert left.message == LeftCluster(nothing_runs=False)


def test_a_fence_that_is_told_when_the_target_is_at_work_again_says_nothing_of_it() -> None:
    """The stonithd that tells it hung, and has not heard yet of the target's new life."""
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    assert not sent(machine.step(Received(Local("stonithd"), replace(FENCED, life="former")), 20), ConfirmedDown)
    assert not machine.member.confirmations.fenced
    assert sent(machine.step(Received(Local("stonithd"), replace(FENCED, life="n3's")), 30), ConfirmedDown)


def test_power_that_was_switched_on_for_a_former_life_is_on() -> None:
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    effects = machine.step(Received(Local("stonithd"), replace(FENCED, action="on", life="former")), 20)
    assert not [effect.text for effect in effects if isinstance(effect, Note) and "was fenced" in effect.text]


def test_a_persons_word_counts_whatever_life_was_known_where_it_was_given() -> None:
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    saw(machine, 1_000, "n1", "n2", lost=("n3",))
    machine.step(Received(Local("stonithd"), replace(FENCED, life="former", device=BY_HAND)), 2_000)
    assert list(machine.member.confirmations.fenced) == ["n3"]
