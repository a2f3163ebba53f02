# SPDX-License-Identifier: GPL-2.0-or-later
"""The metrics of a node without a CRM: which of the two nodes runs which groups."""

from __future__ import annotations

from collections.abc import Iterator

from ha.client.metrics.family import Family
from ha.client.status.haresources import place
from ha.haresources.msg import Holding

STATES = ("stopped", "starting", "running", "stopping", "failed", "stuck")


def families_of(holding: Holding) -> Iterator[Family]:
    states = Family("ha_group_state", "A group of haresources on this node; one line a state, 1 for what holds.")
    places = Family("ha_group_runs", "On which node a group of haresources runs, in the label; 0 without one: nowhere.")
    for group in holding.groups:
        for state in STATES:
            states.add(state == group.state, group=group.key, home=group.home, state=state)
        where = place(holding, group)
        places.add(bool(where), group=group.key, home=group.home, node=where)
    peer = Family("ha_peer_is_there", "Whether the other node of a cluster without a CRM lives.")
    peer.add(holding.peer_state in ("up", "active"), node=holding.peer)
    yield from (states, places, peer)
