# SPDX-License-Identifier: GPL-2.0-or-later
"""The connected workers of this node, and the messages that are held for those that are not connected."""

from __future__ import annotations

from collections import deque

from ha.heartbeat.msg import Deliver
from ha.lib.machine import Local, Outbox

HEARTBEAT = "heartbeat"
CCM = "ccm"
HARESOURCES = "haresources"
CRMD = "crmd"
STONITHD = "stonithd"

MAX_HELD_MESSAGES = 10_000
MAX_HELD_BYTES = 128 * 1024 * 1024
MAX_HELD_MODULES = 64


class Modules:
    def __init__(self, outbox: Outbox) -> None:
        self.outbox = outbox
        self.up: dict[str, None] = {}
        """The connected workers, in the order in which they connected."""
        self.programs: dict[str, None] = {}
        """The names of the signed-on API clients, with their prefix; see `api`."""
        self.congested: dict[str, None] = {}
        """The connected workers that have fallen behind in reading their messages."""
        self.held: dict[str, deque[Deliver]] = {}
        self.held_messages = 0
        self.held_bytes = 0
        self.dropped: dict[str, int] = {}

    def names(self) -> list[str]:
        """Return the connected workers and named API clients, as they are announced to the peers."""
        return [*self.up, *self.programs]

    def on_connected(self, module: str) -> None:
        self.up[module] = None

    def release_held(self, module: str) -> None:
        """Send a worker the messages that arrived while it was not connected."""
        dropped = self.dropped.pop(module, 0)
        if dropped:
            self.outbox.log("error", f"{dropped} messages for {module} were dropped while it was not running")
        for message in self.held.pop(module, ()):
            self.held_messages -= 1
            self.held_bytes -= len(message.body)
            self.outbox.send(Local(module), message)
        assert self.held_messages >= 0
        assert self.held_bytes >= 0

    def on_disconnected(self, module: str) -> None:
        self.up.pop(module, None)

    def set_congested(self, module: str, congested: bool) -> bool:
        """Record whether a worker has fallen behind. Return True if that is a change."""
        if (congested and module in self.up) == (module in self.congested):
            return False
        if module in self.congested:
            del self.congested[module]
        else:
            self.congested[module] = None
        return True

    def deliver(self, module: str, message: Deliver) -> None:
        """Send a message to a worker, or hold it until the worker connects.

        If the queue is full, drop it and log that.
        """
        if module in self.up:
            self.outbox.send(Local(module), message)
            return
        full = (
            self.held_messages >= MAX_HELD_MESSAGES
            or self.held_bytes + len(message.body) > MAX_HELD_BYTES
            or (module not in self.held and len(self.held) >= MAX_HELD_MODULES)
        )
        if full:
            self.dropped[module] = self.dropped.get(module, 0) + 1
            if self.dropped[module] == 1:
                text = f"dropping messages for {module}: the queue for workers that are not running is full"
                self.outbox.log("error", text)
            return
        self.held.setdefault(module, deque()).append(message)
        self.held_messages += 1
        self.held_bytes += len(message.body)
