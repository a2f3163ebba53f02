# SPDX-License-Identifier: GPL-2.0-or-later
"""Troublemakers by which a node hears that another one's port is closed: truly, or from somebody who lies.

A lie may cost a silent node the time from the least deadtime to deadtime, and must cost nothing else.
"""

from __future__ import annotations

from ha.sim.faults import Trouble, Troublemaker, mend, storm
from ha.sim.network import UCAST_MEDIA
from ha.sim.node import Node
from ha.sim.world import World

FORGERY_MS = (200, 6_000)
"""How long a forger keeps at it."""
FORGED_EVERY_MS = 20
"""More often than keepalives come, in any profile: there is nearly always a hint that stands."""


def end_stack(world: World, node: Node) -> None:
    """All processes of the cluster die, and none comes back. The kernel lives on, and so do the resources."""
    world.log(node.name, "crash", "all processes of the cluster die")
    node.supervisor.vanish()
    node.kill_all()


def kill_stack(trouble: Trouble) -> None:
    """Somebody boots the node when all is healed, unless it was fenced."""
    node = trouble.node()
    if node.processes and not node.paused:
        end_stack(trouble.cluster.world, node)


def kill_heartbeat(trouble: Trouble) -> None:
    """Its port is closed for a few milliseconds: something is written just then, so that peers notice."""
    node = trouble.node()
    if "heartbeat" in node.processes:
        trouble.tell(f"property batch-limit={trouble.chance.randrange(10, 1_000)}")
        trouble.cluster.kill(node.name, "heartbeat")


def reject_packets(trouble: Trouble) -> None:
    """A firewall on a healthy node, against one peer or all, on one medium or all."""
    world, chance, name = trouble.cluster.world, trouble.chance, trouble.node().name
    others = [other for other in world.nodes if other != name]
    medium, both_ways = chance.choice(("", "", *UCAST_MEDIA)), chance.random() < 0.7
    for other in chance.choice((others, [chance.choice(others)])):
        world.log("network", "operator", f"reject {other} {'<->' if both_ways else '->'} {name} on {medium or 'all'}")
        world.network.reject(other, name, medium)
        if both_ways:
            world.network.reject(name, other, medium)
        trouble.later(100, 15_000, lambda other=other: mend(trouble, name, other))  # type: ignore[misc]


def forge_hints(trouble: Trouble) -> None:
    """All are told, on all media, that a node's port is closed, whatever is true."""
    world, victim = trouble.cluster.world, trouble.node()
    world.log("network", "operator", f"forge closed ports of {victim.name}")

    def forge() -> None:
        for node in world.nodes.values():
            for medium in UCAST_MEDIA:
                world.network.say_closed(node, victim, medium)

    for at_ms in range(0, trouble.chance.randrange(*FORGERY_MS), FORGED_EVERY_MS):
        trouble.at(at_ms, forge)


def forge_in_storm(trouble: Trouble) -> None:
    """Where packets are lost a lie may be believed."""
    storm(trouble)
    forge_hints(trouble)


UNNOTICED: tuple[Troublemaker, ...] = (kill_heartbeat, forge_hints)
"""P4 holds against these."""

HARMLESS: tuple[Troublemaker, ...] = (*UNNOTICED, reject_packets, forge_in_storm)

WITH_FENCING: tuple[Troublemaker, ...] = (kill_stack,)
"""Nobody is left to stop what runs there."""
