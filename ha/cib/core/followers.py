# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB primary's log of the current ballot, and its replication to the other members, called followers.

Entries are numbered from 1 in each ballot (`seq`). Number 0 stands for the CIB that the ballot starts from.

Problem. A follower that reports an old version may have lost messages, or may only be slow. Resending to a slow one
makes it slower, above all if that is a whole CIB.

Rule. Messages arrive in order or not at all. The primary asks a silent follower with a small, numbered Collect, and the
follower's report has the number of the last one. Only what was sent before that Collect can be known as lost, and only
that is resent. Release 0.1.0 reports no number, so it is given a time to answer, which doubles with each resend.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable

from msgspec import Struct, field

from ha.cib.core.context import Context
from ha.cib.core.member import whole_of
from ha.cib.model.replica import Replica
from ha.cib.msg import Ballot, Collect, Commit, Entry, Fetch, Have, Propose
from ha.lib.machine import Instant

MAX_IN_FLIGHT = 1024
"""The most uncommitted entries. Further writes are refused with "try again"."""
MAX_LOG = 2048
"""How many entries are kept for followers that must catch up. A follower further behind gets the whole CIB."""
MAX_BATCH_BYTES = 256 * 1024
"""A proposal ends with the entry that exceeds this size."""
MAX_BATCH = 30
"""The most entries in one proposal. A follower needs milliseconds for each, and sends apphbd no heartbeat meanwhile."""
MAX_BATCHES_IN_FLIGHT = 2
"""The most unacknowledged proposals per follower. Entries that accumulate meanwhile share the next (group commit)."""
RESEND_MS = 300
MAX_RESEND_MS = 2_400
"""A silent follower is asked after RESEND_MS. The delay doubles with each unanswered Collect, up to this limit."""
LOSS_TIMEOUT_MS = 1_000
MAX_LOSS_TIMEOUT_MS = 32_000
"""The first and the longest time after which a message to a follower of release 0.1.0 may count as lost."""


class InFlight(Struct, frozen=True):
    """An unanswered Propose, Whole or Fetch."""

    seq: int
    """The last entry that it covers."""
    serial: int
    """The number of the last Collect that was sent before it."""
    sent_at: Instant


class Follower(Struct):
    """The replication progress of one follower. A sequence number of -1 means unknown."""

    have: Have | None = None
    """The follower's last report of its CIB version; None until it has promised this ballot."""
    applied: int = -1
    """The last entry that the follower has in memory."""
    acked: int = -1
    """The last entry that the follower has on disk."""
    sent: int = -1
    """The last entry that was sent to the follower."""
    known_commit: int = -1
    """The commit point that was last sent to the follower."""
    batches: deque[InFlight] = field(default_factory=deque)
    serial: int = 0
    """The number of the last Collect that was sent to the follower."""
    asked_at: Instant = 0
    resend_ms: int = RESEND_MS
    loss_timeout_ms: int = LOSS_TIMEOUT_MS
    answered_at: Instant = 0
    disk_error: str = ""
    """Why the follower cannot write to its disk; empty if it can."""
    stuck: int = -1
    """The entry after which the log was last resent, if the follower has applied nothing since."""
    waited_ms: int = 0
    """For how long it has owed an answer without getting any further."""
    furthest: tuple[bool, int] = (False, -1)
    """Whether it has promised, and the most that it has stored. A cib that restarts may repeat its steps for ever."""

    @property
    def stored(self) -> int:
        """The last entry that the follower has stored as well as it can."""
        return self.applied if self.disk_error else self.acked

    def count_wait(self, elapsed_ms: int, *, is_owing: bool) -> None:
        reached = max(self.furthest, (self.have is not None, self.stored))
        self.waited_ms = self.waited_ms + elapsed_ms if is_owing and reached == self.furthest else 0
        self.furthest = reached

    def on_have(self, have: Have, now: Instant) -> None:
        """Record the follower's report of its CIB version."""
        self.have, self.answered_at, self.resend_ms = have, now, RESEND_MS

    def on_stored(self, seq: int, now: Instant) -> None:
        """Record that the follower has the log on disk up to entry `seq`."""
        self.acked, self.answered_at, self.resend_ms = max(self.acked, seq), now, RESEND_MS

    def on_applied(self, seq: int) -> None:
        """Record that the follower has the log in memory up to entry `seq`, which makes room for more proposals."""
        self.applied, self.stuck, self.loss_timeout_ms = seq, -1, LOSS_TIMEOUT_MS
        self.sent = max(self.sent, seq)
        while self.batches and self.batches[0].seq <= seq:
            self.batches.popleft()

    def on_sent(self, seq: int, now: Instant) -> None:
        """Record that a message that covers the entries up to `seq` is in flight."""
        self.batches.append(InFlight(seq, self.serial, now))

    def may_still_receive(self, seq: int, now: Instant) -> bool:
        """Return True if the follower's last report, of entry `seq`, may have crossed the next message to it."""
        assert self.have is not None, "the follower has reported its version"
        message = next((batch for batch in self.batches if batch.seq > seq), None)
        if message is None or seq < self.applied:
            return False
        if self.have.serial is not None:
            return self.have.serial <= message.serial
        return now < message.sent_at + self.loss_timeout_ms

    def on_lost(self) -> None:
        """Forget the messages in flight, which will be resent."""
        if self.batches:
            self.loss_timeout_ms = min(2 * self.loss_timeout_ms, MAX_LOSS_TIMEOUT_MS)
        self.batches.clear()

    def start_at_base(self) -> None:
        """Record that the follower already has the CIB that the ballot starts from."""
        self.applied = self.sent = 0
        self.batches.clear()
        self.acked = -1 if self.disk_error else 0


