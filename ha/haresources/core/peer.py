# SPDX-License-Identifier: GPL-2.0-or-later
"""What this node knows about the other node: whether it is alive, and which groups it has reported to hold."""

from __future__ import annotations

from collections.abc import Mapping

from ha.haresources.model.hold import ALL, LOCAL, NOTHING, WORDS, Hold
from ha.haresources.model.settings import Settings
from ha.heartbeat.msg import NodeState, NodeStatus
from ha.lib.machine import Instant, Outbox

FENCE_AGAIN = "fence-again"
"""The timer that starts or retries the recovery of a lost peer (`lost_peer`)."""
RECOVERY_DELAY_MS = 200
"""The wait before a lost peer is recovered. A Heartbeat 3.0.6 that restarts appears dead for a moment."""
FENCE_RACE_DELAY_MS = 10_000
"""An extra wait for the node whose name sorts last, so that two nodes that lose each other do not both get fenced.

It covers a device that takes 8 s, and nodes that notice the split 2 s apart.
"""


class Peer:
    def __init__(self, outbox: Outbox, settings: Settings) -> None:
        self._outbox = outbox
        self._settings = settings
        self.state: NodeState = "init"
        self.generation = 0
        """The generation of the peer's heartbeat, which changes when that restarts."""
        self.hold: Hold | None = None
        """The groups that the peer holds, as seen from the peer. None until it has reported them."""
        self.stable = False
        """The peer has reported that it is neither starting nor stopping groups."""
        self.is_old = False
        """The peer runs Heartbeat 3.0.6."""
        self.is_starting = False
        """The peer has sent `starting`. An unstable Heartbeat 3.0.6 that has not is releasing groups to shut down."""
        self.file_digest = ""
        """The digest of the peer's haresources file, as last reported or saved. Heartbeat 3.0.6 reports none."""
        self._first_turn_at: Instant = 0

    @property
    def alive(self) -> bool:
        return self.state in ("up", "active")

    def has_other_file(self, kinds: Hold = LOCAL) -> bool:
        """Return True if starting groups of these kinds is unsafe because the nodes' haresources files differ.

        A group that is local by this node's file may then run on the peer. A node that holds all groups is safe.
        """
        return kinds != ALL and self.file_digest not in ("", self._settings.haresources.mark)

    def restore(self, file_digest: str) -> None:
        self.file_digest = file_digest

    def set_old(self, is_old: bool) -> None:
        self.is_old = is_old

    def on_status(self, status: NodeStatus) -> None:
        self.state, self.generation = status.state, status.generation

    def on_starting(self) -> None:
        self.stable, self.is_starting = False, True

    def on_report(self, fields: Mapping[str, str]) -> bool:
        """Apply a `resource` message, and return True if it was a complete report.

        The peer's scripts also send such messages. Those lack `isstable` and cover only a part of what it holds.
        """
        hold, stable = WORDS.get(fields.get("rsc_hold", "")), fields.get("isstable")
        if hold is None or stable not in ("0", "1"):
            return False
        self.hold, self.stable = hold, stable == "1"
        self.file_digest = fields.get("result", "")
        self.is_starting &= fields.get("info") != "shutdown"
        return True

    def on_acquired(self, kinds: Hold) -> None:
        """Record that the peer has acquired these groups. Heartbeat 3.0.6 reports that only after its `done`."""
        self.hold = (self.hold or NOTHING) | kinds

    def on_joined(self) -> None:
        self.forget_report()
        self.is_starting = False

    def forget_report(self) -> None:
        self.hold, self.stable = None, False

    def schedule_recovery(self) -> None:
        """Arm the timer after which the lost peer is fenced or otherwise recovered."""
        settings = self._settings
        race_ms = FENCE_RACE_DELAY_MS if settings.devices and settings.node > settings.peer else 0
        self._first_turn_at = self._outbox.now + RECOVERY_DELAY_MS + race_ms
        self._outbox.arm_at(FENCE_AGAIN, self._first_turn_at)

    def schedule_retry(self) -> int:
        """Arm the timer for this node's next turn to fence, and return the wait. The peer has the turns in between."""
        period_ms = 2 * FENCE_RACE_DELAY_MS
        wait_ms = period_ms - (self._outbox.now - self._first_turn_at) % period_ms
        self._outbox.arm_in(FENCE_AGAIN, wait_ms)
        return wait_ms
