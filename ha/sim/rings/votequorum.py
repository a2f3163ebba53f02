# SPDX-License-Identifier: GPL-2.0-or-later
"""corosync's verdict on a ring. It counts the votes of daemons, whether or not anything is connected to them.

* `two_node` gives quorum to a single node once it has seen its peer (`wait_for_all`), so both halves have it.
* The quorum device decides like qnetd's `ffsplit`. The world's tie-breaker stands for qnetd, with the same faults. A
  ring that does not reach qnetd waits seconds for its verdict, while the other half has quorum already.
"""

from __future__ import annotations

from ha.corosync.model import api
from ha.corosync.model.settings import Settings
from ha.sim.agenda import MS
from ha.sim.rings.daemon import Connection, Ring
from ha.sim.world import World

SYNC_US = (1 * MS, 10 * MS)
"""The range of the time from a new ring to its verdict, without a quorum device."""
DEVICE_SYNC_US = (5 * MS, 600 * MS)
"""The same for a ring that reaches qnetd."""


class Votequorum:
    def __init__(self, world: World, settings: Settings) -> None:
        self._world = world
        self._settings = settings
        self._votes = {node.node_id: node.votes for node in settings.nodes}
        self._elected: Ring | None = None

    def sync_us(self, ring: Ring) -> int:
        """Draw the time from this new ring to its verdict."""
        chance, limit_us = self._world.chance("corosync"), self._settings.device_wait_ms * MS
        if self._settings.device is None:
            return chance.randrange(*SYNC_US)
        if self._reaches_qnetd(ring):
            return min(chance.randrange(*DEVICE_SYNC_US) + self._world.register.delay_us, limit_us)
        return chance.randrange(limit_us // 2, limit_us)

    def count(self, ring: Ring) -> api.Votes:
        device = self._settings.device
        device_votes = 0 if device is None else device.votes
        expected = sum(self._votes.values()) + device_votes
        total = sum(self._votes[node_id] for node_id in ring.node_ids) + device_votes * ring.has_device_vote
        quorum, has_device = 1 if self._settings.two_node else expected // 2 + 1, device is not None
        return api.Votes(expected, total, quorum, ring.has_device_vote, has_device, has_device)

    def review(self, intact: list[Ring]) -> None:
        """Give each intact ring its verdict when that is due, or a new one. A broken ring keeps its last verdict."""
        if self._settings.device is not None:
            self._elect(intact)
        for ring in intact:
            if self._world.agenda.now_us < ring.synchronized_us:
                continue
            ring.has_device_vote = ring is self._elected
            for daemon in ring.daemons:
                daemon.has_seen_all |= len(ring.daemons) == len(self._votes)
            votes = self.count(ring)
            waits_for_all = self._settings.two_node and not ring.daemons[0].has_seen_all
            is_quorate = votes.total >= votes.quorum and not waits_for_all
            if is_quorate != ring.is_quorate:
                ring.is_quorate = is_quorate
                for connection in (each for daemon in ring.daemons for each in daemon.connections):
                    report_quorum(connection, ring)

    def _elect(self, intact: list[Ring]) -> None:
        """Choose the largest ring with half of the nodes or more. Of two halves the elected one, or the lowest id."""
        eligible = [ring for ring in intact if 2 * len(ring.daemons) >= len(self._votes) and self._reaches_qnetd(ring)]
        self._elected = max(
            eligible, key=lambda ring: (len(ring.daemons), ring is self._elected, -ring.id.node_id), default=None
        )

    def _reaches_qnetd(self, ring: Ring) -> bool:
        qnetd = self._world.register
        return not qnetd.is_dead and not any(daemon.host.name in qnetd.unreachable for daemon in ring.daemons)


def report_quorum(connection: Connection, ring: Ring) -> None:
    if connection.follows_quorum and ring.is_quorate is not None:
        connection.notify("quorum", api.QuorumChanged(ring.id, ring.node_ids, ring.is_quorate))
