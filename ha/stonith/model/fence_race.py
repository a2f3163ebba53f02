# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides how long one of two nodes waits before it fences the other, so that a split never switches both off.

Problem. After a split, each node fences the other. If the two calls overlap, both lose their power. The nodes cannot
agree on a winner any more, and the last changes before the split may have reached only one of them.

Rule. The nodes take turns that are at least the lead apart, and no turn can be taken by both:

    turn 1     the leader: the node that the devices' fixed delays favour, or else the DC
    turn 2     the other node
    turn 3     the leader, if it gives way because it has the lower priority or could not take over
    turns 4, 5 a node that does not know whether it is the leader, in the order of the names

So the leader alone decides who wins, and the other node needs to know nothing of that decision.

If the device is out of reach, both nodes retry, and it may return at any moment. So they go on taking turns, which each
counts from its loss of the peer. The leader has the even ones, and the other node the odd ones.

A peer of release 0.5.0 knows no turns. This node goes after the latest time at which that peer may begin, unless the
configured delays alone hold the peer back for the whole lead. The exception is a node that is the DC of such a peer. It
has that role only while the peer joins, leaves or fails, and then nothing would run if the peer won.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct

from ha.stonith.model.device import Device
from ha.stonith.msg import Race

DEVICE_MS = 8_000
"""The longest time from the call of an agent to the loss of power that the automatic lead covers."""
MIN_SKEW_MS = 2_000
OLDER_WAIT_MS = 8_000
"""The longest automatic wait of release 0.5.0, on a node that was not the DC."""


class Delays(Struct, frozen=True):
    """The delays that the fence devices have for one target."""

    shortest_ms: int = 0
    longest_ms: int = 0
    with_random_ms: int = 0
    """The longest delay if the random part of pcmk_delay_max applies too."""


def automatic_lead_ms(deadtime_ms: int) -> int:
    """Return the least time between two turns.

    The nodes can notice a split one keepalive apart, which is assumed to be at most 2 s or an eighth of the deadtime.
    """
    return DEVICE_MS + max(MIN_SKEW_MS, deadtime_ms // 8)


def delays_for(target: str, devices: Sequence[Device]) -> Delays:
    if not devices:
        return Delays()
    fixed = [device.fixed_delay_ms(target) for device in devices]
    with_random = [device.longest_delay_ms(target) + device.agent_delay_ms for device in devices]
    return Delays(min(fixed), max(fixed), max(with_random))


def race_wait_ms(race: Race, own: Delays, peer: Delays) -> int:
    """Return this node's wait, which the devices' fixed delays follow. `own` are the delays of its own call."""
    if race.is_peer_older:
        return _wait_for_older_peer_ms(race, own, peer)
    is_even = own.longest_ms == peer.longest_ms
    turn_ms = race.lead_ms + max(own.longest_ms, peer.longest_ms) - min(own.shortest_ms, peer.shortest_ms)
    is_unsettled = is_even and race.role == "unsettled"
    is_leader = race.role == "dc" if is_even else own.longest_ms < peer.longest_ms
    if race.retry_after_ms is not None:
        goes_first = race.has_first_name if is_unsettled else is_leader
        start_ms = race.priority_delay_ms + min(own.shortest_ms, peer.shortest_ms)
        wait_ms = start_ms + (2 if goes_first else 3) * turn_ms - race.retry_after_ms - own.shortest_ms
        return wait_ms if wait_ms >= 0 else wait_ms % (2 * turn_ms)
    if is_unsettled:
        return max(turn_ms, race.priority_delay_ms) + (2 if race.has_first_name else 3) * turn_ms
    if not is_leader:
        priority_ms = race.priority_delay_ms if race.priority == "lower" else 0
        return max(_wait_behind_ms(peer.longest_ms, own, race), priority_ms)
    if not race.gives_way:
        return 0
    peer_wait_ms = max(_wait_behind_ms(own.longest_ms, peer, race), race.priority_delay_ms)
    return _wait_behind_ms(peer_wait_ms + peer.longest_ms, own, race)


def _wait_for_older_peer_ms(race: Race, own: Delays, peer: Delays) -> int:
    earliest_ms = peer.shortest_ms + (race.priority_delay_ms if race.priority == "higher" else 0)
    is_ahead = own.longest_ms + race.lead_ms <= earliest_ms
    is_only_one_fit = race.role == "dc" and own.longest_ms <= peer.longest_ms
    if (is_ahead or is_only_one_fit) and not race.gives_way:
        return 0
    peer_wait_ms = max(race.priority_delay_ms, 0 if race.role == "follower" else OLDER_WAIT_MS)
    return _wait_behind_ms(peer_wait_ms + peer.with_random_ms, own, race)


def _wait_behind_ms(call_ms: int, delays: Delays, race: Race) -> int:
    """Return the wait that puts a call with these delays the whole lead behind a call at the time `call_ms`."""
    return max(0, call_ms + race.lead_ms - delays.shortest_ms)
