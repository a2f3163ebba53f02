# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's fault injectors for clusters on corosync."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from ha.sim.faults import FaultContext, FaultInjector, heal_link, start_stopped_workers
from ha.sim.rings.service import Corosync, corosync_of


def _strike(context: FaultContext, act: Callable[[Corosync, str], None], low_ms: int, high_ms: int) -> None:
    """Act on the corosync of a random node, and start or thaw it again after a delay in this range."""
    corosync, node = corosync_of(context.cluster.world), context.node()
    if not corosync.runs_on(node.name) or node.paused:
        return
    act(corosync, node.name)

    def repair() -> None:
        if corosync.runs_on(node.name):
            corosync.thaw(node.name)
        elif node.powered:
            corosync.start(node.name)

    context.later(low_ms, high_ms, repair)


def kill_corosync(context: FaultContext) -> None:
    _strike(context, Corosync.kill, 500, 15_000)


def restart_corosync(context: FaultContext) -> None:
    """Kill or stop corosync, and start it before the other nodes have timed out."""
    _strike(context, context.chance.choice((Corosync.kill, Corosync.stop)), 1, 300)


def ask_corosync_to_stop(context: FaultContext) -> None:
    _strike(context, Corosync.ask_to_stop, 500, 8_000)


def freeze_corosync(context: FaultContext) -> None:
    _strike(context, Corosync.freeze, 10, 8_000)


def boot_corosync_alone(context: FaultContext) -> None:
    """Reset a machine, and start the workers long after its corosync, which votes meanwhile."""
    node = context.node()
    node.power_off("pulled plug")
    booted_ms = context.chance.randrange(100, 3_000)
    context.at(booted_ms, lambda: node.power_on(starts_workers=False))
    context.later(booted_ms + 1_000, 25_000, partial(start_stopped_workers, context, node))


def isolate_from_qnetd_too(context: FaultContext) -> None:
    """Partition a node from all others and from qnetd, so that it learns late that it has no quorum."""
    world, name = context.cluster.world, context.node().name
    others = [other for other in world.nodes if other != name]
    world.register.unreachable.add(name)
    context.cluster.isolate(name)

    def heal() -> None:
        world.register.unreachable.discard(name)
        for other in others:
            heal_link(context, name, other)

    context.later(2_000, 40_000, heal)


DAEMONS: tuple[FaultInjector, ...] = (
    kill_corosync, restart_corosync, ask_corosync_to_stop, freeze_corosync, boot_corosync_alone,
)  # fmt: skip

QDEVICE: tuple[FaultInjector, ...] = (isolate_from_qnetd_too,) * 3
