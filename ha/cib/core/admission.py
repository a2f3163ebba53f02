# SPDX-License-Identifier: GPL-2.0-or-later
"""Admission of writes on the CIB primary: a write is applied to the document at most once, and only if it is allowed.

Problem. Callers retry a write until it is answered, also with a later CIB primary, so one write may arrive many times.

Rule. A retry is recognised by its request id and gets the outcome of the original. A new write must belong to the
current view and pass validation and the ACLs. Changing the configuration also needs quorum and enough working disks.
So does a program's change of the status, unless it only withdraws tickets (`ha.cib.model.ticket_writes`).

The survivor of two nodes also accepts transient attributes, and hands a change of the configuration back to `callers`,
where it may wait for quorum (`ha.cib.model.survivor_writes`).
"""

from __future__ import annotations

from lxml import etree
from msgspec import Struct

from ha.cib.core.callers import Callers
from ha.cib.core.context import Context
from ha.cib.core.followers import MAX_IN_FLIGHT, Followers
from ha.cib.core.peer_wait import PeerWait
from ha.cib.core.replies import Replies, Requester
from ha.cib.core.storage import Disks
from ha.cib.language.refusal import Rc, Refusal
from ha.cib.model import survivor_writes
from ha.cib.model.acl import PRIVILEGED_NAMES, Permissions, User, acls_apply_to
from ha.cib.model.edit import Transaction
from ha.cib.model.operations import stamp
from ha.cib.model.replica import Replica
from ha.cib.model.schema import Schema
from ha.cib.model.ticket_writes import TicketWrite, may_concern_tickets
from ha.cib.model.validated_write import apply_write
from ha.cib.msg import OPENING, ChangeRefused, Forward, Written
from ha.lib.machine import Local


class AppliedWrite(Struct, frozen=True):
    """A write that has changed the document and must now be added to the replicated log."""

    transaction: Transaction
    changes_configuration: bool
    durable: bool
    """The disks must sync it even if it changes only the status."""


