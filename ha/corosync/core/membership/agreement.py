# SPDX-License-Identifier: GPL-2.0-or-later
"""The rounds in which the members agree on a view. The package's docstring describes the protocol.

The state of a round changes only with what corosync delivers, so it is the same on all members that stay together.
Timeouts take effect through a further report.
"""

from __future__ import annotations

from enum import Enum, auto

from ha.ccm.msg import lives
from ha.corosync.core.membership import proposal
from ha.corosync.core.membership.absences import Absences
from ha.corosync.core.membership.context import Context
from ha.corosync.core.membership.doubt import Echoes
from ha.corosync.core.membership.endings import Endings
from ha.corosync.core.membership.last_man import is_withholding
from ha.corosync.core.membership.ring import Ring
from ha.corosync.core.membership.views import Views
from ha.corosync.core.membership.wire import Accept, Leaving, Proposal, Report
from ha.corosync.model import quorum
from ha.corosync.model.api import GroupChanged, Process, RingChanged
from ha.corosync.model.standing import Standing
from ha.lib.log_events import ViewProposed

BOOTING = "booting"


class Phase(Enum):
    REPORTING = auto()
    ACCEPTING = auto()
    OVER = auto()


class Round:
    def __init__(self) -> None:
        self.phase = Phase.REPORTING
        self.reports: dict[Process, Report] = {}
        self.proposal: Proposal | None = None
        self.accepted: set[Process] = set()
        self.has_promised = False
        """This node has accepted the proposal."""
        self.is_held = False
        """The round is over, and this node holds its result."""

    def standings(self) -> dict[str, Standing]:
        return {report.node: report.standing for report in self.reports.values()}


