# SPDX-License-Identifier: GPL-2.0-or-later
"""Whether this node may still carry out a fencing that the DC has requested.

Problem. Delays, a device's queue, retries and earlier levels put time between the request and the agent's call. By then
the executor may be in a minority, and its target a member of the majority. A node that was paused has not even noticed.

Rule. Each call waits for ccm's proof that this node's view is still current. The view must have quorum, or be the very
view in which the DC has decided to fence without quorum, as the survivor of two nodes does.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from ha.ccm.msg import GetViewProof, ViewId, ViewProof
from ha.lib.machine import Instant, Local, Outbox

CCM = Local("ccm")
TIMER = "permit"
MAX_WAIT_MS = 10_000
"""The longest wait for a proof. The call holds its place at the device meanwhile."""
MAX_AGE_MS = 1_000
"""An older proof is requested again, because this process may have been paused while it was on its way."""
NO_QUORUM = "refused: this node has lost quorum since the request"
NO_PROOF = "refused: the other members have not confirmed that this node is still one of them"

OnDecision = Callable[[str], None]
"""Receives the reason for a refusal, or ""."""


class Application(Struct, eq=False):
    view: ViewId | None
    since: Instant
    until: Instant
    on_decision: OnDecision


class Permits:
    def __init__(self, outbox: Outbox) -> None:
        self._outbox = outbox
        self._waiting: list[Application] = []

    def ask(self, view: ViewId | None, on_decision: OnDecision, wait_ms: int = MAX_WAIT_MS) -> None:
        """Decide, in a later step, on a request that was made in `view`. For None, any view with quorum will do."""
        now = self._outbox.now
        self._waiting.append(Application(view, now, now + min(wait_ms, MAX_WAIT_MS), on_decision))
        self._arm()
        self.request_proof()

    def request_proof(self) -> None:
        """Ask ccm if a decision is pending. This must be repeated when ccm reconnects, and after each view."""
        if self._waiting:
            self._outbox.send(CCM, GetViewProof(since=self._outbox.now))

    def on_proof(self, proof: ViewProof) -> None:
        if self._outbox.now - proof.since > MAX_AGE_MS:
            self.request_proof()
            return
        # This node may not have installed the DC's view yet.
        for each in self._take(lambda each: each.since <= proof.since and (each.view or proof.view) <= proof.view):
            each.on_decision("" if proof.quorate or each.view == proof.view else NO_QUORUM)

    def on_timer(self) -> None:
        for each in self._take(lambda each: each.until <= self._outbox.now):
            each.on_decision(NO_PROOF)

    def _take(self, is_decided: Callable[[Application], bool]) -> list[Application]:
        decided = [each for each in self._waiting if is_decided(each)]
        self._waiting = [each for each in self._waiting if each not in decided]
        self._arm()
        return decided

    def _arm(self) -> None:
        if self._waiting:
            self._outbox.arm_at(TIMER, min(each.until for each in self._waiting))
        else:
            self._outbox.disarm(TIMER)
