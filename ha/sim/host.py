# SPDX-License-Identifier: GPL-2.0-or-later
"""The machine of a simulated node, as its processes see it. `ha.sim.node` adds the processes and switches the power."""

from __future__ import annotations

from msgspec import Struct, field

from ha.sim.agents import Agents
from ha.sim.clock import NodeClock
from ha.sim.disk import Disk


class Slowness(Struct, frozen=True):
    """The virtual time that a slow worker needs, during which its events queue up."""

    step_us: int
    effect_us: int = 0
    """Added to a step for each of its effects."""


class Host(Struct, eq=False):
    """Only the disk, the error of the wall clock and the slowness survive a power cut."""

    name: str
    disk: Disk
    agents: Agents
    clock: NodeClock = field(default_factory=NodeClock)
    memory: dict[str, object] = {}
    """Shared memory and the run directory: they outlive every worker, and are lost with the power."""
    slow_workers: dict[str, Slowness] = {}
    """By the worker's name. It applies to restarted processes too."""
    powered: bool = False
    paused: bool = False
    """The whole machine is frozen, like a suspended guest: time passes, but no process runs."""
    boot: int = 0
    """How often the machine has been powered on."""

    def is_up_since(self, boot: int) -> bool:
        """Return True if the machine is on, and has not lost power since the boot with this number."""
        return self.powered and self.boot == boot
