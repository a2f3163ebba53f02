# SPDX-License-Identifier: GPL-2.0-or-later
"""When what a lost node held may be started here (P1).

A node that said goodbye, or `shutdone`, has released everything. One that fell silent may still run all of it: it is
fenced first, by the stonith_host lines of ha.cf, until a device confirms it. Without a device an operator confirms
(`hb_takeover --dead NODE`). `unfenced_takeover TIME` in ha.cf has it done after that time without any proof, as
Heartbeat 3.0.6 does at once: two copies are possible then, and the log says so.
"""

from __future__ import annotations

from ha.haresources.core.announce import announce
from ha.haresources.core.conversation import Conversation
from ha.haresources.core.peer import FENCE_AGAIN, Peer
from ha.haresources.core.settings import Settings
from ha.haresources.model.execution import FenceEnd, FencePeer
from ha.haresources.model.hold import ALL
from ha.machine import Fence, Outbox

RETRY_MS = 10_000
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
        """For an operator's word."""
        self.target_generation = 0
        """Of the peer's heartbeat, when it was fenced last."""

    def returned(self) -> None:
        self.waits = False
        for timer in (GRACE, FENCE_AGAIN):
            self._outbox.disarm(timer)

    def consider(self) -> None:
        """The peer is dead, or was never heard."""
        settings = self._settings
        if self._conversation.owned == ALL or self._peer.state != "dead" or self.fencing:
            return
        if self._conversation.phase == "looking":
            return
        if self._conversation.phase in ("leaving", "left"):
            return  # nothing will be taken here: the peer may be the only one that still runs something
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

    def fenced(self, operation: str, end: FenceEnd) -> None:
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
            self.consider()
        else:
            self._outbox.log("error", f"cannot fence node {peer}: {end.text}; retrying in {RETRY_MS} ms")
            self._outbox.arm_in(FENCE_AGAIN, RETRY_MS)

    def confirmed(self) -> str:
        """By an operator. Returns why not, or ""."""
        if self._peer.state != "dead":
            return f"node {self._settings.peer} is {self._peer.state}, not lost"
        if self._conversation.phase == "looking":
            return "this node has just started: try again"
        self.waits = False
        self._take("an operator confirmed that it is down")
        return ""

    def grace_is_over(self) -> None:
        if self._peer.state == "dead":
            self._take("taking over without fencing (unfenced_takeover)")

    def _take(self, why: str) -> None:
        if self._conversation.phase not in ("leaving", "left"):
            self._conversation.take(ALL, f"node {self._settings.peer} is lost: {why}")
