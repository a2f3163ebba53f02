# SPDX-License-Identifier: GPL-2.0-or-later
"""One simulated corosync process, the ring that it is in, and the connections of its clients."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Literal

from msgspec import Struct, field

from ha.corosync.model import api
from ha.sim.agenda import MS
from ha.sim.host import Host
from ha.sim.process import Process

Handle = Literal["cpg", "quorum", "cfg"]

MAX_LAG_US = 300
RARE_LAG_US = 20 * MS
RARE_LAG_SHARE = 0.2
"""The fraction of membership callbacks that take up to RARE_LAG_US, so that those of another handle overtake them."""


class Connection:
    """A worker's connection. Callbacks are ordered only within one handle, and wait without limit for a Listen."""

    def __init__(self, process: Process, identity: api.Process, request: api.Connect) -> None:
        self.process = process
        self.identity = identity
        self.group = request.group
        self.follows_quorum = request.follows_quorum
        self.is_open = True
        self.has_ring = False
        """It has been sent a RingChanged."""
        self._arrives_us: dict[Handle, int] = {}
        self._ready: list[api.Callback] = []
        self._listening: str | None = None

    def notify(self, handle: Handle, callback: api.Callback) -> None:
        env = self.process.env
        chance = env.chance("corosync")
        is_late = not isinstance(callback, api.Delivered) and chance.random() < RARE_LAG_SHARE
        at_us = env.agenda.now_us + chance.randrange(RARE_LAG_US if is_late else MAX_LAG_US)
        at_us = self._arrives_us[handle] = max(at_us, self._arrives_us.get(handle, 0))
        env.agenda.at(at_us, lambda: self._arrive(callback))

    def listen(self, operation: str) -> None:
        assert self._listening is None, f"{self.process!r} has two pending Listens"
        self._listening = operation
        self._dispatch()

    def _arrive(self, callback: api.Callback) -> None:
        if self.is_open:
            self.is_open = not isinstance(callback, api.Disconnected)
            self._ready.append(callback)
            self._dispatch()

    def _dispatch(self) -> None:
        if self._listening is not None and self._ready:
            self.process.finish(self._listening, tuple(self._ready))
            self._listening, self._ready = None, []


class GroupMessage(Struct, frozen=True):
    """A message of the group service: the data of a multicast, a join, or the reason for a leave."""

    group: str
    sender: api.Process
    content: bytes | Literal["join", "left", "process down"]


class Ring(Struct, eq=False):
    """One membership of daemons. A daemon stays in its ring until it forms another, even if the others have left."""

    id: api.RingId
    daemons: tuple[Daemon, ...]
    synchronized_us: int = 0
    """Until this time the ring has no verdict on quorum and delivers nothing, and sends get "try again"."""
    broken_us: int | None = None
    """Since when the token has not gone round."""
    is_quorate: bool | None = None
    has_device_vote: bool = False

    @property
    def node_ids(self) -> tuple[int, ...]:
        return tuple(daemon.node_id for daemon in self.daemons)


class Daemon(Struct, eq=False):
    """One process of corosync. A restart creates a new Daemon."""

    host: Host
    node_id: int
    boot: int
    ring: Ring | None = None
    ended: Literal["killed", "stopped"] | None = None
    is_frozen: bool = False
    asleep_us: int = -1
    """The last time at which it was seen frozen, or its host paused."""
    has_seen_all: bool = False
    """It has been in a ring of all nodes, which `wait_for_all` requires."""
    connections: list[Connection] = []
    groups: dict[str, set[api.Process]] = {}
    unsent: deque[GroupMessage] = field(default_factory=deque)
    half_sent: list[GroupMessage] = []
    """Sent as the ring broke. Only the daemons that move on together with this one deliver them."""
    questions: list[Callable[[], None]] = []
    """Requests that are answered once the daemon is awake and has a verdict, or has ended."""

    @property
    def is_running(self) -> bool:
        return self.ended is None and self.host.is_up_since(self.boot)

    @property
    def is_awake(self) -> bool:
        return self.is_running and not self.is_frozen and not self.host.paused

    @property
    def is_synchronized(self) -> bool:
        return self.ring is not None and self.ring.is_quorate is not None

    def members_of(self, group: str) -> list[Connection]:
        """Return the local connections whose join of this group has been delivered."""
        members = self.groups.get(group, ())
        return [each for each in self.connections if each.group == group and each.identity in members]

    def answer_questions(self) -> None:
        if self.questions and (not self.is_running or (self.is_awake and self.is_synchronized)):
            questions, self.questions = self.questions, []
            for answer in questions:
                answer()
