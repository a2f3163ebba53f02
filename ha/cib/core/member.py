# SPDX-License-Identifier: GPL-2.0-or-later
"""The follower's side of replication: promises ballots, applies and stores entries, and publishes committed versions.

Problem. A former CIB primary may still be sending entries, also after this node has restarted.

Rule. A follower accepts only the highest ballot that it has promised. It stores a promise before it sends it, so a
primary of an older view can never again collect the acknowledgements that it needs. If the disk fails, the follower
sends CannotStore instead, and its copy does not count towards durability.
"""

from __future__ import annotations

from collections import deque

from msgspec import Struct

from ha.cib.core.context import Context
from ha.cib.core.forks import is_newer, save_newer
from ha.cib.core.journal import Journal
from ha.cib.core.readers import Readers
from ha.cib.core.tickets import report_of
from ha.cib.language.refusal import Refusal
from ha.cib.model.replica import Mismatch, Pending, Replica
from ha.cib.model.store import Promise
from ha.cib.msg import (
    OPENING,
    Accepted,
    Ballot,
    CannotStore,
    Collect,
    Commit,
    Discarded,
    Fetch,
    Have,
    Outvoted,
    Propose,
    Whole,
)
from ha.lib.machine import Level

COMMIT_TIMEOUT_MS = 500
"""How long an entry may stay uncommitted before the follower asks the primary about it."""
MAX_TIMEOUTS_PER_REPORT = 8
"""While nothing is committed, as when another member is slow, the pause between reports doubles up to this limit."""


class _PendingAnswer(Struct, frozen=True):
    """An answer to the CIB primary that is sent once the journal has stored record `number`."""

    number: int
    ballot: Ballot
    seq: int | None
    """The entry to acknowledge with Accepted, or None to report the CIB version with Have."""


