# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides when the groups of a lost peer may start on this node.

A peer that has shut down cleanly has stopped all its groups. One that just falls silent may still run them, so starting
them could cause a split brain. It is first fenced with the stonith_host devices of ha.cf, until one succeeds. Without a
device, an operator must confirm that it is down: `hb_takeover --dead NODE`.

With `unfenced_takeover TIME` in ha.cf, the groups start after that time without any proof, as Heartbeat 3.0.6 does at
once. The log then warns that they may run on both nodes.
"""

from __future__ import annotations

from ha.haresources.core.announce import announce
from ha.haresources.core.conversation import Conversation
from ha.haresources.core.peer import FENCE_AGAIN, Peer
from ha.haresources.model.execution import FenceEnd, FencePeer
from ha.haresources.model.hold import ALL
from ha.haresources.model.settings import Settings
from ha.lib.machine import Fence, Outbox

GRACE = "grace"


class LostPeer:
    def __init__(self, outbox: Outbox, settings: Settings, peer: Peer, conversation: Conversation) -> None:
        self._outbox = outbox
        self._settings = settings
        self._peer = peer
        self._conversation = conversation
        self.fencing = False
        self.attempts = 0
        self.waits = False
        """The request for an operator's confirmation has been logged."""
        self.target_generation = 0
        """The generation of the peer's heartbeat when the last fencing began."""

    def on_peer_returned(self) -> None:
        """Cancel the recovery, because the peer is alive again."""
        self.waits = False
        for timer in (GRACE, FENCE_AGAIN):
            self._outbox.disarm(timer)

    def recover(self) -> None:
        """Recover a dead peer: fence it, start the unfenced_takeover timer, or ask an operator to confirm."""
        settings = self._settings
        if self._conversation.owned == ALL or self._peer.state != "dead" or self.fencing:
            return
        if self._conversation.phase == "looking":
            return
        if self._conversation.phase in ("leaving", "left"):
            return  # this node will start nothing, and the peer may be the only one that still runs a service
        if settings.devices:
            self._fence()
        elif settings.unfenced_takeover_ms >= 0:
            self._outbox.log(
                "critical",
                f"node {settings.peer} is lost and no fence device is configured for it; starting its groups on "
                f"this node in {settings.unfenced_takeover_ms} ms, even if they still run there "
                "(unfenced_takeover)",
            )
            self._outbox.arm_in(GRACE, settings.unfenced_takeover_ms)
        elif not self.waits:
            self.waits = True
            self._outbox.log(
                "critical",
                f"cannot take over: node {settings.peer} is lost and no fence device is configured for it, so "
                "its resources may still be running. Make sure that it is powered off, then run: hb_takeover "
                f"--dead {settings.peer}",
            )

    def _fence(self) -> None:
        devices = self._settings.devices
        device = devices[self.attempts % len(devices)]
        self.attempts += 1
        self.fencing = True
        self.target_generation = self._peer.generation
        operation = f"fence:{self.attempts}"
        self._outbox.log("warning", f"node {self._settings.peer} is lost; fencing it with {device.plugin}")
        self._outbox.emit(Fence(operation, FencePeer(device, self._settings.peer)))

    def on_fence_result(self, operation: str, end: FenceEnd) -> None:
        """Take over after a successful fencing, unless the peer has rejoined since. Retry a failed one."""
        assert operation == f"fence:{self.attempts}"
        self.fencing = False
        peer = self._settings.peer
        result = "OK" if end.confirmed else "bad"
        announce(self._outbox, "stonith", node=peer, result=result)
        if end.confirmed and self._peer.state == "dead" and self._peer.generation == self.target_generation:
            self._outbox.log("notice", f"node {peer} was fenced")
            self._take("it was fenced")
        elif end.confirmed:
            self._outbox.log("notice", f"node {peer} was fenced, but has rejoined since")
            self.recover()
        else:
            wait_ms = self._peer.schedule_retry()
            self._outbox.log("error", f"cannot fence node {peer}: {end.text}; retrying in {wait_ms} ms")

    def on_confirmed_dead(self) -> str:
        """Take over on an operator's confirmation that the peer is down. Return the reason for refusing, or ""."""
        if self._peer.state != "dead":
            return f"node {self._settings.peer} is {self._peer.state}, not lost"
        if self._conversation.phase == "looking":
            return "this node has just started: try again"
        self.waits = False
        self._take("an operator confirmed that it is down")
        return ""

    def on_grace_over(self) -> None:
        if self._peer.state == "dead":
            self._take("taking over without fencing (unfenced_takeover)")

    def _take(self, why: str) -> None:
        if self._conversation.phase not in ("leaving", "left"):
            self._conversation.take(ALL, f"node {self._settings.peer} is lost: {why}")
