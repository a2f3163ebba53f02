# SPDX-License-Identifier: GPL-2.0-or-later
"""The review that follows each membership event: advance the agreement, publish the report, and schedule retries."""

from __future__ import annotations

from ha.ccm.core.agreement import Agreement
from ha.ccm.core.connectivity import SETTLED
from ha.ccm.core.context import Context
from ha.ccm.core.flapping import FlapDamping
from ha.ccm.core.last_man import LastManClaim
from ha.ccm.core.lifecycle import Lifecycle
from ha.ccm.core.node_changes import NodeChanges
from ha.ccm.core.reporter import Reporter
from ha.ccm.core.responsiveness import Responsiveness
from ha.ccm.core.view_status import ViewStatus
from ha.ipc.cluster_size import is_large
from ha.lib.machine import Instant

REVIEW = "review"
"""Timer: run a review that was delayed to cover several messages."""
PUBLISH = "publish"
"""Timer: publish report changes that were not urgent."""
REPEAT = "repeat"
"""Timer: repeat the requests that have not been answered."""

REPEAT_LIMIT_MS = 1_000
"""The longest delay between repeats of unanswered messages, except in large clusters."""
STUCK_REPEATS = 4
"""When the repeat delay has grown by this factor, all reports are flooded, in case one-way links hide who lacks them.
"""
MIN_BATCH_MS = 10
"""Report changes that are not urgent are batched for this long, or for 2 ms per node if that is longer.

When partitions merge, every node finds every other within a keepalive, and would otherwise broadcast each discovery.
"""
NODES_PER_REVIEW_MS = 8
"""Reviews are at least one millisecond apart for each multiple of this many nodes.

A review's cost is quadratic in the nodes, and all of them report at the same moment.
"""


class Reviewer:
    """Calls the deciding parts in the right order, and limits how often this ccm reviews, publishes and retries."""

    def __init__(
        self,
        context: Context,
        lifecycle: Lifecycle,
        reporter: Reporter,
        agreement: Agreement,
        node_changes: NodeChanges,
        view_status: ViewStatus,
        flap_damping: FlapDamping,
        responsiveness: Responsiveness,
        claim: LastManClaim,
        *,
        repeat_ms: int,
    ) -> None:
        self.context = context
        self.lifecycle = lifecycle
        self.reporter = reporter
        self.agreement = agreement
        self.node_changes = node_changes
        self.view_status = view_status
        self.flap_damping = flap_damping
        self.responsiveness = responsiveness
        self.claim = claim
        self._repeat_ms = repeat_ms
        self._repeat_delay_ms = repeat_ms
        self._has_unpublished = False
        """Report changes were held back during start-up."""
        self._is_due = False
        """The delay for held-back report changes has expired."""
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
        """Take all membership steps that the current knowledge allows, then publish this node's report if it is due."""
        self.context.disarm(REVIEW)
        if not self.lifecycle.is_participating():
            return
        self._review_from = self.context.now + len(self.context.nodes) // NODES_PER_REVIEW_MS
        before = self.agreement.proposal
        self.flap_damping.admit_needed_nodes()
        self.claim.review()
        self.agreement.advance()
        while self.node_changes.advance():  # each step of a node list change may call for a new view
            self.agreement.advance()
        self.agreement.review_doubt()
        if self.context.state.view is not None:
            self.flap_damping.on_view(self.context.state.view)
        if self._is_discovering_nodes():
            # All nodes find each other just after boot. One report covers that, instead of one per node.
            self._has_unpublished = True
        elif self._may_batch() and self.context.is_losing_more():
            pass  # publish when LOSSES fires or the last of the nodes is declared dead
        elif self._may_batch() and self.reporter.can_wait():
            self._publish_later()
        else:
            relays = self._has_unpublished or self._is_due or not self.context.is_installed
            self._has_unpublished = False
            if self.reporter.publish(relays=relays) or self.agreement.progress:
                self._repeat_delay_ms = self._repeat_ms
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
        batch_ms = max(MIN_BATCH_MS, 2 * len(self.context.nodes))
        # The timer may be armed for relaying, with a longer delay than this node's own changes may wait.
        self.context.arm(PUBLISH, max(batch_ms, self.reporter.pause_ms()), at_latest=True)

    def repeat_requests(self) -> None:
        """Request reports again, and resend the proposal to members that have not accepted it.

        The delay then doubles.
        """
        self.reporter.refresh()
        self.node_changes.send_proposal()
        if self._has_unpublished:
            self._has_unpublished = False
            if self.reporter.publish(relays=True):
                return
        if is_large(len(self.context.nodes)) and self._are_all_booting():
            return
        is_stuck = self._repeat_delay_ms >= STUCK_REPEATS * self._repeat_ms
        self._repeat_delay_ms = min(2 * self._repeat_delay_ms, max(REPEAT_LIMIT_MS, STUCK_REPEATS * self._repeat_ms))
        if self.view_status.is_settled():
            for node in self.responsiveness.unresponsive_nodes():
                self.reporter.send_report(node, ask=True)
            return
        self.reporter.request_reports(floods=is_stuck)
        for node in self.context.links.heard():
            if node != self.context.node:
                self.responsiveness.expect_response(node)
        self.agreement.send_proposal()
        self._await_acceptance()

    def _schedule_repeat(self, settled: bool) -> None:
        if self.context.is_losing_more() or (
            settled and not self.responsiveness.unresponsive_nodes() and not self.node_changes.awaited()
        ):
            self.context.disarm(REPEAT)
        else:
            self.context.arm(REPEAT, self._repeat_delay_ms)

    def _save_two_node_facts(self, settled: bool) -> None:
        """Save `complete` and `last_man`, on which the two-node quorum rule depends, once the CIB is synchronized."""
        state = self.context.state
        whole = state.view is not None and len(state.view.members) == len(self.context.nodes)
        synchronized = state.view is not None and state.view.id == self.context.synchronized
        if settled and whole and synchronized and not state.complete:
            self.context.save(complete=True)
        if synchronized and self._is_alone_of_two() and not state.last_man:
            self.context.save(last_man=True, claim="lasting")

    def _is_alone_of_two(self) -> bool:
        view = self.context.state.view
        return view is not None and view.quorate and len(view.members) == 1 and len(self.context.nodes) == 2

    def _is_discovering_nodes(self) -> bool:
        """Return True if this node has just started, has sent its first report, and expects to find more nodes soon."""
        if self.reporter.last_broadcast is None or not self.agreement.is_booting():
            return False
        return any(peer.state not in SETTLED for peer in self.context.links.peers.values())

    def _are_all_booting(self) -> bool:
        """Return True if no node has a view and heartbeat is still looking for nodes, which no report can hurry."""
        return self._is_discovering_nodes() and all(each.view is None for each in self.context.links.reports().values())

    def _may_batch(self) -> bool:
        """Return True if publishing may be delayed: a view is installed, nothing has progressed, and nothing is
        overdue.
        """
        return self.context.is_installed and not (self._is_due or self._has_unpublished or self.agreement.progress)

    def _await_acceptance(self) -> None:
        for node in self.agreement.awaited():
            self.responsiveness.expect_response(node)
