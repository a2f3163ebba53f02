# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests clusters whose paths drop long packets."""

from __future__ import annotations

from tests.sim.toys import pulse, pulse_stack, started


def test_a_limit_drops_only_longer_packets_in_its_direction_until_it_is_healed() -> None:
    world = started(pulse_stack(), ["n1", "n2", "n3"])
    world.network.limit("n1", "n2", 28)
    world.network.limit("n1", "n3", 576)
    world.run_for(1_000)
    assert {name for name in world.nodes if "n1" in dict(pulse(world, name).heard)} == {"n1", "n3"}
    assert "n2" in dict(pulse(world, "n1").heard)
    world.network.heal_all()
    world.run_for(1_000)
    assert "n1" in dict(pulse(world, "n2").heard)
