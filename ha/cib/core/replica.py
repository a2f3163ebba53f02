# SPDX-License-Identifier: GPL-2.0-or-later
"""This node's copy of the CIB: its head (all that was applied) and what of it may be published (all that is committed).

Between the two lie pending versions: applied here, not yet known to be on every member. Readers never see those, so
two CIBs of equal version that anybody has seen are byte-equal.
"""

from __future__ import annotations

from collections import OrderedDict, deque

from lxml import etree
from msgspec import Struct

from ha.cib.language.parse import parse
from ha.cib.language.refusal import Refusal
from ha.cib.model.diff import apply_diff
from ha.cib.model.document import Document, Snapshot
from ha.cib.model.edit import Transaction
from ha.cib.model.store import MAX_REQUESTS, Base
from ha.cib.msg import Ballot, Entry, Known, Version


class Pending(Struct, frozen=True):
    """A version that is applied but not known to be committed. `seq` counts in the ballot in force; 0 is its base.

    The base is never shown by itself: it may hold what no quorum confirmed, under a version that others may have given
    to something else. The first entry on top of it has a version that is the ballot's own. `term`: see PublishCib.
    """

    seq: int
    entry: Entry | None
    snapshot: Snapshot
    term: int


class Mismatch(Exception):
    """An entry does not fit what is here: the whole document must be fetched."""


class Replica:
    """See the module's text. `state` is the ballot of the newest entry that was made with quorum."""

    def __init__(self) -> None:
        self.document = Document.empty()
        self.head: Snapshot = self.document.snapshot()
        self.published: Snapshot = self.head
        self.pending: deque[Pending] = deque()
        self.state: Ballot | None = None
        self.promised: Ballot | None = None
        self.requests: OrderedDict[str, Version] = OrderedDict()

    @property
    def term(self) -> int:
        """Of the head, see PublishCib."""
        return self.state.view.instance if self.state is not None else 0

    # Changing --------------------------------------------------------------------------------------------------------

    def reset(self, document: Document) -> None:
        self.document = document
        self.head = document.snapshot()

    def begin(self) -> None:
        """From what was published: the rest of the head, of which nobody knows who has it, is pending."""
        self.pending.clear()
        if self.head.digest != self.published.digest:
            self.pending.append(Pending(0, None, self.head, self.term))

    def apply(self, entry: Entry) -> None:
        """Bring the head to the entry's version. Raises Mismatch, with the head as it was."""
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
        transaction = self.follow(entry)
        try:
            self.head = self.reached(entry)
        except Mismatch:
            transaction.rollback()
            raise

    def follow(self, entry: Entry) -> Transaction:
        """Carry out the entry's diff; where that leads to is for `reached` to tell. Raises Mismatch, with the document
        as it was."""
        transaction = Transaction(self.document)
        try:
            apply_diff(transaction, parse(entry.diff, is_own=True))
        except Refusal as refusal:
            transaction.rollback()
            raise Mismatch(f"the diff to {entry.version} does not apply: {refusal}") from refusal
        return transaction

    def reached(self, entry: Entry) -> Snapshot:
        """What the document is now. Raises Mismatch if the entry's writer had something else."""
        snapshot = self.document.snapshot()
        if (snapshot.digest, snapshot.version) != (entry.digest, entry.version):
            raise Mismatch(
                f"version {entry.version} has digest {snapshot.digest} on this node and {entry.digest} on the CIB "
                "primary"
            )
        return snapshot

    def add_pending(self, entry: Entry) -> None:
        """The document is at the entry's version: note what goes with it."""
        self.head = self.document.snapshot()
        assert self.head.digest == entry.digest, "an entry leads to the digest it names"
        self.obey(entry)
        self.pending.append(Pending(entry.seq, entry, self.head, self.term))

    def obey(self, entry: Entry) -> None:
        """Note whose entry was the last one, and which request it answers."""
        if entry.quorate:
            self.state = entry.ballot
        if entry.request_id:
            self.remember(entry.request_id, entry.version)

    def install(self, xml: str, digest: str, state: Ballot | None, seq: int, requests: tuple[Known, ...]) -> None:
        """Take another node's CIB as a whole. Raises Mismatch or Refusal, with everything as it was."""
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
        """Take off what is pending up to `seq`; return what of it is to be shown."""
        taken: list[Pending] = []
        while self.pending and self.pending[0].seq <= seq:
            taken.append(self.pending.popleft())
        return [pending for pending in taken if pending.seq > 0]

    def renumber(self, seq: int) -> None:
        """The head stands at `seq` of the ballot in force (0: its base); what is pending is pending together."""
        if self.pending:
            self.pending = deque([Pending(seq, None, self.head, self.term)])

    def remember(self, request_id: str, version: Version) -> None:
        self.requests[request_id] = version
        while len(self.requests) > MAX_REQUESTS:
            self.requests.popitem(last=False)

    def adopt_state(self, state: Ballot | None) -> None:
        """Take over the `state` of a member that has the same CIB as this node."""
        self.state = state

    def mark_published(self, snapshot: Snapshot) -> None:
        self.published = snapshot

    def promise(self, ballot: Ballot) -> None:
        if self.promised is None or ballot > self.promised:
            self.promised = ballot

    # Telling ---------------------------------------------------------------------------------------------------------

    def known_requests(self) -> tuple[Known, ...]:
        return tuple(Known(request_id, version) for request_id, version in self.requests.items())

    def base(self, snapshot: Snapshot) -> Base:
        return Base(
            digest=snapshot.digest,
            committed=snapshot.digest == self.published.digest,
            state=self.state,
            promised=self.promised,
            requests=self.known_requests(),
        )

    def configuration_digest(self) -> bytes:
        """Of the configuration alone, to see whether a merge drops any of it."""
        configuration = self.document.root.find("configuration")
        return etree.tostring(configuration) if configuration is not None else b""
