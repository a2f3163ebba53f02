# SPDX-License-Identifier: GPL-2.0-or-later
"""The time from which a node counts as lost."""

from __future__ import annotations

from ha.ccm.msg import Member, MembershipEvent, View, ViewId
from ha.crm.core.controller import Controller
from ha.crm.model.recovery.verdict import Loss
from ha.lib.machine import Local, Received
from tests.unit.crm.test_controller import crmd


def saw(machine: Controller, now: int, *members: str, lost: tuple[str, ...] = (), left: tuple[str, ...] = ()) -> None:
    found = View(
        id=ViewId(instance=now, coordinator="c"), quorate=len(members) > 1,
        members=tuple(Member(node=n, born_on=1, life=f"{n}'s") for n in members), lost=lost, left=left,
    )  # fmt: skip
    machine.step(Received(Local("ccm"), MembershipEvent(event="NEW_MEMBERSHIP", view=found)), now)


def test_a_loss_is_dated_when_it_was_seen() -> None:
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    saw(machine, 1_000, "n1", "n2", lost=("n3",))
    saw(machine, 5_000, "n1", lost=("n2",))
    assert machine.member.losses.by_node == {"n3": Loss(1_000, False), "n2": Loss(5_000, False)}


def test_a_join_from_another_partition_resets_the_loss_time() -> None:
    """Found by the swarm (seed 70): n2 was partitioned from n1 and n3, and rejoined just as n1 lost n3."""
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    saw(machine, 1_000, "n1", lost=("n2", "n3"))
    saw(machine, 20_000, "n1", "n2")
    assert machine.member.losses.by_node == {"n3": Loss(20_000, False)}


def test_a_join_from_another_partition_invalidates_a_clean_leave() -> None:
    machine = crmd()
    saw(machine, 10, "n1", "n2", "n3")
    saw(machine, 1_000, "n1", "n2", left=("n3",))
    assert machine.member.losses.by_node == {"n3": Loss(1_000, True)}
    saw(machine, 2_000, "n1", lost=("n2",))
    saw(machine, 20_000, "n1", "n2")
    assert machine.member.losses.by_node == {"n3": Loss(20_000, False)}
    saw(machine, 21_000, "n1", "n2", "n3")
    assert machine.member.losses.by_node == {}