class Agreement:
    """This node's part in the rounds. It lasts as long as one connection to corosync."""

    def __init__(
        self, context: Context, ring: Ring, echoes: Echoes, views: Views, endings: Endings, initdead_ms: int
    ) -> None:
        self._context, self._ring, self._echoes, self._views, self._endings = context, ring, echoes, views, endings
        self._absences = Absences(context, ring)
        self._round = Round()
        self._is_reporting = False
        """An own report has not come back yet. One at a time keeps rounds from overtaking each other for ever."""
        self._separated: set[str] = set()
        self._booting_until = context.now + initdead_ms
        self._reviewed: object = None
        """What the last review of a settled round depended on. An idle node repeats it only after a change."""
        self.withheld = ""
        """Why the result of the latest round has no quorum."""

    @property
    def is_settled(self) -> bool:
        """Return True if this node holds the result of the latest round, and has not asked for another."""
        return self._round.is_held and not self._is_reporting

    def is_heard(self, node: str) -> bool:
        """Return True if the ccm of `node` is in the group, or may be about to return to it."""
        return node in map(self._ring.name_of, self._absences.awaited())

    def standings(self) -> dict[str, Standing]:
        return self._round.standings()

    # What corosync delivers ------------------------------------------------------------------------------------------

    def on_group(self, change: GroupChanged) -> None:
        self._ring.group = tuple(sorted(change.members))
        self._round = Round()
        view = self._context.state.view
        for process, reason in change.left:
            node = self._ring.name_of(process.node_id)
            self._endings.on_gone(node)
            if reason == "node down" and view is not None and node in view.names():
                self._separated.add(node)

    def on_ring(self, change: RingChanged) -> None:
        if self._ring.current is not None:  # only a process that has just joined is sent the ring that it finds
            self._round = Round()
        self._ring.current = change
        if self._separated & self._ring.names() and self._echoes.is_overdue():
            self._views.on_gap()  # a member is back from another ring, which may have had quorum

    def on_report(self, sender: Process, report: Report) -> None:
        ring = self._ring
        if sender == ring.process:
            self._is_reporting = False
        self._absences.on_answer(sender.node_id)
        if report.group != ring.group or (ring.current is not None and report.ring != ring.current.ring):
            return
        if self._round.phase is not Phase.REPORTING:
            self._round = Round()
        self._round.reports[sender] = report
        for ended in report.ended:
            self._endings.on_reported(ended)
        reports = self._round.reports
        if (own := reports.get(ring.process)) is not None and own.held == self._views.held():
            reasons = (proposal.why_left_behind(own, other) for other in reports.values())
            if reason := next(filter(None, reasons), ""):
                self._views.evict(reason)
        if proposal.is_complete(self._round.reports):
            self._decide()

    def _decide(self) -> None:
        """Compute the view, and accept it unless this node's state has changed since its report."""
        current = self._round
        agreed = current.proposal = proposal.propose(current.reports.values())
        is_new = all(report.held != agreed for report in current.reports.values())
        current.phase = Phase.ACCEPTING if is_new else Phase.OVER
        if self._is_reporting or not self._is_reported():
            return
        if not is_new:
            self._finish()
            return
        instance, names = agreed.id.instance, agreed.names()
        if names[0] == self._context.node:
            self._context.log("info", f"view {instance} proposed: {', '.join(names)}", ViewProposed(instance, names))
        others = [report.promised for process, report in current.reports.items() if process != self._ring.process]
        self._views.promise(agreed, is_newest=max(others, default=0) < self._context.state.promised)
        current.has_promised = True
        self._echoes.send(Accept(agreed))

    def on_accept(self, sender: Process, accept: Accept) -> None:
        current = self._round
        self._absences.on_answer(sender.node_id)
        if current.phase is not Phase.ACCEPTING or accept.proposal != current.proposal:
            return
        current.accepted.add(sender)
        if not current.accepted >= current.reports.keys():
            return
        current.phase = Phase.OVER
        state = self._context.state
        is_same_life = lives(accept.proposal.members).get(self._context.node) == state.life
        is_promised = current.has_promised and is_same_life and state.promised == accept.proposal.id.instance
        # After a pause, what corosync has kept for this worker may be history.
        if is_promised and not self._echoes.is_overdue():
            self._finish()
            standings = current.standings()
            self._views.install(
                accept.proposal, self._why_lost, self.withheld, is_survivor=quorum.is_survivor(standings),
                needs_proof=quorum.needs_proof(standings),
            )  # fmt: skip

    def _finish(self) -> None:
        self._round.is_held = True
        self._separated.clear()
        self.withheld = quorum.why_no_quorum(self._round.standings())

    def _why_lost(self, node: str) -> str:
        ended = self._context.state.ended.get(node)
        view = self._context.state.view
        if ended is not None and view is not None and ended.life == lives(view.members).get(node):
            return "it has shut down cleanly" if ended.how == "left" else "its fencing is confirmed"
        if node in self._round.standings():
            return "it has returned in a new incarnation"
        if node in self._ring.names():
            return "its corosync is in the ring, but its ccm does not respond"
        return "it is no longer in corosync's ring"

    # What this node sends --------------------------------------------------------------------------------------------

    def review(self) -> None:
        """Send a report if one is due, and raise or end the doubt about the view."""
        views, ring = self._views, self._ring
        inputs = (self._context.state, self._round, ring.quorum, ring.settings, views.forced, views.is_current)
        if self.is_settled and not views.is_in_doubt and inputs == self._reviewed:
            return
        self._reviewed = inputs if self.is_settled else None
        if self._echoes.is_overdue():
            self._absences.review(set())  # nobody's answer can arrive
        else:
            self._absences.review(self._owing())
        self._context.wake_at(BOOTING, self._booting_until)
        report = None if self._is_reporting else self._report()
        if report is not None and self._is_due(report):
            self.announce_leaving()
            self._is_reporting = True
            self._echoes.send(report)
        self.review_doubt()

    def announce_leaving(self) -> None:
        if self._context.state.is_leaving:
            self._echoes.send(Leaving(self._context.node, self._context.state.life))

    def _owing(self) -> set[int]:
        current = self._round
        if current.phase is Phase.REPORTING:
            owing = self._absences.expected() - {process.node_id for process in current.reports}
        else:
            owing = {process.node_id for process in current.reports.keys() - current.accepted if not current.is_held}
        return owing - {self._ring.process.node_id}

    def _is_reported(self) -> bool:
        own = self._round.reports.get(self._ring.process)
        return own is not None and own == self._report()

    def _is_due(self, report: Report) -> bool:
        current = self._round
        own = current.reports.get(self._ring.process)
        if own is None or current.phase is Phase.REPORTING:
            return report != own
        if current.phase is Phase.ACCEPTING:
            return not current.has_promised or not set(own.awaited) <= set(report.awaited)
        if not current.is_held or report.held is None or report.held != current.proposal:
            return True
        standings = current.standings() | {report.node: report.standing}
        members = lives(report.held.members)
        return (
            report.standing.votes != own.standing.votes
            or report.promised > report.held.id.instance
            or quorum.why_no_quorum(standings) != self.withheld
            or any(members.get(ended.node) == ended.life for ended in report.ended)
        )

    def _report(self) -> Report | None:
        """Return this node's report, or None until corosync has decided on the quorum of the ring, or if withheld."""
        context, state, ring = self._context, self._context.state, self._ring
        if ring.current is None or ring.verdict is None or ring.process not in ring.group:
            return None
        if is_withholding(context, ring):
            return None
        return Report(
            ring=ring.current.ring,
            group=ring.group,
            node=context.node,
            life=state.life,
            run=context.run,
            promised=state.promised,
            standing=self._views.standing(ring.settings, has_verdict=ring.verdict),
            held=self._views.held(),
            awaited=self._absences.awaited(),
            separated=tuple(sorted(self._separated)),
            is_booting=state.view is None and not state.evicted and context.now < self._booting_until,
            ended=tuple(state.ended.values()),
        )

    # Doubt -----------------------------------------------------------------------------------------------------------

    def review_doubt(self) -> None:
        view, ring = self._context.state.view, self._ring
        if view is None:
            return
        in_ring = ring.names()
        gone = tuple(node for node in view.names() if node in self._separated or node not in in_ring)
        if gone and ring.current is not None:
            self._views.doubt(f"no contact with {', '.join(gone)}", gone)
        elif self._echoes.is_overdue():
            self._views.doubt("corosync does not deliver messages, or this node was paused")
        elif view.quorate and ring.verdict is False:
            self._views.doubt(quorum.NO_VERDICT)
        elif self.is_settled or (is_withholding(self._context, ring) and len(view.members) == 1):
            self._views.confirm()
