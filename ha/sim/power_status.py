# SPDX-License-Identifier: GPL-2.0-or-later
"""Faults for power-off detection: a device whose power status is wrong, late or missing while a node is silent."""

from __future__ import annotations

from typing import get_args

from ha.sim import faults
from ha.sim.faults import FaultContext, FaultInjector
from ha.sim.power import StatusFault, StatusFaultKind

MAX_PAUSE_MS = 10_000
"""`profile vm` tolerates a pause of this length."""
RECOVERY_MS = 2_000
"""The time after a pause in which the machine sends packets again."""


def _break_status(context: FaultContext, kind: StatusFaultKind, node: str) -> None:
    fault = StatusFault(kind, node, extra_ms=context.chance.randrange(9_000 if kind == "late" else 1_500))
    context.cluster.world.log("switch", "operator", f"status of {node}: {kind}")
    context.cluster.world.switch.status_faults.append(fault)


def pause_briefly(context: FaultContext) -> None:
    """Pause a machine for less than the deadtime, and wait for it. Its device may fail, but does not answer "off"."""
    node = context.node()
    kinds: tuple[StatusFaultKind, ...] = ("says on", "fails", "hangs", "late")
    _break_status(context, context.chance.choice(kinds), node.name)
    node.pause()
    context.cluster.world.run_for(context.chance.randrange(1_000, MAX_PAUSE_MS))
    node.resume()
    context.cluster.world.run_for(RECOVERY_MS)
    context.cluster.world.switch.status_faults.clear()


def suspend(context: FaultContext) -> None:
    """Pause a machine whose device reports it as off meanwhile, as fence_vmware_rest does."""
    node = context.node()
    if node.powered and not node.paused:
        _break_status(context, "says off", node.name)
        node.pause()
        context.later(1_000, context.chance.choice((3_000, 20_000)), node.resume)


def isolate_and_lie(context: FaultContext) -> None:
    """Cut a running node off from some or all others, and report it as off."""
    name = context.node().name
    _break_status(context, "says off", name)
    for other in context.cluster.world.nodes:
        if other != name and context.chance.random() < 0.8:
            context.cluster.cut(name, other, both_ways=context.chance.random() < 0.8)
    context.later(1_000, 30_000, context.cluster.heal)


def cut_power_and_confuse(context: FaultContext) -> None:
    """Cut the power with any fault of the status. The machine may be back before a late answer."""
    node = context.node()
    _break_status(context, context.chance.choice(get_args(StatusFaultKind)), node.name)
    node.power_off("pulled plug")
    context.later(1_000, context.chance.choice((5_000, 20_000)), node.power_on)


def let_recover(context: FaultContext) -> None:
    """Inject nothing for a while, so that later faults meet a cluster that is whole again."""
    context.cluster.world.run_for(context.chance.randrange(10_000, 40_000))


UNNOTICED: tuple[FaultInjector, ...] = (pause_briefly,)
"""Faults that must fence no node and restart no resource."""

EVERYTHING: tuple[FaultInjector, ...] = (
    *faults.EVERYTHING, *faults.WORKERS, faults.break_switch,
    *(suspend, isolate_and_lie, cut_power_and_confuse, faults.pull_the_plug, let_recover, let_recover) * 6,
)  # fmt: skip
