# SPDX-License-Identifier: GPL-2.0-or-later
"""Messages between namesakes, whatever the views are: a channel from each node to each that it has reached of late."""

from __future__ import annotations

from itertools import permutations

from msgspec import Struct

from ha.heartbeat.msg import Deliver, ModuleStatus, Transmit
from ha.machine import Message, Remote
from ha.sim.rings.sight import Sight


class Channel(Struct):
    """One way, between two lives. `waiting`, by module, is what was said while they did not reach each other."""

    lives: tuple[str, str]
    reached_us: int
    waiting: list[tuple[str, Message]] = []


class Channels:
    def __init__(self, sight: Sight) -> None:
        self.sight = sight
        self.signed_on: dict[str, list[str]] = {node: [] for node in sight.world.nodes}
        self._channels: dict[tuple[str, str], Channel] = {}

    def look(self) -> None:
        sight = self.sight
        for pair in permutations(self.signed_on, 2):
            lives = sight.life(pair[0]), sight.life(pair[1])
            channel, is_reached = self._channels.get(pair), sight.reach(*pair)
            if channel is None:
                if is_reached:
                    self._open(*pair, lives)
            elif channel.lives != lives or (not is_reached and sight.now_us - channel.reached_us >= sight.deadtime_us):
                self._close(*pair)
                if is_reached:
                    self._open(*pair, lives)
            elif is_reached:
                channel.reached_us = sight.now_us
                self._flush(*pair)

    def _open(self, sender: str, receiver: str, lives: tuple[str, str]) -> None:
        self._channels[sender, receiver] = Channel(lives, self.sight.now_us)
        for module in self.signed_on[sender]:
            self._send(sender, receiver, module, ModuleStatus(node=sender, module=module, up=True))

    def _close(self, sender: str, receiver: str) -> None:
        del self._channels[sender, receiver]
        for module in self.signed_on[receiver]:
            gone = ModuleStatus(node=sender, module=module, up=False)
            self.sight.tell(receiver, "heartbeat", Remote(sender, module), gone)

    def sign(self, node: str, module: str, *, up: bool) -> None:
        self.signed_on[node] = [name for name in self.signed_on[node] if name != module] + [module] * up
        for other in (name for name in self.signed_on if name != node):
            self._send(node, other, module, ModuleStatus(node=node, module=module, up=up))
            if up and module in self.signed_on[other]:
                self._send(other, node, module, ModuleStatus(node=other, module=module, up=True))

    def transmit(self, node: str, module: str, message: Transmit) -> None:
        assert message.to_module == module, f"{module} speaks to {message.to_module}, which is not its namesake"
        delivery = Deliver(from_node=node, from_module=module, body=message.body)
        for receiver in self.signed_on if message.to_node is None else [message.to_node]:
            self._send(node, receiver, module, delivery)

    def _send(self, sender: str, receiver: str, module: str, message: Message) -> None:
        if sender == receiver:
            self.sight.tell(receiver, "heartbeat", Remote(sender, module), message)
        elif channel := self._channels.get((sender, receiver)):
            channel.waiting.append((module, message))
            self._flush(sender, receiver)

    def _flush(self, sender: str, receiver: str) -> None:
        sight, channel = self.sight, self._channels[sender, receiver]
        if sight.reach(sender, receiver) and channel.lives == (sight.life(sender), sight.life(receiver)):
            for module, message in channel.waiting:
                sight.tell(receiver, "heartbeat", Remote(sender, module), message)
            channel.waiting.clear()
