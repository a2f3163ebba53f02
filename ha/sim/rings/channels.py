# SPDX-License-Identifier: GPL-2.0-or-later
"""Messages between peer daemons, independent of views. Each node has a channel to every recently reached node."""

from __future__ import annotations

from itertools import permutations

from msgspec import Struct

from ha.heartbeat.msg import Deliver, ModuleStatus, Transmit
from ha.machine import Message, Remote
from ha.sim.rings.connectivity import Connectivity


class Channel(Struct):
    """A one-way channel between two node incarnations."""

    incarnations: tuple[str, str]
    reached_us: int
    waiting: list[tuple[str, Message]] = []
    """The messages, with their modules, that were sent while the nodes could not reach each other."""


class Channels:
    def __init__(self, connectivity: Connectivity) -> None:
        self.connectivity = connectivity
        self.signed_on: dict[str, list[str]] = {node: [] for node in connectivity.world.nodes}
        self._channels: dict[tuple[str, str], Channel] = {}

    def poll(self) -> None:
        connectivity = self.connectivity
        for pair in permutations(self.signed_on, 2):
            incarnations = connectivity.incarnation(pair[0]), connectivity.incarnation(pair[1])
            channel, is_reached = self._channels.get(pair), connectivity.reach(*pair)
            if channel is None:
                if is_reached:
                    self._open(*pair, incarnations)
            elif channel.incarnations != incarnations or (
                not is_reached and connectivity.now_us - channel.reached_us >= connectivity.deadtime_us
            ):
                self._close(*pair)
                if is_reached:
                    self._open(*pair, incarnations)
            elif is_reached:
                channel.reached_us = connectivity.now_us
                self._flush(*pair)

    def _open(self, sender: str, receiver: str, incarnations: tuple[str, str]) -> None:
        self._channels[sender, receiver] = Channel(incarnations, self.connectivity.now_us)
        for module in self.signed_on[sender]:
            self._send(sender, receiver, module, ModuleStatus(node=sender, module=module, up=True))

    def _close(self, sender: str, receiver: str) -> None:
        del self._channels[sender, receiver]
        for module in self.signed_on[receiver]:
            gone = ModuleStatus(node=sender, module=module, up=False)
            self.connectivity.deliver(receiver, "heartbeat", Remote(sender, module), gone)

    def sign(self, node: str, module: str, *, up: bool) -> None:
        self.signed_on[node] = [name for name in self.signed_on[node] if name != module] + [module] * up
        for other in (name for name in self.signed_on if name != node):
            self._send(node, other, module, ModuleStatus(node=node, module=module, up=up))
            if up and module in self.signed_on[other]:
                self._send(other, node, module, ModuleStatus(node=other, module=module, up=True))

    def transmit(self, node: str, module: str, message: Transmit) -> None:
        assert message.to_module == module, f"{module} sends to {message.to_module}, which is not its peer daemon"
        delivery = Deliver(from_node=node, from_module=module, body=message.body)
        for receiver in self.signed_on if message.to_node is None else [message.to_node]:
            self._send(node, receiver, module, delivery)

    def _send(self, sender: str, receiver: str, module: str, message: Message) -> None:
        if sender == receiver:
            self.connectivity.deliver(receiver, "heartbeat", Remote(sender, module), message)
        elif channel := self._channels.get((sender, receiver)):
            channel.waiting.append((module, message))
            self._flush(sender, receiver)

    def _flush(self, sender: str, receiver: str) -> None:
        connectivity, channel = self.connectivity, self._channels[sender, receiver]
        if connectivity.reach(sender, receiver) and channel.incarnations == (
            connectivity.incarnation(sender),
            connectivity.incarnation(receiver),
        ):
            for module, message in channel.waiting:
                connectivity.deliver(receiver, "heartbeat", Remote(sender, module), message)
            channel.waiting.clear()
