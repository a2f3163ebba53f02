# SPDX-License-Identifier: GPL-2.0-or-later
"""Forms rings of daemons that all reach each other, and carries their messages.

A ring is intact while all its daemons are awake and reach each other. Only then does it deliver. A broken ring gives no
warning, and its messages wait for the next. It ends

* after token + consensus, or
* as soon as all its nodes answer again, if the token has timed out or a daemon has been restarted, or
* at once, if a daemon has stopped cleanly.

A daemon that slept while the others formed a new ring stays in the old one for THAW_US more, with its quorum.
"""

from __future__ import annotations

from itertools import combinations

from ha.corosync.model.api import RingId
from ha.corosync.model.settings import Settings
from ha.sim.agenda import MS, SECOND
from ha.sim.rings import groups
from ha.sim.rings.daemon import Daemon, GroupMessage, Ring
from ha.sim.rings.votequorum import Votequorum
from ha.sim.world import World

THAW_US = 2 * SECOND
RETRY_US = 1_250 * MS
"""A lone daemon that reaches only a part of another ring forms a new ring of its own at this interval."""
POLLS_PER_DEADTIME = 20
SEQUENCE_STEP = 4
TOKEN_WAIT_US = 700
"""The longest time for which a message waits for the token, on a good network."""
RETRANSMIT_US = 50 * MS
HALF_SENT_SHARE = 0.5


