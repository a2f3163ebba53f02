# SPDX-License-Identifier: GPL-2.0-or-later
"""The review that follows each membership event: advance the agreement, publish the report, and schedule retries."""

from __future__ import annotations

from ha.ccm.core.agreement import Agreement
from ha.ccm.core.connectivity import SETTLED
from ha.ccm.core.context import Context
from ha.ccm.core.enrolment import Enrolment
from ha.ccm.core.flapping import FlapDamping
from ha.ccm.core.lifecycle import Lifecycle
from ha.ccm.core.reporter import Reporter
from ha.ccm.core.responsiveness import Responsiveness
from ha.ccm.core.view_status import ViewStatus
from ha.machine import Instant

REVIEW = "review"
"""Timer: what follows from the news that came since the last review is worked out."""
PUBLISH = "publish"
"""Timer: news that could wait is told."""
REPEAT = "repeat"
"""Timer: repeat the requests that have not been answered."""

REPEAT_LIMIT_MS = 1_000
"""However long there is no progress, what was not answered is said again this often; less so in large clusters."""
STUCK_REPEATS = 4
"""When the pause has grown by this factor, news is flooded: one-way links may keep from us who lacks what."""
MIN_GATHERING_MS = 10
"""So long, or 2 ms per configured node, news that costs nobody anything is gathered before it is told: when partitions
meet, every node hears every other within a keepalive, and each would tell all of each."""
NODES_PER_REVIEW_MS = 8
"""A review is work by the square of the nodes, and each of them has news at the same moment: for so many nodes there is
a millisecond between two reviews. Fewer do not wait."""


class Reviewer:
    """Calls the deciding parts in the right order, and limits how often this ccm reviews, publishes and retries."""

    def __init__(
        self,
        context: Context,
        lifecycle: Lifecycle,
        reporter: Reporter,
        agreement: Agreement,
        enrolment: Enrolment,
        view_status: ViewStatus,
        flap_damping: FlapDamping,
        responsiveness: Responsiveness,
        *,
        repeat_ms: int,
    ) -> None:
        self.context = context
        self.lifecycle = lifecycle
        self.reporter = reporter
        self.agreement = agreement
        self.enrolment = enrolment
        self.view_status = view_status
        self.flap_damping = flap_damping
        self.responsiveness = responsiveness
        self._repeat_ms = repeat_ms
        self._pace_ms = repeat_ms
        self._unsaid = False
        self._is_due = False
        self._review_from: Instant = 0

    def review_soon(self) -> None:
        """Review now, or arm the REVIEW timer if the last review was too recent."""
        if self.context.now < self._review_from:
            self.context.arm(REVIEW, self._review_from - self.context.now)
        else:
            self.review()

    def on_publish_due(self) -> None:
        """Make the next review publish the changes that were held back."""
        self._is_due = True

    def review(self) -> None:
        """Everything that may follow from what is known."""
        self.context.disarm(REVIEW)
        if not self.lifecycle.is_participating():
            return
        self._review_from = self.context.now + len(self.context.nodes) // NODES_PER_REVIEW_MS
        before = self.agreement.proposal
        self.flap_damping.admit_needed_nodes()
        self.agreement.advance()
        while self.enrolment.advance():  # each time something is decided that takes others to go on
            self.agreement.advance()
        self.agreement.doubt()
        if self.context.state.view is not None:
            self.flap_damping.on_view(self.context.state.view)
        if self._is_discovering_nodes():
            # Every node hears every other within moments of boot: that is told in few words, not node by node.
            self._unsaid = True
        elif self._may_batch() and self.context.is_losing_more():
            pass  # that timer or the last loss ends it
        elif self._may_batch() and self.reporter.can_wait():
            self._publish_later()
        else:
            passes_on = self._unsaid or self._is_due or not self.context.in_force
            self._unsaid = False
            if self.reporter.publish(passes_on=passes_on) or self.agreement.progress:
                self._pace_ms = self._repeat_ms
            if self.reporter.can_wait():
                self._publish_later()
        self._is_due = False
        self.agreement.reset_progress()
        if self.agreement.proposal is not before:
            self._await_acceptance()
        is_settled = self.view_status.is_settled()
        self._schedule_repeat(is_settled)
        self._save_two_node_facts(is_settled)

    def _publish_later(self) -> None:
        gathering_ms = max(MIN_GATHERING_MS, 2 * len(self.context.nodes))
        # What others say may have been put off for longer than our own news has to wait.
        self.context.arm(PUBLISH, max(gathering_ms, self.reporter.pause_ms()), at_latest=True)

    def repeat_requests(self) -> None:
        """There is no rest yet: ask everybody, and repeat the proposal to who has not accepted."""
        self.reporter.refresh()
        self.enrolment.put_again()
        if self._unsaid:
            self._unsaid = False
            if self.reporter.publish(passes_on=True):
                return
        is_stuck = self._pace_ms >= STUCK_REPEATS * self._repeat_ms
        self._pace_ms = min(2 * self._pace_ms, max(REPEAT_LIMIT_MS, STUCK_REPEATS * self._repeat_ms))
        if self.view_status.is_settled():
            for node in self.responsiveness.unresponsive_nodes():
                self.reporter.tell(node, ask=True)
            return
        self.reporter.ask_everyone(floods=is_stuck)
        for node in self.context.links.heard():
            if node != self.context.node:
                self.responsiveness.expect_response(node)
        self.agreement.send_proposal()
        self._await_acceptance()

    def _schedule_repeat(self, settled: bool) -> None:
        if self.context.is_losing_more() or (
            settled and not self.responsiveness.unresponsive_nodes() and not self.enrolment.awaited()
        ):
            self.context.disarm(REPEAT)
        else:
            self.context.arm(REPEAT, self._pace_ms)

    def _save_two_node_facts(self, settled: bool) -> None:
        state = self.context.state
        whole = state.view is not None and len(state.view.members) == len(self.context.nodes)
        synchronized = state.view is not None and state.view.id == self.context.synchronized
        if settled and whole and synchronized and not state.complete:
            self.context.save(complete=True)
        if synchronized and self._is_alone_of_two() and not state.last_man:
            self.context.save(last_man=True)

    def _is_alone_of_two(self) -> bool:
        view = self.context.state.view
        return view is not None and view.quorate and len(view.members) == 1 and len(self.context.nodes) == 2

    def _is_discovering_nodes(self) -> bool:
        """Whether we just started, have said that we are here, and will soon hear more."""
        if self.reporter.said is None or not self.agreement.booting():
            return False
        return any(peer.state not in SETTLED for peer in self.context.links.peers.values())

    def _may_batch(self) -> bool:
        """Whether news may wait a little: in a view, and when nothing was put off before."""
        return self.context.in_force and not (self._is_due or self._unsaid or self.agreement.progress)

    def _await_acceptance(self) -> None:
        for node in self.agreement.awaited():
            self.responsiveness.expect_response(node)
