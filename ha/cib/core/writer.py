# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB primary: the only cib that applies writes. It runs on the DC, and is called the writer in messages.

Problem. The DC can change at any moment, a former DC may still be sending entries, and the members may hold different
CIBs after a network partition. No acknowledged change may be lost (the durable configuration guarantee).

Rule. Each term of a CIB primary has a ballot, as in Paxos. A member that has promised a ballot rejects all lower ones.

    IDLE ──Lead──► COLLECTING ──all have answered──► FETCHING (if a member's CIB is newer) ──► LEADING
     ▲                 │                                │                                       │
     └─────────────────┴── Follow, or outvoted by a newer view ─────────────────────────────────┘

1. COLLECTING: every member stores its promise of the ballot, and reports its CIB version.
2. FETCHING: the primary adopts the newest CIB (`ballots.rank`).
3. LEADING: it sends that CIB to the members that differ, and adds an opening entry, which also settles the `tickets`.
   When this entry is committed, it reports Leading to the crmd. Each write is then applied (`admission`), journalled
   and replicated (`followers`) at once, and acknowledged when it is committed (`commits`).

No phase waits for ever for a minority of the members (`stragglers`).
"""

from __future__ import annotations

from enum import Enum

from lxml import etree

from ha.ccm.msg import ViewId
from ha.cib.core.admission import Admission
from ha.cib.core.ballots import opening_version, rank, round_after
from ha.cib.core.callers import Callers
from ha.cib.core.commits import Commits
from ha.cib.core.context import Context
from ha.cib.core.followers import RESEND_MS, Followers
from ha.cib.core.forks import fork_for
from ha.cib.core.journal import Journal
from ha.cib.core.member import install
from ha.cib.core.peer_wait import PeerWait
from ha.cib.core.readers import Readers
from ha.cib.core.replies import Replies, Requester
from ha.cib.core.storage import Disks
from ha.cib.core.stragglers import Stragglers
from ha.cib.core.tickets import opening_tickets, report_of
from ha.cib.core.undo import Undo
from ha.cib.language.refusal import Refusal
from ha.cib.model.edit import Transaction
from ha.cib.model.node_entries import fold_node_names
from ha.cib.model.operations import set_version
from ha.cib.model.replica import Mismatch, Replica
from ha.cib.model.schema import Schema
from ha.cib.model.store import Promise
from ha.cib.model.tickets import states_in, store_states
from ha.cib.msg import (
    OPENING,
    Accepted,
    Ballot,
    CannotStore,
    Entry,
    Fork,
    Forward,
    Have,
    Outvoted,
    TicketReport,
    Whole,
    Write,
)

FAILING_DISK_POLL_MS = 5_000
"""How often a follower with a failing disk is polled, in case the report of its recovery was lost."""


class Phase(Enum):
    """How far this node is in becoming the CIB primary. The module's docstring has the diagram."""

    IDLE = "idle"
    COLLECTING = "collecting"
    FETCHING = "fetching"
    LEADING = "leading"


class Writer:
    """Takes this node through the phases of a ballot, and replicates writes while it is the CIB primary."""

    def __init__(
        self,
        context: Context,
        replica: Replica,
        journal: Journal,
        readers: Readers,
        schema: Schema,
        callers: Callers,
        peer_wait: PeerWait,
    ) -> None:
        self._context = context
        self._replica = replica
        self._journal = journal
        self._callers = callers
        self._peer_wait = peer_wait
        self._undo = Undo(replica)
        self._followers = Followers(context, replica)
        self._disks = Disks(context, self._followers)
        self._stragglers = Stragglers(context, replica, self._followers)
        self._replies = Replies(context, replica, callers.on_outcome)
        self._admission = Admission(
            context, replica, schema, self._followers, self._disks, self._replies, callers, peer_wait
        )
        self._commits = Commits(context, replica, readers, self._followers, self._disks, self._replies, self._undo)
        self.phase = Phase.IDLE
        self._members: tuple[str, ...] = ()
        self._source = ""
        """While FETCHING: the member that has the newest CIB."""
        self._promise_record = 0
        """The journal record number of this node's promise of its own ballot."""
        self._is_resend_armed = False
        self._ticket_reports: dict[str, TicketReport | None] = {}
        """Each member's tickets, from before this node adopted another CIB."""
        self._blank: set[str] = set()
        """The members that have reported a CIB that was never written with quorum."""

    @property
    def _ballot(self) -> Ballot:
        return self._followers.ballot

    # Becoming the primary --------------------------------------------------------------------------------------------

    def on_lead(self, view: ViewId, members: tuple[str, ...]) -> None:
        """Start to become the CIB primary of `view`. A repeated request only repeats the Leading report."""
        assert self._context.node in members, f"{self._context.node} is to lead {members}"
        if self.phase is Phase.IDLE or self._ballot.view != view or members != self._members:
            self._become_collecting(view, members)
        elif self._followers.committed >= OPENING:
            self._stragglers.repeat_report()
            self._commits.report_leading()

    def _become_collecting(self, view: ViewId, members: tuple[str, ...]) -> None:
        """Start a new ballot and ask all members to promise it, unless a newer view has been promised already."""
        promised = self._replica.promised
        if promised is not None and view < promised.view:
            self._context.log(
                "warning", f"not becoming CIB primary for view {view.instance}: view {promised.view.instance} is newer"
            )
            self.become_idle()
            return
        last = promised.round if promised is not None and promised.view == view else 0
        ballot = Ballot(view, round_after(last, self._context.now), self._context.node)
        self._members = members
        self.phase, self._context.is_status_only = Phase.COLLECTING, False
        self._followers.begin(ballot, [node for node in members if node != self._context.node])
        self._report_failing_disks()
        self._commits.reset()
        self._stragglers.reset()
        self._replies.reset()
        self._replica.promise(ballot)
        self._replica.renumber(0)
        self._promise_record = self._journal.add(Promise(ballot=ballot), durable=True)
        self._journal.flush()
        for node in self._followers.everyone:
            self._followers.send_collect(node)
        self._arm_resend()
        self._adopt_newest_cib()

    def become_idle(self) -> None:
        """Stop being the CIB primary. Callers retry their unanswered writes with the next one."""
        self.phase, self._context.is_status_only = Phase.IDLE, False
        self._followers.end()
        self._replies.reset()
        self._is_resend_armed = False
        self._context.disarm("writer")

    def step_down_if_superseded(self) -> None:
        """Stop being the CIB primary if this node has promised a higher ballot to another node."""
        if self.phase is not Phase.IDLE and self._replica.promised != self._ballot:
            self.become_idle()

    def on_outvoted(self, message: Outvoted) -> None:
        """Step down if a member has promised a newer view, or retry with a higher round if the view is the same."""
        if self.phase is Phase.IDLE or message.ballot < self._ballot:
            return
        if message.ballot.view > self._ballot.view or self._context.writer != self._context.node:
            self.become_idle()
            return
        self._replica.promise(message.ballot)
        self._become_collecting(self._ballot.view, self._members)

    def _adopt_newest_cib(self) -> None:
        """Choose the newest of the members' CIBs and fetch it if necessary, once all members have promised."""
        reports = {node: peer.have for node, peer in self._followers.members.items() if peer.have is not None}
        if len(reports) < len(self._followers.members):
            return
        if not self._context.disk_error and self._journal.durable < self._promise_record:
            return
        self._context.is_status_only = self._disks.are_too_few()
        if not (self._context.is_status_only or self._disks.are_enough_to_commit()):
            return  # ccm has not reported the view yet
        ranks = {node: rank(have.state, have.status_only, have.version) for node, have in reports.items()}
        ranks[self._context.node] = rank(self._replica.state, self._replica.status_only, self._replica.head.version)
        self._blank = {node for node, have in reports.items() if have.state is None}
        self._blank |= {self._context.node} if self._replica.state is None else set()
        self._ticket_reports = {node: have.tickets for node, have in reports.items()}
        self._ticket_reports[self._context.node] = report_of(self._replica)
        source = max(sorted(self._disks.sync_sources()), key=lambda node: (ranks[node], node == self._context.node))
        if source == self._context.node:
            self._become_leading()
        elif reports[source].digest == self._replica.head.digest:
            self._replica.adopt_state(reports[source].state, reports[source].status_only)
            self._become_leading()
        else:
            self.phase, self._source = Phase.FETCHING, source
            self._followers.send_fetch(source)

    def on_whole(self, node: str, message: Whole) -> None:
        """Install the CIB that was fetched and start leading. Restart the ballot if it is not the one reported."""
        if self.phase is not Phase.FETCHING or node != self._source or message.ballot != self._ballot:
            return
        self._followers.everyone[node].batches.clear()
        reported = self._followers.everyone[node].have
        if reported is None or message.digest != reported.digest:
            self._context.log(
                "warning", f"the CIB of {node} has changed since it reported its version; restarting the CIB sync"
            )
            self._become_collecting(message.ballot.view, self._members)
            return
        try:
            install(self._context, self._replica, node, message)
        except (Mismatch, Refusal) as error:
            self._context.log("critical", f"rejecting the CIB from {node}: {error}; restarting the CIB sync")
            self._become_collecting(message.ballot.view, self._members)
            return
        self._journal.request_checkpoint()
        self._become_leading()

    def _become_leading(self) -> None:
        """Send the adopted CIB to the members that have a different one, and add the ballot's opening entry.

        If that entry changes tickets, the CIB is sent with it. A member that got only the adopted CIB would lose its
        revocation, or come to hold a forgotten grant, if the ballot ended just then.
        """
        self.phase = Phase.LEADING
        self._commits.await_record(self._journal.queued, 0)
        adopted, has_quorum = states_in(self._replica.document.root), self._context.quorate(self._ballot.view)
        tickets = opening_tickets(self._context, adopted, self._ticket_reports, has_quorum=has_quorum)
        fork = fork_for(self._context, self._replica, self._ballot.view, self._blank)
        sent_later = []
        for node, peer in self._followers.members.items():
            assert peer.have is not None, "all members have reported their versions"
            if peer.have.digest == self._replica.head.digest:
                peer.start_at_base()
            elif tickets == adopted:
                self._send_whole(node)
            else:
                sent_later.append(node)
        transaction = Transaction(self._replica.document)
        undone = self._settle_uncommitted(transaction)
        set_version(transaction, opening_version(self._context, self._replica, self._ballot.view, self._members))
        fold_node_names(transaction)
        store_states(transaction, tickets)
        self._append_entry(transaction, None, configuration=not self._context.is_status_only, fork=fork, undone=undone)
        for node in sent_later:
            self._send_whole(node)
        self._callers.on_primary_changed()
        self._flush()

    def _settle_uncommitted(self, opening: Transaction) -> tuple[str, ...]:
        """Keep the previous term's uncommitted changes, unless changes must now wait for the fencing of the peer."""
        view = self._context.view_of(self._ballot.view)
        if view is None or not (view.is_survivor and self._peer_wait.applies):
            self._undo.keep_all()
            return ()
        undone = self._undo.take_back(opening)
        if undone:
            self._context.log("notice", f"taking back {len(undone)} uncommitted changes of the configuration")
        return undone

    # Writing ---------------------------------------------------------------------------------------------------------

    def write(self, node: str, forward: Forward) -> bool:
        """Apply and replicate a write that was requested on `node`. Return False if it must be sent again later."""
        requester = Requester(node, forward.write.request_id)
        if self.phase is not Phase.LEADING or self._admission.is_for_next_ballot(requester, forward):
            return False
        applied = self._admission.admit(requester, forward)
        if applied is not None:
            seq = self._append_entry(applied.transaction, forward.write, applied.changes_configuration, applied.durable)
            if applied.changes_configuration and node != self._context.node:
                self._undo.keep_all()
            self._replies.answer_at_commit(seq, requester)
            self._flush()
        return True

    def _append_entry(
        self, transaction: Transaction, write: Write | None, configuration: bool, durable: bool = False,
        fork: Fork | None = None, undone: tuple[str, ...] = (),
    ) -> int:  # fmt: skip
        """Add a transaction to the log and the journal, and return its number. The opening entry has no `write`."""
        before, after = self._replica.head, transaction.document.snapshot()
        assert after.version > before.version, f"{before.version} => {after.version}: a change raises the version"
        diff = transaction.diff()
        self._arm_resend()
        entry = Entry(
            seq=self._followers.seq + 1,
            ballot=self._ballot,
            quorate=self._context.quorate(self._ballot.view),
            version=after.version,
            before=before.digest,
            digest=after.digest,
            configuration=configuration,
            diff=etree.tostring(diff, encoding="unicode") if diff is not None else "",
            whole="" if diff is not None else after.to_bytes().decode(),
            sections=tuple(transaction.sections),
            request_id=write.request_id if write else "",
            origin=write.origin if write else "",
            durable=durable,
            committed=self._replica.published.version,
            fork=fork,
            status_only=self._context.is_status_only,
            undone=undone,
        )
        self._undo.on_entry(entry, before)
        self._replica.add_pending(entry)
        self._followers.add(entry)
        self._commits.await_record(self._journal.add_entry(entry), entry.seq)
        return entry.seq

    def _flush(self) -> None:
        """Send the new entries to the followers, and start writing them to this node's journal."""
        for node in self._followers.everyone:
            self._followers.send_entries(node)
        self._commits.cancel_needless_report()
        self._journal.flush()
        self.on_journal_progress()

    def _send_whole(self, node: str) -> None:
        self._arm_resend()
        self._followers.send_whole(node)

    # Acknowledgements ------------------------------------------------------------------------------------------------

    def on_have(self, node: str, message: Have) -> None:
        """Count a follower's version report as its promise, or, when already leading, resend what it lacks."""
        peer = self._followers.everyone.get(node)
        if peer is None or message.ballot != self._ballot:
            return
        if peer.have is None and self._misses_tickets_of(message):
            self._become_collecting(self._ballot.view, self._members)
            return
        self._set_disk_error(node, "")
        peer.on_have(message, self._context.now)
        if self.phase is Phase.COLLECTING:
            self._adopt_newest_cib()
        elif self.phase is Phase.FETCHING:
            self._fetch_again_if_lost(node)
        elif self.phase is Phase.LEADING:
            self._catch_up(node, message)

    def _misses_tickets_of(self, late: Have) -> bool:
        """Return True if a follower's first report comes after the tickets were settled, and has other ones."""
        if self.phase is not Phase.LEADING or late.tickets is None or not late.tickets.are_held:
            return False
        return late.tickets.xml != report_of(self._replica).xml

    def on_cannot_store(self, node: str, message: CannotStore) -> None:
        """Record that a follower has entries only in memory, and continue without its disk if enough others work."""
        peer = self._followers.everyone.get(node)
        if peer is None or message.have.ballot != self._ballot:
            return
        peer.on_have(message.have, self._context.now)
        self._set_disk_error(node, message.reason)
        if self.phase is Phase.COLLECTING:
            self._adopt_newest_cib()
        elif self.phase is Phase.FETCHING:
            self._fetch_again_if_lost(node)
        elif self.phase is Phase.LEADING and message.seq < 0:
            self._catch_up(node, message.have)
        elif self.phase is Phase.LEADING:
            self._on_applied(node, message.seq)

    def on_accepted(self, node: str, message: Accepted) -> None:
        """Record that a follower has stored entries on disk, commit what is now durable, and send it more."""
        peer = self._followers.everyone.get(node)
        if peer is None or message.ballot != self._ballot or self.phase is not Phase.LEADING:
            return
        assert message.seq <= self._followers.seq, f"{node} accepted {message.seq} of {self._followers.seq}"
        peer.on_stored(message.seq, self._context.now)
        self._set_disk_error(node, "")
        self._on_applied(node, message.seq)

    def _on_applied(self, node: str, seq: int) -> None:
        self._followers.everyone[node].on_applied(seq)
        self._stragglers.on_progress(node)
        self._commits.advance()
        self._followers.send_entries(node)

    def _fetch_again_if_lost(self, node: str) -> None:
        if node == self._source and not self._followers.everyone[node].may_still_receive(-1, self._context.now):
            self._followers.send_fetch(node)

    def _catch_up(self, node: str, have: Have) -> None:
        """Resend what a follower lacks after its restart or a lost message: entries if possible, else the whole CIB."""
        if self._followers.is_report_outdated(node, have):
            if have.serial == 0:  # it has restarted, so a loss is likely
                self._followers.send_collect(node)
            return
        if not self._followers.rewind(node, have):
            self._send_whole(node)
            return
        self._stragglers.on_progress(node)
        self._commits.advance()
        if self._followers.everyone[node].applied < self._followers.seq:
            self._arm_resend()
            self._followers.send_entries(node)
        else:
            self._followers.send_empty_proposal(node)
            if self._context.failing_disks:
                self._followers.send_commit(node)

    def on_journal_progress(self) -> None:
        """Continue the ballot after this node's journal has stored more records, or its disk has failed."""
        is_reported = self._context.node in self._context.failing_disks
        if self.phase is not Phase.IDLE and is_reported != bool(self._context.disk_error):
            self._report_failing_disks()
        if self.phase is Phase.COLLECTING:
            self._adopt_newest_cib()
            return
        self._commits.on_records_stored(self._journal.durable)
        if self.phase is Phase.LEADING:
            if self._commits.stored_locally >= OPENING:
                self._context.mark_synchronized(self._ballot.view)
            self._commits.advance()

    def _set_disk_error(self, node: str, error: str) -> None:
        if self._followers.set_disk_error(node, error):
            self._report_failing_disks()

    def _report_failing_disks(self) -> None:
        """Update the list of failing disks and, if it has changed while leading, send it to all followers."""
        errors = self._disks.errors()
        if errors != self._context.failing_disks:
            self._context.failing_disks = errors
            if self.phase is Phase.LEADING:
                for node in self._followers.everyone:
                    self._followers.send_commit(node)

    # Timers ----------------------------------------------------------------------------------------------------------

    def on_commit_timer(self) -> None:
        self._commits.on_report_timer(self.phase is Phase.LEADING)

    def on_resend_timer(self) -> None:
        """Ask again each follower whose answer is overdue. Messages are lost when a worker on their way restarts."""
        if self.phase is Phase.IDLE:
            return
        if self.phase is Phase.LEADING and self._disks.needs_new_ballot():
            self._become_collecting(self._ballot.view, self._members)
        if self._stragglers.on_tick(self._owing()) and self.phase is Phase.FETCHING:
            self.phase = Phase.COLLECTING  # the newest CIB is chosen again below
        newest = self._followers.seq
        for node, peer in self._followers.everyone.items():
            silent_ms = self._context.now - peer.answered_at
            is_overdue = (peer.applied < newest and silent_ms >= RESEND_MS) or (
                peer.acked < newest and silent_ms >= FAILING_DISK_POLL_MS
            )
            if (
                (self.phase is Phase.COLLECTING and peer.have is None)
                or (self.phase is Phase.FETCHING and node == self._source)
                or (self.phase is Phase.LEADING and is_overdue)
            ):
                self._followers.repeat_collect(node)
        self.on_journal_progress()
        self._is_resend_armed = False
        newest = self._followers.seq  # the call above may have added the opening entry
        is_replicated = self._commits.stored_locally == newest and all(
            peer.applied == peer.acked == newest for peer in self._followers.everyone.values()
        )
        if self.phase is not Phase.LEADING or not is_replicated:
            self._arm_resend()

    def _owing(self) -> list[str]:
        """Return the followers whose answers the ballot is waiting for."""
        members = self._followers.members
        if self.phase is Phase.COLLECTING:
            return [node for node, peer in members.items() if peer.have is None]
        if self.phase is Phase.FETCHING:
            return [self._source]
        return [node for node, peer in members.items() if min(peer.applied, peer.stored) < self._followers.seq]

    def _arm_resend(self) -> None:
        if not self._is_resend_armed:
            self._is_resend_armed = True
            self._context.arm_in("writer", RESEND_MS)
