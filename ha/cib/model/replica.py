# SPDX-License-Identifier: GPL-2.0-or-later
"""This node's copy of the CIB: the head, which has all applied changes, and the published version, which is committed.

The versions between the two are pending: applied here, but not known to be on every member. Readers never see them, so
any two CIBs of equal version that have been read are identical byte for byte.
"""

from __future__ import annotations

from collections import OrderedDict, deque

from lxml import etree
from msgspec import Struct

from ha.ccm.msg import ViewId
from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.model.diff import apply_diff
from ha.cib.model.document import Document, Snapshot
from ha.cib.model.edit import Transaction
from ha.cib.model.store import MAX_REQUESTS, Base
from ha.cib.msg import Ballot, Entry, Fork, Known, Position, Version
from ha.lib.crypto import checksum


class Pending(Struct, frozen=True):
    """A version that is applied but not known to be committed.

    A ballot's base version is never published by itself. It may contain changes that no quorum confirmed, under a
    version number that another partition also used. The first entry on top of it has a version unique to the ballot.
    """

    seq: int
    """The number of the entry in the current ballot; 0 for the ballot's base version."""
    entry: Entry | None
    snapshot: Snapshot
    term: int
    """The instance number of the last view with quorum that changed this version."""


class Mismatch(Exception):
    """An entry or a received CIB does not produce the expected digest on this node, so the whole CIB must
    be fetched.
    """