class Member:
    """Follows a CIB primary on another node. The local primary uses the same replica and journal directly."""

    def __init__(self, context: Context, replica: Replica, journal: Journal, readers: Readers) -> None:
        self._context = context
        self._replica = replica
        self._journal = journal
        self._readers = readers
        self._answers: deque[_PendingAnswer] = deque()
        self._seq = -1
        """The last applied entry of the promised ballot; -1 if this node does not know its position in that ballot's
        log.
        """
        self._watched: Pending | None = None
        """The oldest uncommitted version at the time when the timer was armed."""
        self._timeouts = 0
        """How often the timer has found that version uncommitted."""
        self._serial = 0
        """The number of the last Collect of the promised ballot."""

    def _reject_if_stale(self, ballot: Ballot) -> bool:
        """Return True, and send Outvoted to its primary, if `ballot` is below the promised one or from an
        older view.
        """
        promised, view = self._replica.promised, self._context.view
        if promised is not None and ballot < promised:
            self._context.send_to_cib(ballot.writer, Outvoted(ballot=promised))
            return True
        if view is not None and ballot.view < view:
            self._context.send_to_cib(ballot.writer, Outvoted(ballot=Ballot(view, 0, "")))
            return True
        return False

    def on_collect(self, node: str, message: Collect) -> None:
        """Promise a primary's ballot, and report this node's CIB version once the promise and that version are
        on disk.
        """
        ballot = message.ballot
        if ballot.writer != node or self._reject_if_stale(ballot):
            return
        if ballot != self._replica.promised:
            self._promise(ballot)
        self._serial = message.serial
        self._answer_when_stored(ballot, None)

    def _promise(self, ballot: Ballot) -> None:
        """Start following a new ballot, and queue the promise for the journal."""
        self._replica.promise(ballot)
        self._replica.renumber(0)
        self._journal.add(Promise(ballot=ballot), durable=True)
        self._answers.clear()
        self._seq, self._serial = -1, 0

    def _answer_when_stored(self, ballot: Ballot, seq: int | None) -> None:
        """Queue an answer that is sent when all journal records so far are stored: Accepted for `seq`, or Have if it is
        None.
        """
        self._answers.append(_PendingAnswer(self._journal.queued, ballot, seq))
        self._journal.flush()
        self.send_due_answers()

    def send_due_answers(self) -> None:
        """Send the answers whose journal records are stored. If the disk fails, report that instead."""
        latest: Accepted | None = None
        while self._answers and self._answers[0].number <= self._journal.durable:
            answer = self._answers.popleft()
            if answer.seq is None:
                self._send_have(answer.ballot)
            else:
                latest = Accepted(ballot=answer.ballot, seq=answer.seq)
        if latest is not None:
            self._context.send_to_cib(latest.ballot.writer, latest)
            if latest.seq >= OPENING:
                self._context.mark_synchronized(latest.ballot.view)
        if self._context.disk_error and self._answers:
            self._report_disk_error(self._answers[-1].ballot)

    def _report_disk_error(self, ballot: Ballot) -> None:
        """Send CannotStore now, and queue a Have for the time when the disk works again."""
        self._answers.clear()
        if ballot != self._replica.promised:
            return
        self._answers.append(_PendingAnswer(self._journal.queued, ballot, None))
        have = self._have(ballot)
        self._context.send_to_cib(ballot.writer, CannotStore(have=have, seq=self._seq, reason=self._context.disk_error))

    def _send_have(self, ballot: Ballot) -> None:
        """Report the CIB version to the primary.

        If the head has advanced beyond the disk, wait until it is stored too.
        """
        if self._journal.durable < self._journal.queued:
            self._answers.append(_PendingAnswer(self._journal.queued, ballot, None))
            return
        self._context.send_to_cib(ballot.writer, self._have(ballot))

    def _have(self, ballot: Ballot) -> Have:
        head, state = self._replica.head, self._replica.state
        return Have(
            ballot=ballot, state=state, version=head.version, digest=head.digest, serial=self._serial,
            tickets=report_of(self._replica), status_only=self._replica.status_only,
        )  # fmt: skip

    def on_fetch(self, node: str, message: Fetch) -> None:
        """Send the whole CIB to the primary of the promised ballot."""
        if message.ballot != self._replica.promised or message.ballot.writer != node:
            return
        self._context.send_to_cib(node, whole_of(self._replica, message.ballot, seq=0))

    def on_whole(self, node: str, message: Whole) -> None:
        """Replace this node's CIB with the primary's, and acknowledge it once it is stored."""
        ballot = message.ballot
        if ballot.writer != node or self._reject_if_stale(ballot):
            return
        if ballot != self._replica.promised:
            self._promise(ballot)
        try:
            install(self._context, self._replica, node, message)
        except (Mismatch, Refusal) as error:
            self._context.log("critical", f"rejecting the CIB from {node}: {error}")
            return
        self._seq = message.seq
        self._journal.request_checkpoint()
        self._answer_when_stored(ballot, message.seq)
        self._watch_pending()

    def on_propose(self, node: str, message: Propose) -> None:
        """Apply and journal the primary's entries, and publish what it reports as committed. Request a resync if one
        fails.
        """
        ballot = message.ballot
        if ballot.writer != node or self._reject_if_stale(ballot):
            return
        if ballot != self._replica.promised:
            return  # the Collect was lost when this cib restarted; the primary resends it
        self._learn_position(message)
        for entry in message.entries:
            if entry.seq <= self._seq:
                continue
            try:
                self._replica.apply(entry)
            except Mismatch as mismatch:
                if self._seq < 0 or entry.seq == self._seq + 1:
                    self._context.log(
                        "warning",
                        f"journal entry {entry.seq} from {node} does not apply: {mismatch}; requesting a resync",
                    )
                self._answer_when_stored(ballot, None)
                return
            self._seq = entry.seq
            self._journal.add_entry(entry)
        if self._seq >= 0:
            self._answer_when_stored(ballot, self._seq)  # first, so the disk writes during publication
        self._commit(message.committed)
        self._watch_pending()

    def _watch_pending(self) -> None:
        """Arm the timer that notices an entry staying uncommitted, because the primary's Commit may have been lost."""
        if self._replica.pending and self._watched is None:
            self._watched = self._replica.pending[0]
            self._context.arm_in("member", COMMIT_TIMEOUT_MS)

    def on_timer(self) -> None:
        """Report this node's version to the primary if no entry was committed since the timer was armed."""
        watched, self._watched = self._watched, None
        promised, pending = self._replica.promised, self._replica.pending
        if not pending or promised is None or promised.writer == self._context.node:
            self._timeouts = 0
            return
        self._timeouts = self._timeouts + 1 if pending[0] is watched else 0  # otherwise commits are progressing
        if self._timeouts and (self._timeouts.bit_count() == 1 or self._timeouts % MAX_TIMEOUTS_PER_REPORT == 0):
            self._answer_when_stored(promised, None)
        self._watch_pending()

    def _learn_position(self, message: Propose) -> None:
        """Take this node's position in the ballot's log from a proposal, if it is unknown and the proposal fits the
        head.
        """
        fits = not message.entries or message.entries[0].before == self._replica.head.digest
        if self._seq < 0 and message.after >= 0 and fits:
            self._seq = message.after
            self._replica.renumber(message.after)

    def on_commit(self, node: str, message: Commit) -> None:
        """Publish the entries that the primary reports as committed, and record its list of failing disks."""
        if message.ballot == self._replica.promised and message.ballot.writer == node:
            self._context.failing_disks = message.failing
            self._commit(message.seq)

    def _commit(self, seq: int) -> None:
        """Publish the entries up to `seq`, unless this node's position in the ballot's log is unknown."""
        if self._seq < 0:
            return
        self._readers.publish(self._replica.take_committed(seq))

    def on_primary_named(self) -> None:
        """Send this node's CIB version to the CIB primary that the crmd has just named.

        This is needed only if the node has accepted that primary, but does not know yet which of its writes it has.
        """
        promised = self._replica.promised
        context = self._context
        if promised is None or self._seq >= 0 or context.writer in ("", context.node):
            return
        if promised.view == context.view and promised.writer == context.writer and not self._answers:
            self._answer_when_stored(promised, None)


def whole_of(replica: Replica, ballot: Ballot, seq: int) -> Whole:
    """Return the message that carries the replica's whole CIB, as entry `seq` of `ballot`."""
    return Whole(
        ballot=ballot,
        state=replica.state,
        seq=seq,
        digest=replica.head.digest,
        xml=replica.head.to_bytes().decode(),
        requests=replica.known_requests(),
        fork=replica.fork,
        status_only=replica.status_only,
    )


def install(context: Context, replica: Replica, sender: str, message: Whole) -> None:
    """Replace the replica with a received CIB, and save the old one if its configuration differs. Raises Mismatch or
    Refusal.
    """
    old, position = replica.head, replica.position()
    replica.install(message.xml, message.digest, message.state, message.seq, message.requests)
    replica.fork, replica.status_only = message.fork, message.status_only
    context.log_if_too_new(replica.head)
    if position.configuration == replica.position().configuration:
        return
    if is_newer(position, message.fork):
        discarded = Discarded(version=old.version, xml=old.to_bytes().decode())
        save_newer(context, context.node, discarded)
        context.send_to_cib(sender, discarded)
    elif old.version.epoch + old.version.admin_epoch > 0:
        context.save_discarded(old)
        level: Level = "warning" if old.version >= replica.head.version else "notice"
        origin = message.ballot.writer
        context.log(level, f"CIB {old.version} => {replica.head.version} from {origin}; saving the old one in a file")
