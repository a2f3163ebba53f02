# SPDX-License-Identifier: GPL-2.0-or-later
"""A second cluster layer in the manner of corosync, which implements only docs/internals/cluster-layer.md.

  connectivity  which nodes run and reach each other, read directly from the simulation instead of from packets
  membership    rings of fully connected nodes: their views, quorum and multicasts
  channels      unicast and broadcast between peer daemons, and reports of which peer daemons are up
  gateways      the workers named heartbeat and ccm, which only relay between local modules and this service

It exists to show that the documented interface is sufficient. It therefore shares no code with heartbeat and ccm, and
offers less than they do wherever the interface allows: it never reports a view as in doubt, queues nothing for an
absent module, gives a lone node a view at once, skips view numbers, and makes the last of two nodes wait for its peer
after a boot.

Not implemented: tie-breakers, changes of the node list, queries of tools, packet loss, queue limits.
"""

from __future__ import annotations

from ha.sim.rings.channels import Channels
from ha.sim.rings.connectivity import Connectivity
from ha.sim.rings.gateways import CcmGateway, HeartbeatGateway
from ha.sim.rings.membership import Membership
from ha.sim.world import World

POLLS_PER_DEADTIME = 10


def install(world: World, *, votes: dict[str, int], media: tuple[str, ...], deadtime_ms: int) -> None:
    """Replace heartbeat and ccm by this cluster layer. All nodes of the world must still be off."""
    connectivity = Connectivity(world, media, deadtime_ms)
    channels, membership = Channels(connectivity), Membership(connectivity, votes)
    world.installation.replace_core("heartbeat", lambda setup: HeartbeatGateway(setup.node, channels))
    world.installation.replace_core("ccm", lambda setup: CcmGateway(setup.node, membership))

    def poll() -> None:
        channels.poll()
        membership.poll()
        world.agenda.after(connectivity.deadtime_us // POLLS_PER_DEADTIME, poll)

    poll()
