# SPDX-License-Identifier: GPL-2.0-or-later
"""Ping nodes: hosts outside the cluster, usually routers, that show whether this node's network works.

Every address gets an echo request with each keepalive. A ping node is up when any of its addresses replies, and dead
when none has for deadping. It is not a member, has no vote and runs nothing.

A request carries our name, generation and a count, so replies to other programs are ignored. Echoes are not
authenticated, and can be forged by anyone who can inject packets.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal, TypeAlias

from msgspec import Struct

from ha.heartbeat.core.context import Context
from ha.heartbeat.model.ha_cf import PING, PingNode
from ha.lib.machine import Instant, Packet, Wire

PingState: TypeAlias = Literal["init", "ping", "dead"]  # as Heartbeat names them


class Ping(Struct):
    node: PingNode
    deadline: Instant
    state: PingState = "init"
    last_heard: Instant | None = None
    oldest_valid: int = 1
    """Replies to requests with a lower count are too old, and are ignored."""


class Pings:
    """Monitors the ping nodes, and calls `changed` whenever one changes its state."""

    def __init__(self, context: Context, pings: dict[str, Ping], changed: Callable[[str, PingState], None]) -> None:
        self.context = context
        self.changed = changed
        self.pings = pings
        self.count = 0

    def begin(self) -> None:
        ha_cf = self.context.ha_cf
        deadline = self.context.now + max(ha_cf.deadping_ms, ha_cf.times.initdead_ms)
        self.pings.update({node.name: Ping(node, deadline) for node in ha_cf.ping})

    def _token(self, count: int) -> bytes:
        return f"ha {self.context.node} {self.context.generation:x} {count:x}".encode()

    def send_requests(self) -> None:
        """Send an echo request to every address, and mark overdue ping nodes as dead.

        This runs with every keepalive.
        """
        context = self.context
        if not self.pings:
            return
        self.count += 1
        packet = Packet(data=self._token(self.count))
        for ping in self.pings.values():
            ping.oldest_valid = self.count - context.ha_cf.deadping_ms // context.times.keepalive_ms
            if ping.state != "dead" and context.now >= ping.deadline:
                silent = "never" if ping.last_heard is None else f"{context.now - ping.last_heard} ms ago"
                self._become(ping, "dead", f"last answered {silent} (deadping {context.ha_cf.deadping_ms} ms)")
            for address in ping.node.addresses:
                context.send(Wire(ping.node.medium, address), packet)

    def on_echo(self, wire: Wire, data: bytes) -> None:
        """Handle an echo reply. Replies to other programs' requests and outdated ones are ignored."""
        ping = self.pings.get(wire.medium.removeprefix(f"{PING} "))
        prefix = f"ha {self.context.node} {self.context.generation:x} ".encode()
        if ping is None or wire.peer not in ping.node.addresses or not data.startswith(prefix):
            return
        try:
            count = int(data[len(prefix) :], 16)
        except ValueError:
            return
        if not max(ping.oldest_valid, 1) <= count <= self.count:
            return
        ping.last_heard = self.context.now
        ping.deadline = self.context.now + self.context.ha_cf.deadping_ms
        if ping.state != "ping":
            self._become(ping, "ping", f"{wire.peer} answers")

    def on_stall(self, stall_ms: int) -> None:
        """Extend all deadlines after this process was stalled, because silence during that time proves nothing."""
        for ping in self.pings.values():
            ping.deadline = max(ping.deadline + stall_ms, self.context.now + self.context.times.warntime_ms)

    def _become(self, ping: Ping, state: PingState, evidence: str) -> None:
        old, ping.state = ping.state, state
        level: Literal["warning", "notice"] = "warning" if state == "dead" else "notice"
        self.context.log(level, f"ping node {ping.node.name}: {old} => {state}: {evidence}")
        self.changed(ping.node.name, state)
