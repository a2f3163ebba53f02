# SPDX-License-Identifier: GPL-2.0-or-later
"""Fault injectors for paths that drop long packets and pass short ones, so that every node still looks alive.

They affect heartbeat's own media. The simulated corosync sends no packets, so it does not notice them.
"""

from __future__ import annotations

from random import Random

from ha.sim.cluster import Cluster
from ha.sim.faults import FaultContext, FaultInjector

LIMITS_BYTES = (576, 1_000, 1_280, 1_400)
"""Common path MTUs. The first is what every IPv4 host must accept."""
LASTS_MS = (2_000, 40_000)
LONG_VALUE_BYTES = (300, 6_000)

Path = tuple[str, str]
"""A sender and a receiver."""


def limit_paths(cluster: Cluster, paths: list[Path], longest_bytes: int, medium: str = "") -> None:
    """Make the paths drop IP packets above this length, until `Network.heal_all` or `lift_limit`."""
    for sender, receiver in paths:
        text = f"drop packets above {longest_bytes} bytes {sender} -> {receiver}{' on ' + medium if medium else ''}"
        cluster.world.log("network", "operator", text)
        cluster.world.network.limit(sender, receiver, longest_bytes, medium)


def random_paths(context: FaultContext) -> list[Path]:
    """Return the paths between a random node and one or all of its peers: from it, to it, or both."""
    chance, name = context.chance, context.node().name
    others = [other for other in context.cluster.world.nodes if other != name]
    peers = others if not others or chance.random() < 0.7 else [chance.choice(others)]
    outward, inward = [(name, peer) for peer in peers], [(peer, name) for peer in peers]
    return chance.choice((outward, inward, outward + inward, outward + inward))


def random_limit(chance: Random) -> int:
    return chance.choice((*LIMITS_BYTES, chance.randrange(min(LIMITS_BYTES), max(LIMITS_BYTES))))


def write_long_value(context: FaultContext) -> None:
    """Write a cluster property that does not fit a short packet, even when compressed."""
    context.configure(f"property padding={context.chance.randbytes(context.chance.randrange(*LONG_VALUE_BYTES)).hex()}")


def _begin(context: FaultContext) -> list[Path]:
    paths = random_paths(context)
    limit_paths(context.cluster, paths, random_limit(context.chance))
    write_long_value(context)
    return paths


def drop_long_packets(context: FaultContext) -> None:
    """Make a node's paths drop long packets for a while, and send a long message."""
    paths, world = _begin(context), context.cluster.world

    def repair() -> None:
        for sender, receiver in paths:
            world.log("network", "operator", f"pass long packets {sender} -> {receiver}")
            world.network.lift_limit(sender, receiver)

    context.later(*LASTS_MS, repair)


def drop_long_packets_until_healed(context: FaultContext) -> None:
    """Make a node's paths drop long packets until the swarm heals all faults, and send a long message."""
    _begin(context)


LONG_PACKETS: tuple[FaultInjector, ...] = (drop_long_packets, drop_long_packets_until_healed)
"""These need no fencing, and must not restart any resource."""