class Replica:
    """This node's CIB, with its pending versions, its ballots and the ids of recent requests."""

    def __init__(self) -> None:
        self.document = Document.empty()
        self.head: Snapshot = self.document.snapshot()
        self.published: Snapshot = self.head
        self.pending: deque[Pending] = deque()
        self.state: Ballot | None = None
        """The ballot of the newest entry that was written with quorum."""
        self.status_only: Ballot | None = None
        """The ballot of the newest status-only entry, if that is later than `state`."""
        self.promised: Ballot | None = None
        """The highest ballot that this node has promised."""
        self.requests: OrderedDict[str, Version] = OrderedDict()
        """The version that each recent write produced, by request id, so that a retry is not applied again."""
        self.fork: Fork | None = None
        self.has_joined_since_boot = False
        """An entry was committed here since the node booted. Until then, the status is only what the disk had."""

    @property
    def term(self) -> int:
        """The instance number of the last view with quorum that changed the head, or 0."""
        return self.state.view.instance if self.state is not None else 0

    # Changing --------------------------------------------------------------------------------------------------------

    def reset(self, document: Document) -> None:
        self.document = document
        self.head = document.snapshot()

    def begin(self) -> None:
        """Mark the head as pending after loading, if it differs from the published version."""
        self.pending.clear()
        if self.head.digest != self.published.digest:
            self.pending.append(Pending(0, None, self.head, self.term))

    def apply(self, entry: Entry) -> None:
        """Apply an entry and make its version the head. Raises Mismatch, and leaves the head unchanged then."""
        if entry.whole:
            document = Document.from_bytes(entry.whole)
            if document.snapshot().digest != entry.digest:
                raise Mismatch(f"the CIB of version {entry.version} does not match its digest {entry.digest}")
            self.reset(document)
        else:
            self._apply_diff(entry)
        self.add_pending(entry)

    def _apply_diff(self, entry: Entry) -> None:
        if entry.before != self.head.digest:
            raise Mismatch(
                f"version {entry.version} is based on digest {entry.before}, but this node has version "
                f"{self.head.version} with digest {self.head.digest}"
            )
        transaction = self.apply_unverified(entry)
        try:
            self.head = self.verify(entry)
        except Mismatch:
            transaction.rollback()
            raise

    def apply_unverified(self, entry: Entry) -> Transaction:
        """Apply an entry's diff to the document without checking the result, for which there is `verify`.

        Raises Mismatch if the diff does not apply, and leaves the document unchanged then.
        """
        transaction = Transaction(self.document)
        try:
            apply_diff(transaction, parse(entry.diff, is_own=True))
        except Refusal as refusal:
            transaction.rollback()
            raise Mismatch(f"the diff to {entry.version} does not apply: {refusal}") from refusal
        return transaction

    def verify(self, entry: Entry) -> Snapshot:
        """Return a snapshot of the document. Raises Mismatch if its digest or version differs from the entry's."""
        snapshot = self.document.snapshot()
        if (snapshot.digest, snapshot.version) != (entry.digest, entry.version):
            raise Mismatch(
                f"version {entry.version} has digest {snapshot.digest} on this node and {entry.digest} on the CIB "
                "primary"
            )
        return snapshot

    def add_pending(self, entry: Entry) -> None:
        """Make the document, to which `entry` has been applied, the new head and a pending version."""
        self.head = self.document.snapshot()
        assert self.head.digest == entry.digest, "an entry leads to the digest it names"
        self.record_origin(entry)
        self.pending.append(Pending(entry.seq, entry, self.head, self.term))

    def record_origin(self, entry: Entry) -> None:
        """Record the request id of an applied entry, and its ballot if it was written with quorum."""
        if entry.quorate:
            self.adopt_state(entry.ballot, None)
        elif entry.status_only:
            self.status_only = entry.ballot
        self.fork = entry.fork or self.fork
        for request_id in entry.undone:
            self.requests.pop(request_id, None)
        if entry.request_id:
            self.remember(entry.request_id, entry.version)

    def install(self, xml: str, digest: str, state: Ballot | None, seq: int, requests: tuple[Known, ...]) -> None:
        """Replace the replica with another node's whole CIB. Raises Mismatch or Refusal, and changes nothing then."""
        document = Document.from_bytes(xml)
        if document.snapshot().digest != digest:
            raise Mismatch(f"the received CIB does not match its digest {digest}")
        self.reset(document)
        self.state = state
        self.requests.clear()
        for known in requests:
            self.remember(known.request_id, known.version)
        self.pending.clear()
        self.pending.append(Pending(seq, None, self.head, self.term))

    def take_committed(self, seq: int) -> list[Pending]:
        """Remove the pending versions up to entry `seq`, and return those to publish, which excludes a
        ballot's base.
        """
        taken: list[Pending] = []
        while self.pending and self.pending[0].seq <= seq:
            taken.append(self.pending.popleft())
        committed = [pending for pending in taken if pending.seq > 0]
        self.has_joined_since_boot |= bool(committed)
        return committed

    def renumber(self, seq: int) -> None:
        """Merge all pending versions into one: the head, as entry `seq` of the current ballot."""
        if self.pending:
            self.pending = deque([Pending(seq, None, self.head, self.term)])

    def remember(self, request_id: str, version: Version) -> None:
        """Record the version that a request produced, and forget the oldest requests beyond MAX_REQUESTS."""
        self.requests[request_id] = version
        while len(self.requests) > MAX_REQUESTS:
            self.requests.popitem(last=False)

    def adopt_state(self, state: Ballot | None, status_only: Ballot | None) -> None:
        """Set the ballots by which the head is ranked, such as those of a member with the same CIB."""
        self.state, self.status_only = state, status_only

    def mark_published(self, snapshot: Snapshot) -> None:
        self.published = snapshot

    def promise(self, ballot: Ballot) -> None:
        """Raise the promised ballot to `ballot`. A lower one is ignored."""
        if self.promised is None or ballot > self.promised:
            self.promised = ballot

    # Reading ---------------------------------------------------------------------------------------------------------

    def known_requests(self) -> tuple[Known, ...]:
        return tuple(Known(request_id, version) for request_id, version in self.requests.items())

    def base(self, snapshot: Snapshot) -> Base:
        """Return the first record for a journal that starts from `snapshot`."""
        return Base(
            digest=snapshot.digest,
            committed=snapshot.digest == self.published.digest,
            state=self.state,
            promised=self.promised,
            requests=self.known_requests(),
            fork=self.fork,
            status_only=self.status_only,
        )

    def position(self) -> Position:
        """Return the position of the head, which shows whether a merge changes the configuration."""
        configuration = self.document.root.find("configuration")
        text = etree.tostring(configuration) if configuration is not None else b""
        return Position(self.state, self.head.version, checksum.new(text).digest().hex())

    def predates_era_of(self, view: ViewId) -> bool:
        """Return True if quorum has been forced between the head's last change with quorum and `view`."""
        return self.state is not None and self.state.view.era < view.era
