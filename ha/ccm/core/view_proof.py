# SPDX-License-Identifier: GPL-2.0-or-later
"""Proof that this node's view was still current at a given time, for workers that must not act on a stale one.

Problem. A worker learns that its node was excluded only if heartbeat and ccm both work. If one of them is paused, mute
or restarted again and again, the last view seems to hold for ever.

Rule. On request, ccm sends its time to the other members. A member vouches for the sender if it holds the same view,
and has promised no view without the sender since. Once a quorum has vouched, every later view with quorum needs the
promise of one of those members, so none that lacks this node was installed before that time. Half of the nodes with a
tie-breaker's grant, or a view without quorum, need all their members.

A view without quorum gets no proof while another node is joining it. One of two nodes that resumes after a pause is
alone for some milliseconds, and would otherwise fence the healthy peer that it already hears again.

Nothing is sent unless a worker asks.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.ccm.core.context import Context
from ha.ccm.core.responsiveness import Responsiveness
from ha.ccm.core.view_status import ViewStatus
from ha.ccm.msg import AskToVouch, Cast, Casts, CastsTaken, Propose, View, ViewId, ViewProof, Vouch
from ha.lib.machine import Instant, Local, Message, Remote

RETRY_TIMER, SILENCE_TIMER = "proof-retry", "proof-silence"
RETRY_MS = 500


class Voucher:
    """Answers the other members' questions."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._view: View | None = None
        self._promise: Propose | None = None
        self._kept: frozenset[str] = frozenset()
        """The members of the view that were in every proposal that this node has accepted since."""

    def follow_promises(self) -> None:
        """Note a new view or promise. This runs after every step."""
        state = self._context.state
        if state.view is not self._view:
            # A restarted worker knows only its last promise, and an earlier one may have lacked any member.
            is_known = state.view is not None and state.promised <= state.view.id.instance + 1
            self._kept = frozenset(state.view.names() if state.view is not None and is_known else ())
        elif state.promise is self._promise:
            return
        self._view, self._promise = state.view, state.promise
        if state.promise is not None:
            self._kept &= {member.node for member in state.promise.members}

    def on_question(self, node: str, question: AskToVouch) -> None:
        self.follow_promises()
        is_member = self._context.holds(question.view) and node in self._kept
        self._context.send(Remote(node, "ccm"), Vouch(view=question.view, at=question.at, is_member=is_member))


class ViewProver:
    """Collects proofs for this node's workers. `silence_ms` is how long a member that is needed may fail to answer."""

    def __init__(
        self, context: Context, view_status: ViewStatus, responsiveness: Responsiveness, *, silence_ms: int
    ) -> None:
        self._context, self._view_status, self._responsiveness = context, view_status, responsiveness
        self._silence_ms = silence_ms
        self._wanted: dict[Local, Instant] = {}
        """The workers that wait, each with the earliest time that its proof may have."""
        self._view: ViewId | None = None
        self._asked_at: Instant | None = None
        self._vouched_at: dict[str, Instant] = {}
        self._unanswered: set[str] = set()
        """The members that have not answered since the silence timer was armed."""

    def on_request(self, worker: Local, since: Instant) -> None:
        self._wanted[worker] = min(since, self._context.now)

    def on_worker_lost(self, worker: Local) -> None:
        self._wanted.pop(worker, None)

    def on_vouch(self, node: str, answer: Vouch) -> None:
        self._unanswered.discard(node)
        if answer.is_member and answer.view == self._view and answer.at <= self._context.now:
            self._vouched_at[node] = answer.at

    def on_casts_taken(self, node: str, message: CastsTaken) -> None:
        """Take the answer of an earlier release to `_question_as_casts`."""
        if message.stream == self._stream:
            self.on_vouch(node, Vouch(view=message.view, at=message.last, is_member=True))

    def on_timer(self, timer: str) -> None:
        """Ask again, or exclude the members whose silence would otherwise leave this node without proof for ever."""
        if timer == RETRY_TIMER:
            self._asked_at = None
        elif self._view_status.is_settled():  # a change of the view has its own timeout
            for node in sorted(self._unanswered):
                if not self._context.links.peers[node].is_unconfirmed:  # otherwise this node's heartbeat is the cause
                    self._responsiveness.on_timeout(node)

    def advance(self) -> None:
        """Send each waiting worker its proof, or ask the members. This runs after every step."""
        context = self._context
        view = context.state.view if context.is_installed else None
        if view is not None and self._wanted:
            if view.id != self._view:
                self._view, self._asked_at, self._vouched_at = view.id, None, {}
                context.disarm(SILENCE_TIMER)
            self._answer_workers(view)
        if view is None or not self._wanted:
            context.disarm(RETRY_TIMER)
            context.disarm(SILENCE_TIMER)
            self._asked_at = None
        elif self._asked_at is None or self._asked_at < max(self._wanted.values()):
            self._ask_members(view)

    def _answer_workers(self, view: View) -> None:
        if not view.quorate and not set(self._context.links.group()) <= set(view.names()):
            return
        if (since := next(self._proven_times(view), None)) is None:
            return
        for worker in [worker for worker, wanted in self._wanted.items() if wanted <= since]:
            del self._wanted[worker]
            self._context.send(worker, ViewProof(view=view.id, quorate=view.quorate, since=since))

    def _proven_times(self, view: View) -> Iterator[Instant]:
        """Yield each time for which enough members have vouched, the latest first."""
        times = self._vouched_at | {self._context.node: self._context.now}
        for since in sorted(set(times.values()), reverse=True):
            group = tuple(node for node in view.names() if node in times and times[node] >= since)
            if len(group) == len(view.members) or (view.quorate and self._context.quorate_alone(group)):
                yield since

    def _ask_members(self, view: View) -> None:
        context = self._context
        others = [node for node in view.names() if node != context.node and node in context.links.peers]
        for node in others:
            report = context.links.peers[node].report
            is_current = report is None or report.vouches
            question = AskToVouch(view=view.id, at=context.now) if is_current else self._question_as_casts(view)
            context.send(Remote(node, "ccm"), question)
        if SILENCE_TIMER not in context.armed:
            self._unanswered = set(others)
        self._asked_at = context.now
        context.arm(RETRY_TIMER, RETRY_MS)
        context.arm(SILENCE_TIMER, self._silence_ms)

    @property
    def _stream(self) -> str:
        return f"{self._context.incarnation}/proof"

    def _question_as_casts(self, view: View) -> Message:
        """Return the question for a release before 0.4.0, as a multicast stream that counts milliseconds.

        Such a member delivers nothing, because the cast is not the next one. It acknowledges the number `stable`, but
        only while it holds the view and has promised no other.
        """
        cast = Cast(self._context.node, self._stream, 0, "", "", b"")
        return Casts(view=view.id, stream=self._stream, stable=self._context.now, casts=(cast,))
