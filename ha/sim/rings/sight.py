# SPDX-License-Identifier: GPL-2.0-or-later
"""What the service knows without asking, and its way to the nodes."""

from __future__ import annotations

from typing import Literal

from ha.machine import Message, Received, Remote
from ha.sim.agenda import MS
from ha.sim.world import World

MAX_LAG_US = 5_000
"""On top of the network's delay. Each door has its own: a view and a message of that view come in either order."""


class Sight:
    def __init__(self, world: World, media: tuple[str, ...], deadtime_ms: int) -> None:
        self.world = world
        self.deadtime_us = deadtime_ms * MS
        self.ended: dict[str, Literal["left", "fenced"]] = {}
        """By life."""
        self._media = media
        self._endings = dict.fromkeys(world.nodes, 0)
        self._arrives_us: dict[str, int] = {}

    @property
    def now_us(self) -> int:
        return self.world.agenda.now_us

    def life(self, node: str) -> str:
        return f"{node}.{self.world.nodes[node].boot}.{self._endings[node]}"

    def end(self, node: str, life: str, how: Literal["left", "fenced"]) -> None:
        """Whatever runs there from now on does so in another life."""
        self.ended.setdefault(life, how)
        if life == self.life(node):
            self._endings[node] += 1

    def runs(self, node: str, worker: str) -> bool:
        return worker in self.world.nodes[node].processes

    def reach(self, one: str, other: str) -> bool:
        """Both ways, at this instant."""
        return one == other or (self._speaks_to(one, other) and self._speaks_to(other, one))

    def _speaks_to(self, node: str, other: str) -> bool:
        is_awake = self.runs(node, "heartbeat") and self.runs(node, "ccm") and not self.world.nodes[node].paused
        return is_awake and not all(self.world.network.is_cut(node, other, medium) for medium in self._media)

    def tell(self, node: str, worker: str, sender: Remote, message: Message) -> None:
        """In order, to the worker that runs there now: what is under way ends with it."""
        door = self.world.nodes[node].processes.get(worker)
        if door is None:
            return
        weather = self.world.network.weather
        lag_us = weather.delay_us + self.world.chance("rings").randrange(MAX_LAG_US + weather.jitter_us)
        at_us = self._arrives_us[door.label] = max(self.now_us + lag_us, self._arrives_us.get(door.label, 0))
        self.world.agenda.at(at_us, lambda: door.post(Received(sender, message)))
