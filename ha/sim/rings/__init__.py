# SPDX-License-Identifier: GPL-2.0-or-later
"""A second cluster layer in the manner of corosync. It implements docs/internals/cluster-layer.md and no more.

sight        who runs, in which life, and who reaches whom: read from the world, not found out by packets
membership   rings of nodes that all reach each other: their views, quorum and multicasts
channels     point to point, broadcast, and which namesakes are there
doors        the workers called heartbeat and ccm, which only pass on between their node's modules and that service

It is here to show that the page is enough. So it shares nothing with the cores of heartbeat and ccm, and where the page
leaves a choice it gives less than they do: no doubt is told, nothing is kept for a module that is away, a lone node has
a view at once, instances leap, and the last of two nodes waits for the other after a boot.

Left out: tie-breakers, changes of the node list, what tools ask, lost packets, limits of queues.
"""

from __future__ import annotations

from ha.sim.rings.channels import Channels
from ha.sim.rings.doors import CcmDoor, HeartbeatDoor
from ha.sim.rings.membership import Membership
from ha.sim.rings.sight import Sight
from ha.sim.world import World

LOOKS_PER_DEADTIME = 10


def put_beneath(world: World, *, votes: dict[str, int], media: tuple[str, ...], deadtime_ms: int) -> None:
    """Take the place of heartbeat and ccm in a world whose nodes are all off still."""
    sight = Sight(world, media, deadtime_ms)
    channels, membership = Channels(sight), Membership(sight, votes)
    world.installation.replace_core("heartbeat", lambda setup: HeartbeatDoor(setup.node, channels))
    world.installation.replace_core("ccm", lambda setup: CcmDoor(setup.node, membership))

    def look() -> None:
        channels.look()
        membership.look()
        world.agenda.after(sight.deadtime_us // LOOKS_PER_DEADTIME, look)

    look()
