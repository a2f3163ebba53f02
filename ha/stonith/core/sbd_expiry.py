# SPDX-License-Identifier: GPL-2.0-or-later
"""Waits, after a fencing through sbd's disk, until the lease of the target's sbd has certainly expired (`sbd_lease`).

    member ──asked to withhold its lease──► lost ──its announced wait is over──► fenced
                                              ├── it has rebooted and rejoined ──► fenced
                                              └── it rejoins without a reboot, or quorum is lost ──► failed

The target may be unable to read the disk, and no other node can know that. So every fencing of a node that has
announced a wait takes that long. The request to withhold the lease only ends the membership: success never rests on it.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from msgspec import Struct

from ha.lib.machine import Instant, Outbox, Remote
from ha.stonith.core.absences import Absences
from ha.stonith.core.cluster import Cluster
from ha.stonith.core.permits import Permits
from ha.stonith.core.registry import Registry
from ha.stonith.core.survivors import Success
from ha.stonith.model.sbd import uses_sbd
from ha.stonith.msg import WithholdSbdLease

TIMER = "expiry"
REPEAT_MS = 1_000
EXCLUSION_MS = 60_000
"""The time that the cluster layer may need to exclude a member that was reset."""


class Wait(Struct, eq=False):
    success: Success
    on_end: Callable[[str], None]
    """Receives the reason why the fencing has failed, or ""."""
    deadline: Instant
    was_lost: bool = False
    awaits_proof: bool = False


class SbdExpiry:
    def __init__(
        self, outbox: Outbox, cluster: Cluster, registry: Registry, absences: Absences, permits: Permits
    ) -> None:
        self._outbox, self._cluster, self._registry = outbox, cluster, registry
        self._absences, self._permits, self._reports = absences, permits, registry.sbd
        self._waits: list[Wait] = []

    def limit_ms(self, success: Success) -> int:
        """Return the longest wait after this level, or 0 if it needs none. A member is reset, and then awaited."""
        devices = map(self._registry.device, success.devices)
        is_by_sbd = success.action != "on" and any(device is not None and uses_sbd(device) for device in devices)
        is_node = success.target not in self._registry.configuration.remote_nodes
        wait_ms = self._reports.lease_wait_ms(success.target) if is_by_sbd and is_node else 0
        return 2 * wait_ms + EXCLUSION_MS if wait_ms else 0

    def begin(self, success: Success, on_end: Callable[[str], None]) -> None:
        """Call `on_end`, now or within `limit_ms`, with the reason why the fencing has failed, or with ""."""
        if not (limit_ms := self.limit_ms(success)):
            on_end("")
            return
        self._waits.append(Wait(success, on_end, self._outbox.now + limit_ms))
        self.review()

    def review(self) -> None:
        """Reevaluate every wait. Called by the timer, and after a change of the membership."""
        if self._waits:
            self._outbox.arm_in(TIMER, REPEAT_MS)
        for wait in list(self._waits):
            if wait in self._waits:
                self._evaluate(wait)

    def _evaluate(self, wait: Wait) -> None:
        target, life = wait.success.target, wait.success.life
        if self._reports.has_rebooted(target, life, wait.success.requested_at):
            self._end(wait, "")
        elif self._outbox.now >= wait.deadline:
            self._end(wait, f"the agent reported success, but the lease of sbd on {target} has not certainly expired")
        elif target not in self._absences.members:
            self._await_expiry(wait)
        elif self._cluster.incarnations[target] == life and not wait.was_lost:
            self._outbox.send(Remote(target, "stonithd"), WithholdSbdLease())
        elif self._reports.has_reported_boot(target):
            self._end(wait, f"{target} is a member again, and has not rebooted")

    def _await_expiry(self, wait: Wait) -> None:
        target, view, now = wait.success.target, self._cluster.view, self._outbox.now
        if view is None or not self._excludes_lease():
            self._end(wait, f"without quorum, this node cannot know that the lease of sbd on {target} has expired")
            return
        due = self._due(target)
        if now < due and not wait.was_lost:
            self._outbox.log("notice", f"waiting {due - now} ms until the lease of sbd on {target} has expired")
        wait.was_lost = True
        if now >= due and not wait.awaits_proof:
            wait.awaits_proof = True
            self._permits.ask(view.id, partial(self._on_proof, wait, now))

    def _excludes_lease(self) -> bool:
        """Return True if a node outside this node's view cannot get a lease. Under `two_node`, a lease needs both."""
        layer = self._cluster.layer
        return self._absences.quorate or (layer is not None and layer.has_two_node_rule)

    def _due(self, target: str) -> Instant:
        return self._absences.since(target) + self._reports.lease_wait_ms(target)

    def _on_proof(self, wait: Wait, asked_at: Instant, refusal: str) -> None:
        """Let the fencing succeed if this node's view was still current at the end of the wait. Else keep waiting."""
        wait.awaits_proof, target = False, wait.success.target
        is_absent = target not in self._absences.members and not self._absences.in_doubt and self._excludes_lease()
        if wait in self._waits and not refusal and is_absent and asked_at >= self._due(target):
            self._end(wait, "")

    def _end(self, wait: Wait, failure: str) -> None:
        self._waits.remove(wait)
        wait.on_end(failure)
