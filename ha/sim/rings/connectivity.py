# SPDX-License-Identifier: GPL-2.0-or-later
"""Gives the ring service direct access to the simulation: node incarnations, reachability, and message delivery."""

from __future__ import annotations

from typing import Literal

from ha.machine import Message, Received, Remote
from ha.sim.agenda import MS
from ha.sim.world import World

MAX_LAG_US = 5_000
"""The maximum random delay on top of the network's. It differs per gateway, so a message may overtake its view."""


class Connectivity:
    def __init__(self, world: World, media: tuple[str, ...], deadtime_ms: int) -> None:
        self.world = world
        self.deadtime_us = deadtime_ms * MS
        self.ended: dict[str, Literal["left", "fenced"]] = {}
        """How each finished node incarnation has ended."""
        self._media = media
        self._endings = dict.fromkeys(world.nodes, 0)
        self._arrives_us: dict[str, int] = {}

    @property
    def now_us(self) -> int:
        return self.world.agenda.now_us

    def incarnation(self, node: str) -> str:
        return f"{node}.{self.world.nodes[node].boot}.{self._endings[node]}"

    def end(self, node: str, incarnation: str, how: Literal["left", "fenced"]) -> None:
        """Record that a node incarnation has ended. If it is the current one, the node continues as a new one."""
        self.ended.setdefault(incarnation, how)
        if incarnation == self.incarnation(node):
            self._endings[node] += 1

    def runs(self, node: str, worker: str) -> bool:
        return worker in self.world.nodes[node].processes

    def reach(self, one: str, other: str) -> bool:
        """Return True if the two nodes reach each other in both directions at this moment."""
        return one == other or (self._can_send_to(one, other) and self._can_send_to(other, one))

    def _can_send_to(self, node: str, other: str) -> bool:
        is_awake = self.runs(node, "heartbeat") and self.runs(node, "ccm") and not self.world.nodes[node].paused
        return is_awake and not all(self.world.network.is_cut(node, other, medium) for medium in self._media)

    def deliver(self, node: str, worker: str, sender: Remote, message: Message) -> None:
        """Deliver a message, in order, to the worker's current process. It is lost if that process dies first."""
        gateway = self.world.nodes[node].processes.get(worker)
        if gateway is None:
            return
        quality = self.world.network.quality
        lag_us = quality.delay_us + self.world.chance("rings").randrange(MAX_LAG_US + quality.jitter_us)
        at_us = self._arrives_us[gateway.label] = max(self.now_us + lag_us, self._arrives_us.get(gateway.label, 0))
        self.world.agenda.at(at_us, lambda: gateway.post(Received(sender, message)))
