# SPDX-License-Identifier: GPL-2.0-or-later
"""Fault injectors that make a node receive "port unreachable" for another node, either truthfully or forged.

A forged report may only shorten the detection of a silent node, from deadtime to the minimum deadtime. It must have no
other effect.
"""

from __future__ import annotations

from ha.sim.faults import FaultContext, FaultInjector, heal_link, storm
from ha.sim.network import UCAST_MEDIA
from ha.sim.node import Node
from ha.sim.world import World

FORGERY_MS = (200, 6_000)
"""The range for how long forged reports keep arriving."""
FORGED_EVERY_MS = 20
"""Shorter than the keepalive interval of any profile, so that a recent forged report nearly always exists."""


def end_stack(world: World, node: Node) -> None:
    """Kill all cluster processes of the node, without restart. The kernel and the resources keep running."""
    world.log(node.name, "crash", "all processes of the cluster die")
    node.supervisor.vanish()
    node.kill_all()


def kill_stack(context: FaultContext) -> None:
    """Kill all cluster processes of a random node. The swarm reboots it when it heals all faults."""
    node = context.node()
    if node.processes and not node.paused:
        end_stack(context.cluster.world, node)


def kill_heartbeat(context: FaultContext) -> None:
    """Kill a heartbeat worker, and write to the CIB at that moment so that peers hit the closed port."""
    node = context.node()
    if "heartbeat" in node.processes:
        context.configure(f"property batch-limit={context.chance.randrange(10, 1_000)}")
        context.cluster.kill(node.name, "heartbeat")


def reject_packets(context: FaultContext) -> None:
    """Put a rejecting firewall on a healthy node for a while: against one peer or all, on one medium or all."""
    world, chance, name = context.cluster.world, context.chance, context.node().name
    others = [other for other in world.nodes if other != name]
    medium, both_ways = chance.choice(("", "", *UCAST_MEDIA)), chance.random() < 0.7
    for other in chance.choice((others, [chance.choice(others)])):
        world.log("network", "operator", f"reject {other} {'<->' if both_ways else '->'} {name} on {medium or 'all'}")
        world.network.reject(other, name, medium)
        if both_ways:
            world.network.reject(name, other, medium)
        context.later(100, 15_000, lambda other=other: heal_link(context, name, other))  # type: ignore[misc]


def forge_hints(context: FaultContext) -> None:
    """Send all nodes forged "port unreachable" reports for one node, on all media."""
    world, victim = context.cluster.world, context.node()
    world.log("network", "operator", f"forge closed ports of {victim.name}")

    def forge() -> None:
        for node in world.nodes.values():
            for medium in UCAST_MEDIA:
                world.network.report_port_closed(node, victim, medium)

    for at_ms in range(0, context.chance.randrange(*FORGERY_MS), FORGED_EVERY_MS):
        context.at(at_ms, forge)


def forge_in_storm(context: FaultContext) -> None:
    """Forge reports while packets are being lost, which is when they may be believed."""
    storm(context)
    forge_hints(context)


UNNOTICED: tuple[FaultInjector, ...] = (kill_heartbeat, forge_hints)
"""Faults that must not restart any resource (worker recovery)."""

HARMLESS: tuple[FaultInjector, ...] = (*UNNOTICED, reject_packets, forge_in_storm)

WITH_FENCING: tuple[FaultInjector, ...] = (kill_stack,)
"""Faults that need fencing, because no process is left to stop the node's resources."""
