# SPDX-License-Identifier: GPL-2.0-or-later
"""Commits on the CIB primary: finds the entries that are stored widely enough, publishes them and answers their writes.

An entry is committed when every member has applied it and every working disk has stored it. `storage` says how many
disks must work, and `stragglers` when a member is not waited for.
"""

from __future__ import annotations

from collections import deque

from ha.cib.core.context import Context
from ha.cib.core.followers import Followers
from ha.cib.core.readers import Readers
from ha.cib.core.replies import Replies
from ha.cib.core.storage import Disks
from ha.cib.core.undo import Undo
from ha.cib.model.replica import Replica
from ha.cib.msg import OPENING, Leading, Written
from ha.lib.machine import Local

COMMIT_DELAY_MS = 20
"""How long the report of a commit waits for a further proposal to carry it, because writes tend to come in bursts.
Until then, readers on other nodes see the previous version."""


class Commits:
    """Advances the commit point of the current ballot, and reports it to readers, followers and requesters."""

    def __init__(
        self, context: Context, replica: Replica, readers: Readers, followers: Followers, disks: Disks,
        replies: Replies, undo: Undo,
    ) -> None:  # fmt: skip
        self._context = context
        self._replica = replica
        self._readers = readers
        self._followers = followers
        self._disks = disks
        self._replies = replies
        self._undo = undo
        self.stored_locally = -1
        """The sequence number up to which this node's own disk has the log."""
        self._unstored: deque[tuple[int, int]] = deque()
        """The journal record number and sequence number of each entry that this node's disk does not have yet."""
        self._is_report_delayed = False

    def reset(self) -> None:
        """Start a new ballot, of which this node has stored nothing."""
        self._unstored.clear()
        self.stored_locally = -1

    def await_record(self, record: int, seq: int) -> None:
        """Note that entry `seq` is on this node's disk once the journal has stored record number `record`."""
        self._unstored.append((record, seq))

    def on_records_stored(self, record: int) -> None:
        """Advance `stored_locally`, now that the journal has stored all records up to number `record`."""
        while self._unstored and self._unstored[0][0] <= record:
            self.stored_locally = self._unstored.popleft()[1]

    def advance(self) -> None:
        """Commit all entries that are now durable: publish them, notify the followers, and answer their requesters."""
        seq = self._committable_seq()
        if seq <= self._followers.committed:
            return
        is_first = self._followers.committed < OPENING <= seq
        self._followers.mark_committed(seq)
        self._undo.on_commit(seq)
        self._readers.publish(self._replica.take_committed(seq))
        requesters = self._replies.take_committed(seq)
        self._report_commit({requester.node for requester in requesters}, at_once=is_first)
        if is_first:
            self.report_leading()
        for requester in requesters:
            version = self._replica.requests.get(requester.request_id, self._replica.published.version)
            warnings = self._replies.take_warnings(requester.request_id)
            written = Written(request_id=requester.request_id, outcome="committed", version=version, reason=warnings)
            self._replies.answer(requester.node, written)

    def _committable_seq(self) -> int:
        """Return the last entry that all members have applied and all working disks have stored.

        If too few disks work, stop before the first change of the configuration. Status updates may still be committed,
        because they need not survive a power cut.
        """
        followers = self._followers
        if not self._context.failing_disks:
            return min([self.stored_locally, *followers.stored_seqs(include_failing=True)])
        own = [] if self._context.disk_error else [self.stored_locally]
        seq = min([followers.applied_by_all(), *own, *followers.stored_seqs(include_failing=False)])
        blocked = None if self._disks.are_enough_to_commit() else followers.first_uncommitted_configuration()
        return seq if blocked is None else min(seq, blocked - 1)

    def report_leading(self) -> None:
        """Report to the local crmd that this node is the CIB primary and that the members have its CIB."""
        leading = Leading(view=self._followers.ballot.view, version=self._replica.published.version)
        self._context.send(Local("crmd"), leading)

    def _report_commit(self, requesting_nodes: set[str], at_once: bool) -> None:
        """Report the new commit point to the followers, with the next entries or after COMMIT_DELAY_MS.

        The `requesting_nodes` get it at once, because a node must publish a change before it answers its caller.
        """
        is_delayed = False
        for node in self._followers.everyone:
            if self._followers.send_entries(node):
                continue
            if at_once or node in requesting_nodes:
                self._followers.send_commit(node)
            else:
                is_delayed = True
        if is_delayed:
            self._is_report_delayed = True
            self._context.arm_in("commit", COMMIT_DELAY_MS)

    def cancel_needless_report(self) -> None:
        """Cancel the delayed report if proposals have meanwhile carried the commit point to all followers."""
        if self._is_report_delayed and self._followers.all_know_commit():
            self._is_report_delayed = False
            self._context.disarm("commit")

    def on_report_timer(self, is_leading: bool) -> None:
        """Send the delayed commit point to the followers that still lack it, unless the ballot has ended."""
        self._is_report_delayed = False
        if is_leading:
            self._followers.send_missing_commits()
