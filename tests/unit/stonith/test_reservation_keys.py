# SPDX-License-Identifier: GPL-2.0-or-later
"""fence_scsi and fence_mpath succeed for a key that is not registered, which must not count as a fencing."""

from __future__ import annotations

import pytest

from ha.stonith.model.execution import FenceAgentResult
from tests.unit.stonith.world import FAILS, OK, Behaviour, World, primitive

UNREGISTERED = Behaviour(result=FenceAgentResult(ok=False, rc=2, output="Status: OFF"))


def disks(agent, status):
    """Return a cluster whose agent answers the action status with `status[0]`."""
    return World(
        primitive("disk", agent, pcmk_host_list="n1 n2 n3"),
        behave=lambda node, request: status[0] if request.action == "status" else OK,
    )


def fence(world, key, action="off"):
    world.nodes["n1"].fences("n3", action, key=key)
    world.advance(5_000)
    return world.nodes["n1"].fenced()[-1]


@pytest.mark.parametrize("agent", ["fence_scsi", "fence_mpath"])
@pytest.mark.parametrize(("status", "reason"), [(UNREGISTERED, "is not registered"), (FAILS, "cannot read the key")])
def test_a_key_that_is_not_known_to_be_registered_fails_the_fencing(agent, status, reason):
    world = disks(agent, [status])
    world.lose("n3")
    result = fence(world, "a")
    assert not result.ok and reason in result.reason and world.called() == []


def test_a_key_that_the_device_has_removed_counts_until_the_node_is_unfenced():
    status = [OK]
    world = disks("fence_scsi", status)
    assert fence(world, "a").ok
    status[0] = UNREGISTERED
    assert fence(world, "b").ok
    assert fence(world, "c", "on").ok
    assert not fence(world, "d").ok
