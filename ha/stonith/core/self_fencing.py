# SPDX-License-Identifier: GPL-2.0-or-later
"""Watchdog fencing: waits until the target's own watchdog must have reset it (docs/internals/timing.md).

    member ──asked to reset itself──► lost ──the wait is over──► fenced
                                        └── it rejoins, quorum is lost, or its watchdog is unknown ──► failed

The wait counts from the last moment at which any member may have seen the target (`absences`).

Only a partition with quorum may wait. A node without quorum loses its watchdog lease, and if neither side has quorum,
neither may assume that the other was reset. A wait succeeds only with proof that this node still has quorum at its end.

A node that has joined since the target's loss may have missed the withdrawal of its watchdog. The wait then also needs
a quorum's answers to a roll call, which follow their corrections of this node's reports.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from msgspec import Struct

from ha.lib.machine import Instant, Outbox, Remote
from ha.stonith.core.absences import Absences
from ha.stonith.core.cluster import Cluster
from ha.stonith.core.permits import Permits
from ha.stonith.core.watchdogs import Watchdogs
from ha.stonith.model.execution import FAILURE, SUCCESS, FenceAgentResult
from ha.stonith.msg import DeviceRan, ResetYourself, RunDevice

REPEAT_MS = 1_000
"""A target that is still a member is asked to reset itself at this interval."""
TIMER = "watchdog"


class Wait(Struct, eq=False):
    """One step of a fencing that waits for the target's watchdog."""

    step: RunDevice
    requester: str
    on_end: OnEnd
    begun: Instant
    was_lost: bool = False
    """The target has been seen outside the membership during this wait."""
    roll_call: str = ""
    """The key of the latest roll call."""
    answered: set[str] = set()


OnEnd = Callable[[Wait, FenceAgentResult], None]


class SelfFencing:
    def __init__(
        self, outbox: Outbox, cluster: Cluster, watchdogs: Watchdogs, absences: Absences, permits: Permits
    ) -> None:
        self._outbox = outbox
        self._cluster = cluster
        self._watchdogs = watchdogs
        self._permits = permits
        self._waits: dict[str, Wait] = {}
        self._absences = absences

    def find(self, key: str) -> Wait | None:
        return self._waits.get(key)

    def begin(self, step: RunDevice, requester: str, on_end: OnEnd) -> None:
        assert step.key not in self._waits
        wait = self._waits[step.key] = Wait(step, requester, on_end, self._outbox.now)
        self._evaluate(wait)

    def cancel(self, target: str) -> None:
        """End the waits for a target that an operator has confirmed as off. It must not be asked to reset again."""
        for wait in [each for each in self._waits.values() if each.step.target == target]:
            self._end(wait, f"{target} was confirmed as off")

    def review(self) -> None:
        """Reevaluate every wait after a membership event."""
        for wait in list(self._waits.values()):
            self._evaluate(wait)

    def on_timer(self, key: str) -> None:
        wait = self._waits.get(key)
        if wait is not None:
            self._evaluate(wait)

    def on_answer(self, answer: DeviceRan, node: str) -> None:
        for wait in [each for each in self._waits.values() if each.roll_call == answer.key]:
            wait.answered.add(node)
            if self._cluster.is_quorum(wait.answered):
                self._evaluate(wait)

    def _confirm_report(self, wait: Wait, due: Instant) -> bool:
        """Return True if no withdrawal of the target's watchdog can be unknown here. Otherwise ask the members."""
        if not self._absences.has_join_since_loss(wait.step.target):
            return True
        if (key := f"{TIMER} {wait.step.key} {due}") != wait.roll_call:
            wait.roll_call, wait.answered = key, {self._cluster.node}
        if self._cluster.is_quorum(wait.answered):
            return True
        for node in sorted(self._absences.members - wait.answered):
            self._watchdogs.send_with_roll_call(node, key)
        self._outbox.arm_in(f"{TIMER} {wait.step.key}", REPEAT_MS)
        return False

    def _on_permit(self, wait: Wait, asked_at: Instant, refusal: str) -> None:
        if self._waits.get(wait.step.key) is not wait:
            return
        if refusal:
            self._end(wait, refusal)
        else:
            self._evaluate(wait, proven_at=asked_at)

    def _evaluate(self, wait: Wait, proven_at: Instant | None = None) -> None:
        """Fail the wait, complete it, or arm its timer, depending on the membership and the time that has passed.

        `proven_at` is a time at which this node has just been proved to have had quorum.
        """
        target, absences = wait.step.target, self._absences
        if target in absences.members and wait.was_lost:
            self._end(wait, f"{target} is a member again")
            return
        wait_ms = self._watchdogs.wait_ms(target)
        if not wait_ms:
            self._end(wait, f"the watchdog of {target} is not known to be active")
            return
        if not absences.quorate:
            self._end(wait, f"cannot rely on the watchdog of {target} without quorum")
            return
        if target in absences.members:
            self._outbox.send(Remote(target, "stonithd"), ResetYourself(reason=f"{wait.step.action} requested"))
            self._outbox.arm_in(f"{TIMER} {wait.step.key}", REPEAT_MS)
            return
        due = absences.since(target) + wait_ms
        if self._outbox.now >= due and not absences.in_doubt:
            wait.was_lost = True
            if not self._confirm_report(wait, due):
                return
            if proven_at is not None and proven_at >= due:
                self._end(wait, "")
            else:
                self._permits.ask(None, partial(self._on_permit, wait, self._outbox.now))
            return
        text = f"waiting {due - self._outbox.now} ms for the watchdog of {target} to reset it"
        if not wait.was_lost:
            self._outbox.log("notice", text)
        wait.was_lost = True
        # While the membership is changing, the target may just have rejoined elsewhere. The next view decides.
        if self._outbox.now < due:
            self._outbox.arm_at(f"{TIMER} {wait.step.key}", due)

    def _end(self, wait: Wait, failure: str) -> None:
        absences = self._absences
        is_lost = absences.quorate and not absences.in_doubt and wait.step.target not in absences.members
        assert failure or is_lost, f"{wait.step.target} counts as reset only once a view with quorum has lost it"
        del self._waits[wait.step.key]
        rc = FAILURE if failure else SUCCESS
        result = FenceAgentResult(ok=not failure, rc=rc, reason=failure, exec_ms=self._outbox.now - wait.begun)
        self._outbox.disarm(f"{TIMER} {wait.step.key}")
        wait.on_end(wait, result)
