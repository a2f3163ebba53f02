# SPDX-License-Identifier: GPL-2.0-or-later
"""A few seeds with remote nodes pass, and the swarm finds planted bugs there. test_swarm.py has the longer search."""

from __future__ import annotations

from functools import partial

import pytest
from msgspec.structs import replace

from ha.lib.machine import Fence, Received
from ha.remote.msg import HoldConnections
from ha.sim.remote.swarm import RemoteSwarm
from ha.sim.seed_ranges import REMOTE_SEEDS
from ha.sim.stack import make_world, swarm_configuration
from ha.stonith.model.execution import RunFenceAgent
from tests.sim.planted import Planted

pytestmark = pytest.mark.heavy_repeats


class ForgetfulConnectd(Planted):
    """Does not reconnect after its restart."""

    worker = "connectd"

    def filter_event(self, event):
        if isinstance(event, Received) and isinstance(event.message, HoldConnections):
            return replace(event, message=HoldConnections(connections=[]))
        return event


class LenientStonithd(Planted):
    """Only checks the fence device when it should fence the remote node r1."""

    worker = "stonithd"

    def step(self, event, now):
        return [self._spare(effect) for effect in self.inner.step(event, now)]

    def _spare(self, effect):
        if isinstance(effect, Fence) and isinstance(effect.request, RunFenceAgent) and effect.request.target == "r1":
            return replace(effect, request=replace(effect.request, action="monitor"))
        return effect


def run(number, bug=None):
    def wrap(node, worker, machine):
        return bug(machine, node) if bug and worker == bug.worker else machine

    return RemoteSwarm(REMOTE_SEEDS + number, partial(make_world, wrap=wrap), swarm_configuration).run()


@pytest.mark.release
@pytest.mark.parametrize("number", range(6))
def test_a_seed_passes(number):
    assert run(number).failure == ""


@pytest.mark.parametrize(
    ("bug", "guarantee", "likely"),
    [(ForgetfulConnectd, "worker recovery", 21), (LenientStonithd, "single instance", 37)],
)
def test_the_swarm_finds_a_planted_bug(bug, guarantee, likely):
    assert any(run(number, bug).guarantee == guarantee for number in (likely, *range(30)))