class Admission:
    """Checks writes and applies them to the document. Answers those that need no log entry."""

    def __init__(
        self, context: Context, replica: Replica, schema: Schema, followers: Followers, disks: Disks, replies: Replies,
        callers: Callers, peer_wait: PeerWait,
    ) -> None:  # fmt: skip
        self._context = context
        self._replica = replica
        self._schema = schema
        self._followers = followers
        self._disks = disks
        self._replies = replies
        self._callers = callers
        self._peer_wait = peer_wait

    def is_for_next_ballot(self, requester: Requester, forward: Forward) -> bool:
        """Return True for a program's write while ccm's view has quorum, but is not the view of this ballot.

        That lasts from a change of membership until the DC is elected, and the write would be refused for lack of
        quorum. The withdrawal of a ticket does not wait, because it must not depend on an election.
        """
        view, write = self._context.membership, forward.write
        if view is None or not view.quorate or view.id == self._followers.ballot.view:
            return False
        if forward.module or write.view is not None:
            return False
        if self._can_hold(requester, forward) and not survivor_writes.addresses_status(write):
            return False
        return not may_concern_tickets(write) or self._postpone_ticket_write(requester, forward)

    def _postpone_ticket_write(self, requester: Requester, forward: Forward) -> bool:
        """Try a new write of tickets out, and return True if it waits for quorum. The document stays unchanged."""
        if requester.request_id in self._replica.requests or self._replies.earlier_answer(requester.request_id):
            return False
        document, write = self._replica.document, forward.write
        tickets = TicketWrite(document.root, write, self._unix_ms, is_read_only=True)
        try:
            transaction = apply_write(document, write, self._schema, _user_of(forward), is_live=True, tickets=tickets)
        except Refusal:
            return False  # `admit` answers with that refusal
        withdraws, concerned = tickets.only_withdraws(transaction), tickets.concerned(transaction)
        transaction.rollback()
        return not withdraws and self._replies.postpone(requester, concerned)

    @property
    def _unix_ms(self) -> int:
        return self._context.now + self._context.wall_offset_ms

    def admit(self, requester: Requester, forward: Forward) -> AppliedWrite | None:
        """Apply a write to the document, and return the change.

        Return None if the document is unchanged because the write is a retry, a dry run, refused or without effect.
        The requester is then answered, at once or after the commit that the answer depends on. None is also returned
        for a write that is handed back to wait for quorum.
        """
        if self._handle_retry(requester, forward):
            return None
        try:
            return self._apply(requester, forward)
        except Refusal as refusal:
            may_be_cured = refusal.rc in survivor_writes.CURABLE and self._callers.holds_writes
            if may_be_cured and self._can_hold(requester, forward) and survivor_writes.may_wait(forward.write):
                self._callers.hold(requester.request_id)
            else:
                self._replies.refuse(requester, refusal)
            return None

    def _handle_retry(self, requester: Requester, forward: Forward) -> bool:
        """Give a repeated request the outcome of the original. Return False if the request must be treated as new."""
        seq = self._replies.join_waiting(requester)
        if seq is not None:
            assert seq > self._followers.committed, "the requesters of committed entries have been answered"
            return True
        if requester.request_id in self._replica.requests:
            self._answer_applied(requester, forward)
            return True
        earlier = self._replies.earlier_answer(requester.request_id)
        if earlier is None or (forward.module and earlier.outcome == "refused"):  # a worker retries until it succeeds
            return False
        self._replies.answer(requester.node, earlier)
        return True

    def _answer_applied(self, requester: Requester, forward: Forward) -> None:
        """Answer a retry of a write that is already in the document, as soon as that write is committed.

        A write from an earlier ballot is committed by the first entry of a ballot with quorum. Without quorum its fate
        is open, so no answer is sent: the caller times out with "unknown", or is answered once quorum is back. The
        exception is a status of nodes that would also be accepted as a new write, because attrd would write nothing
        else meanwhile, and agents would hang in their stops.
        """
        seq = self._followers.uncommitted_entry_of(requester.request_id)
        needs_no_quorum = self._context.is_survivor or (forward.module and forward.write.view is None)
        is_answerable = needs_no_quorum and survivor_writes.addresses_node_status(forward.write)
        if seq is not None:
            self._replies.answer_at_commit(seq, requester)
        elif not (self._context.quorate(self._followers.ballot.view) or is_answerable):
            if self._can_hold(requester, forward):
                self._callers.hold(requester.request_id, is_applied=True)
        elif self._followers.committed >= OPENING:
            version = self._replica.requests[requester.request_id]
            written = Written(request_id=requester.request_id, outcome="committed", version=version)
            self._replies.answer(requester.node, written)
        else:
            self._replies.answer_at_commit(OPENING, requester)

    def _apply(self, requester: Requester, forward: Forward) -> AppliedWrite | None:
        """Apply a new write, as `admit` describes. Raises Refusal, and leaves the document unchanged then."""
        write, document, view = forward.write, self._replica.document, self._followers.ballot.view
        if self._followers.seq - max(self._followers.committed, 0) >= MAX_IN_FLIGHT:
            raise Refusal(Rc.TRY_AGAIN, f"{MAX_IN_FLIGHT} writes are already pending")
        if write.view is not None and write.view != view:
            raise Refusal(
                Rc.QUORUM,
                f"the write belongs to membership view {write.view.instance}, but the current view is {view.instance}",
            )
        unix_ms, is_read_only = self._unix_ms, self._is_read_only()
        tickets = None if forward.module else TicketWrite(document.root, write, unix_ms, is_read_only=is_read_only)
        transaction = apply_write(document, write, self._schema, _user_of(forward), is_live=True, tickets=tickets)
        if write.dry_run:
            self._answer_dry_run(requester, forward, transaction)
            return None
        before, after = transaction.before, document.version
        raised = (before.admin_epoch, before.epoch) != (after.admin_epoch, after.epoch)
        changes_configuration = not transaction.is_empty and (transaction.touches_configuration or raised)
        if is_read_only and (changes_configuration or not self._needs_no_quorum(forward, tickets, transaction)):
            if (changes_configuration or transaction.is_empty) and self._hold(requester, forward, transaction):
                return None
            transaction.rollback()
            if self._context.is_survivor and not self._peer_wait.is_fenced_pair:
                self._context.send(Local("crmd"), ChangeRefused())
            raise Refusal(Rc.QUORUM, self._why_read_only())
        if transaction.is_empty:
            transaction.rollback()
            self._answer_unchanged(requester)
            return None
        if changes_configuration:
            stamp(transaction, write, forward.program, unix_ms)
        if is_read_only and tickets is not None:
            self._replies.refuse_postponed(tickets.concerned(transaction))
        durable = write.durable or (tickets is not None and tickets.sets_a_switch)
        self._replies.warn_at_commit(requester.request_id, transaction.warnings)
        return AppliedWrite(transaction, changes_configuration, durable)

    def _needs_no_quorum(self, forward: Forward, tickets: TicketWrite | None, transaction: Transaction) -> bool:
        """Return True for a status update that is needed to stop resources, or is a survivor's transient attribute."""
        if _is_needed_to_stop(forward, tickets, transaction):
            return True
        if not self._context.is_survivor:
            return False
        if transaction.is_empty:
            return survivor_writes.addresses_node_status(forward.write)
        return survivor_writes.changes_only_transient_attributes(transaction)

    def _can_hold(self, requester: Requester, forward: Forward) -> bool:
        """Return True for a local program's write, while this ballot lacks quorum because the peer was lost."""
        view = self._context.view_of(self._followers.ballot.view)
        is_of_local_program = requester.node == self._context.node and not forward.module
        return is_of_local_program and not (view is not None and view.quorate) and self._peer_wait.applies

    def _hold(self, requester: Requester, forward: Forward, transaction: Transaction) -> bool:
        """Roll an applied write back and return True, if it may wait for quorum."""
        if not self._can_hold(requester, forward) or any(part.tag == "tickets" for part in transaction.parts()):
            return False
        write = forward.write
        if survivor_writes.names_version(write):
            write = survivor_writes.as_patch(write, transaction)
        if not survivor_writes.may_wait(write):
            return False
        transaction.rollback()
        if write is forward.write:
            self._callers.hold(requester.request_id)
        else:
            change = survivor_writes.PreparedChange(write, self._replica.position().configuration)
            self._callers.hold(requester.request_id, change=change)
        return True

    def _is_read_only(self) -> bool:
        return not (self._context.quorate(self._followers.ballot.view) and self._disks.are_enough_to_commit())

    def _why_read_only(self) -> str:
        if self._disks.are_enough_to_commit() and self._context.is_status_only:
            return "cannot change the configuration yet: the disks have only just recovered; try again"
        if self._disks.are_enough_to_commit():
            return "cannot change the configuration: this partition has no quorum"
        failing = sorted(self._disks.errors())
        return f"a majority of the nodes must store the change, but the disk of {', '.join(failing)} cannot be written"

    def _answer_unchanged(self, requester: Requester) -> None:
        """Acknowledge a write that changed nothing, but only after all pending entries are committed.

        The requested state may come from a pending entry, which can still be lost. An earlier answer would break the
        durable configuration guarantee.
        """
        if self._followers.committed < self._followers.seq:
            self._replies.answer_at_commit(self._followers.seq, requester)
        else:
            written = Written(request_id=requester.request_id, outcome="committed", version=self._replica.head.version)
            self._replies.answer(requester.node, written)

    def _answer_dry_run(self, requester: Requester, forward: Forward, transaction: Transaction) -> None:
        """Answer with the CIB that the write would produce, and roll the write back."""
        document = self._replica.document
        xml = _visible_xml(document.root, _user_of(forward))
        transaction.rollback()
        written = Written(request_id=requester.request_id, outcome="committed", version=document.version, xml=xml)
        self._replies.answer(requester.node, written)


def _is_needed_to_stop(forward: Forward, tickets: TicketWrite | None, transaction: Transaction) -> bool:
    """Return True for a status update that even a read-only partition accepts: a daemon's, or a ticket's withdrawal."""
    if forward.module or forward.write.view is not None:
        return True
    return tickets is not None and tickets.only_withdraws(transaction)


def _user_of(forward: Forward) -> User:
    name = forward.write.user
    return User(name, forward.groups, forward.module or forward.privileged or name in PRIVILEGED_NAMES)


def _visible_xml(root: etree._Element, user: User) -> str:
    """Return the parts of the CIB that the ACLs let `user` read, as text."""
    visible = Permissions(root, user).visible() if acls_apply_to(root, user) else root
    return etree.tostring(visible, encoding="unicode") if visible is not None else ""