class Totem:
    def __init__(self, world: World, settings: Settings, media: tuple[str, ...], votequorum: Votequorum) -> None:
        self.daemons: dict[str, Daemon] = {}
        """The latest daemon of each node, which may have ended."""
        self.sequences: dict[str, int] = {}
        """The ring sequence that each node has on its disk."""
        self.media = media
        self._world = world
        self._settings = settings
        self._votequorum = votequorum
        self._chance = world.chance("corosync")
        self._merges_us: dict[tuple[Daemon, ...], int] = {}
        self._sending: set[Daemon] = set()
        self._poll()

    def _poll(self) -> None:
        self.review()
        self._world.agenda.after(self._settings.deadtime_ms * MS // POLLS_PER_DEADTIME, self._poll)

    # Reachability ----------------------------------------------------------------------------------------------------

    def is_linked(self, one: Daemon, other: Daemon, medium: str) -> bool:
        is_cut, names = self._world.network.is_cut, (one.host.name, other.host.name)
        return one.is_awake and other.is_awake and not is_cut(*names, medium) and not is_cut(*names[::-1], medium)

    def _reach(self, one: Daemon, other: Daemon) -> bool:
        return any(self.is_linked(one, other, medium) for medium in self.media)

    def _are_connected(self, daemons: tuple[Daemon, ...]) -> bool:
        if not all(daemon.is_awake for daemon in daemons):
            return False
        network = self._world.network
        return not (network.cuts or network.minority) or all(self._reach(*pair) for pair in combinations(daemons, 2))

    def _is_intact(self, ring: Ring) -> bool:
        if ring.broken_us is not None and self._world.agenda.now_us - ring.broken_us >= self._settings.token_ms * MS:
            return False
        return all(daemon.ring is ring for daemon in ring.daemons) and self._are_connected(ring.daemons)

    # Messages --------------------------------------------------------------------------------------------------------

    def send(self, daemon: Daemon, message: GroupMessage) -> None:
        daemon.unsent.append(message)
        if daemon in self._sending:
            return
        self._sending.add(daemon)
        quality = self._world.network.quality
        delay_us = quality.delay_us + self._chance.randrange(TOKEN_WAIT_US + quality.jitter_us)
        if quality.loss and self._chance.random() < quality.loss:
            delay_us += RETRANSMIT_US
        self._world.agenda.after(delay_us, lambda: self._on_token(daemon))

    def _on_token(self, daemon: Daemon) -> None:
        self._sending.remove(daemon)
        ring = daemon.ring
        if ring is None or not daemon.is_awake or not daemon.is_synchronized:
            return
        if self._is_intact(ring):
            self._flush(daemon, ring)
        elif ring.broken_us is None and daemon.unsent and self._chance.random() < HALF_SENT_SHARE:
            daemon.half_sent.append(daemon.unsent.popleft())

    def _flush(self, sender: Daemon, ring: Ring) -> None:
        for message in (*sender.half_sent, *sender.unsent):
            for daemon in ring.daemons:
                groups.deliver(daemon, message)
        sender.half_sent.clear()
        sender.unsent.clear()

    # Rings -----------------------------------------------------------------------------------------------------------

    def review(self) -> None:
        """Form the rings that are due, and let the intact ones decide on quorum and deliver."""
        now_us = self._world.agenda.now_us
        running = [daemon for daemon in self.daemons.values() if daemon.is_running]
        for daemon in running:
            if not daemon.is_awake:
                daemon.asleep_us = now_us
            elif daemon.ring is None:
                self._form((daemon,))
        for ring in _rings_of(running):
            if self._is_intact(ring):
                ring.broken_us = None
            elif ring.broken_us is None:
                ring.broken_us = now_us
        self._regroup([daemon for daemon in running if daemon.is_awake and self._is_free(daemon)])
        intact = [ring for ring in _rings_of(running) if self._is_intact(ring)]
        self._votequorum.review(intact)
        for ring in intact:
            for daemon in ring.daemons:
                if daemon.is_synchronized and (daemon.half_sent or (daemon.unsent and daemon not in self._sending)):
                    self._flush(daemon, ring)
        for daemon in running:
            daemon.answer_questions()

    def _is_free(self, daemon: Daemon) -> bool:
        """Return True if the daemon can enter a new ring now."""
        ring, now_us = daemon.ring, self._world.agenda.now_us
        assert ring is not None
        if ring.broken_us is None:
            return True
        if daemon.asleep_us >= ring.broken_us and any(other.ring is not ring for other in ring.daemons):
            return now_us - daemon.asleep_us >= THAW_US
        if now_us - ring.broken_us >= self._settings.deadtime_ms * MS:
            return True
        awaited = (self.daemons[each.host.name] for each in ring.daemons if each.ended != "stopped")
        return self._are_connected(tuple(awaited))

    def _regroup(self, free: list[Daemon]) -> None:
        """Form a ring of each connected group at once if one of its rings has ended, and else after a merge delay."""
        now_us, token_us = self._world.agenda.now_us, self._settings.token_ms * MS
        merges_us = {}
        for group in self._connected_groups(free):
            rings = _rings_of(list(group))
            if len(rings) == 1 and rings[0].broken_us is None and rings[0].daemons == group:
                is_shut_out = len(group) == 1 and any(self._reach(*group, each) for each in free if each not in group)
                if is_shut_out and now_us - rings[0].synchronized_us >= RETRY_US:
                    self._form(group)
            elif all(self._is_intact(ring) for ring in rings):
                merges_us[group] = self._merges_us.get(group) or now_us + self._chance.randrange(token_us)
                if now_us >= merges_us[group]:
                    self._form(group)
            else:
                self._form(group)
        self._merges_us = merges_us

    def _connected_groups(self, daemons: list[Daemon]) -> list[tuple[Daemon, ...]]:
        """Split the daemons into fully connected groups. Intact rings stay whole, and the largest is placed first."""
        units = [ring.daemons for ring in _rings_of(daemons) if ring.broken_us is None]
        loose = [daemon for daemon in daemons if not any(daemon in unit for unit in units)]
        loose.sort(key=lambda daemon: -sum(self._reach(daemon, other) for other in daemons if other is not daemon))
        found: list[tuple[Daemon, ...]] = []
        for unit in sorted((*((daemon,) for daemon in loose), *units), key=lambda unit: -len(unit)):
            fitting = next((at for at, group in enumerate(found) if self._are_connected(group + unit)), None)
            if fitting is None:
                found.append(unit)
            else:
                found[fitting] += unit
        return [tuple(sorted(group, key=lambda daemon: daemon.node_id)) for group in found]

    def _form(self, daemons: tuple[Daemon, ...]) -> None:
        names = [daemon.host.name for daemon in daemons]
        sequence = max(self.sequences.get(name, 0) for name in names) + SEQUENCE_STEP
        self.sequences.update(dict.fromkeys(names, sequence))
        ring = Ring(RingId(daemons[0].node_id, sequence), daemons)
        ring.synchronized_us = self._world.agenda.now_us + self._votequorum.sync_us(ring)
        self._world.log("corosync", "info", f"ring {ring.id.node_id}.{sequence}: {' '.join(names)}")
        groups.move_into(ring)
        self._world.agenda.at(ring.synchronized_us, self.review)


def _rings_of(daemons: list[Daemon]) -> list[Ring]:
    return list(dict.fromkeys(daemon.ring for daemon in daemons if daemon.ring is not None))
