# SPDX-License-Identifier: GPL-2.0-or-later
"""When the survivor of two nodes fences its peer to gain quorum, and how long it waits first."""

from __future__ import annotations

from ha.crm.model.configuration import Configuration

RACE_DELAY_DEADTIMES = 2
"""In a split of two nodes, the one that was not the DC waits this many deadtimes, so that they do not fence each other.
stonithd ignores this delay if the devices have different delays for the two nodes."""


def fences_for_quorum(configuration: Configuration, node_count: int, *, is_quorate: bool) -> bool:
    """Return True if the DC itself must fence a lost peer, because the scheduler may not without quorum."""
    return node_count == 2 and not is_quorate and configuration.stonith_enabled


def peer_delays_ms(
    configuration: Configuration,
    own_weight: int,
    peer_weight: int,
    deadtime_ms: int,
    *,
    was_dc: bool,
    is_peer_off: bool = False,
) -> tuple[int, int]:
    """Return the priority delay and the race delay. The race delay applies only if priorities do not decide.

    There is no race with a peer that its fence device has reported as off.
    """
    if configuration.priority_fencing_delay_ms and own_weight != peer_weight:
        return (configuration.priority_fencing_delay_ms if peer_weight > own_weight else 0), 0
    return 0, (0 if was_dc or is_peer_off else RACE_DELAY_DEADTIMES * deadtime_ms)