class Followers:
    """Holds the log of the current ballot, and sends each follower the entries that it lacks."""

    def __init__(self, context: Context, replica: Replica) -> None:
        self._context = context
        self._replica = replica
        self._ballot: Ballot | None = None
        self._log: deque[Entry] = deque()
        self.members: dict[str, Follower] = {}
        """The followers that a commit waits for."""
        self.lagging: dict[str, Follower] = {}
        """The followers that are still sent the log, but do not count (`stragglers`)."""
        self.seq = 0
        """The number of the newest entry."""
        self.committed = -1
        """The commit point: the number of the newest committed entry, or -1 if nothing is committed."""

    @property
    def ballot(self) -> Ballot:
        """The ballot that this node last started."""
        assert self._ballot is not None, "a ballot has been started"
        return self._ballot

    @property
    def everyone(self) -> dict[str, Follower]:
        """All followers, including the lagging ones."""
        return self.members | self.lagging if self.lagging else self.members

    def leave_behind(self, node: str) -> None:
        self.lagging[node] = self.members.pop(node)

    def take_back(self, node: str) -> None:
        self.members[node] = self.lagging.pop(node)
        self.members[node].waited_ms = 0

    def begin(self, ballot: Ballot, nodes: Iterable[str]) -> None:
        """Start a ballot with an empty log, and with followers whose progress is unknown."""
        self._ballot = ballot
        self.members, self.lagging = {node: Follower() for node in nodes}, {}
        self._log.clear()
        self.seq, self.committed = 0, -1

    def end(self) -> None:
        """Forget the followers, so that their late answers are ignored."""
        self.members, self.lagging = {}, {}

    def add(self, entry: Entry) -> None:
        """Append an entry to the log without sending it, and drop committed entries beyond MAX_LOG."""
        assert entry.seq == self.seq + 1, f"entry {entry.seq} after {self.seq}"
        self.seq = entry.seq
        self._log.append(entry)
        while len(self._log) > MAX_LOG and self._log[0].seq <= self.committed:
            self._log.popleft()

    def mark_committed(self, seq: int) -> None:
        assert self.committed < seq <= self.seq, f"cannot commit {seq} after {self.committed}, of {self.seq} entries"
        self.committed = seq

    def set_disk_error(self, node: str, error: str) -> bool:
        """Record a follower's disk error, empty if its disk works. Return True if the error has changed."""
        member = self.everyone[node]
        if member.disk_error == error:
            return False
        if not error:
            self._context.log("notice", f"{node} can write its CIB again")
        elif not member.disk_error:
            text = f"{node} cannot write its CIB to disk: {error}; only the other nodes store changes"
            self._context.log("warning", text)
        member.disk_error = error
        return True

    def is_report_outdated(self, node: str, have: Have) -> bool:
        """Return True if what a follower lacks according to its report may still be on its way to it."""
        seq = self._seq_of(have)
        return self.everyone[node].may_still_receive(-1 if seq is None else seq, self._context.now)

    def rewind(self, node: str, have: Have) -> bool:
        """Set a follower's progress to the version that it reports, so that the log is resent from there.

        Return False if it needs the whole CIB instead: its version is not in the log, or resending has not helped.
        """
        member, seq = self.everyone[node], self._seq_of(have)
        if seq is None or seq == member.stuck:
            member.stuck = -1
            return False
        member.stuck = seq if seq < self.seq else -1
        member.applied = member.sent = seq  # lower than before if it has lost entries that it had only in memory
        member.acked = max(member.acked, -1 if member.disk_error else seq)
        member.on_lost()
        return True

    def _seq_of(self, have: Have) -> int | None:
        """Return the number of the entry that produces a follower's CIB, or None if the log has no such entry."""
        seq = next((entry.seq for entry in self._log if entry.digest == have.digest), None)
        if seq is None and self._log and self._log[0].before == have.digest:
            seq = self._log[0].seq - 1
        return seq

    # Sending ---------------------------------------------------------------------------------------------------------

    def send_entries(self, node: str) -> bool:
        """Send a follower its next batch of entries and the commit point.

        Return False if nothing was sent: the follower is up to date, its progress is unknown, or its window is full.
        """
        member = self.everyone[node]
        if member.applied < 0 or member.sent >= self.seq or len(member.batches) >= MAX_BATCHES_IN_FLIGHT:
            return False
        first = self._log[0].seq
        if member.sent + 1 < first:  # its next report shows that it needs the whole CIB
            assert node in self.lagging, f"{node} lacks entry {member.sent + 1}; the log begins with {first}"
            return False
        batch: list[Entry] = []
        size = 0
        for index in range(member.sent + 1 - first, len(self._log)):
            entry = self._log[index]
            batch.append(entry)
            size += len(entry.diff) + len(entry.whole)
            if size > MAX_BATCH_BYTES or len(batch) >= MAX_BATCH:
                break
        member.sent, member.known_commit = batch[-1].seq, self.committed
        member.on_sent(member.sent, self._context.now)
        proposal = Propose(ballot=self.ballot, after=batch[0].seq - 1, entries=tuple(batch), committed=self.committed)
        self._context.send_to_cib(node, proposal)
        return True

    def send_whole(self, node: str) -> None:
        """Send a follower the whole CIB. Its progress counts as unknown until it answers."""
        member = self.everyone[node]
        member.applied, member.acked, member.sent, member.known_commit = -1, -1, self.seq, -1
        member.on_lost()
        member.on_sent(self.seq, self._context.now)
        self._context.send_to_cib(node, whole_of(self._replica, self.ballot, seq=self.seq))

    def send_fetch(self, node: str) -> None:
        """Ask a follower for its whole CIB."""
        member = self.everyone[node]
        member.on_lost()
        member.on_sent(0, self._context.now)
        self._context.send_to_cib(node, Fetch(ballot=self.ballot))

    def send_collect(self, node: str) -> None:
        """Ask a follower to promise the ballot and report its version."""
        member = self.everyone[node]
        member.serial, member.asked_at = member.serial + 1, self._context.now
        self._context.send_to_cib(node, Collect(ballot=self.ballot, serial=member.serial))

    def repeat_collect(self, node: str) -> None:
        """Send a silent follower another Collect, unless the last one is too recent."""
        member = self.everyone[node]
        if self._context.now >= member.asked_at + member.resend_ms:
            member.resend_ms = min(2 * member.resend_ms, MAX_RESEND_MS)
            self.send_collect(node)

    def send_empty_proposal(self, node: str) -> None:
        """Send a follower that has all entries its position in the log and the commit point."""
        proposal = Propose(ballot=self.ballot, after=self.seq, entries=(), committed=self.committed)
        self._context.send_to_cib(node, proposal)

    def send_commit(self, node: str) -> None:
        """Send a follower the commit point and the list of failing disks."""
        self.everyone[node].known_commit = self.committed
        commit = Commit(ballot=self.ballot, seq=self.committed, failing=self._context.failing_disks)
        self._context.send_to_cib(node, commit)

    def send_missing_commits(self) -> None:
        """Send the commit point to every follower that has not been sent it."""
        for node, member in self.everyone.items():
            if member.known_commit < self.committed:
                self.send_commit(node)

    # Progress --------------------------------------------------------------------------------------------------------

    def all_know_commit(self) -> bool:
        """Return True if the current commit point has been sent to every follower."""
        return all(member.known_commit >= self.committed for member in self.everyone.values())

    def applied_by_all(self) -> int:
        """Return the number of the last entry that every member has, at least in memory."""
        return min([self.seq, *(member.applied for member in self.members.values())])

    def stored_seqs(self, include_failing: bool) -> list[int]:
        """Return the number of the last entry on each follower's disk, optionally skipping failing disks."""
        return [member.acked for member in self.members.values() if include_failing or not member.disk_error]

    def uncommitted_entry_of(self, request_id: str) -> int | None:
        """Return the number of the uncommitted entry that a request produced, or None if there is none."""
        found = (entry.seq for entry in self._log if entry.request_id == request_id and entry.seq > self.committed)
        return next(found, None)

    def has_uncommitted_status(self) -> bool:
        return any(entry.seq > self.committed and not entry.configuration for entry in self._log)

    def first_uncommitted_configuration(self) -> int | None:
        """Return the number of the first uncommitted entry that changes the configuration, or None."""
        return next((entry.seq for entry in self._log if entry.seq > self.committed and entry.configuration), None)
