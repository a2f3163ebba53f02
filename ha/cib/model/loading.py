# SPDX-License-Identifier: GPL-2.0-or-later
"""Rebuilds this node's replica from disk: cib.xml first, then the journal's later changes.

Problem. A journal may have thousands of changes, but a worker that sends no heartbeat for a second counts as hung. And
a node must start even if part of its journal is invalid.

Rule. The changes are replayed in batches, with a yield between them. Their digests show which changes follow from the
document, and the result is verified after each batch. If it is wrong, the changes before the first bad one are kept,
and the result of the others is saved for an operator.
"""

from __future__ import annotations

from collections.abc import Generator

from msgspec import Struct

from ha.cib.language.refusal import Refusal
from ha.cib.model.document import Document, Snapshot
from ha.cib.model.replica import Mismatch, Replica
from ha.cib.model.store import Base, LoadedCib, Promise, decode_record, decode_requests
from ha.cib.msg import Entry, Version

BATCH_SIZE = 50
"""The number of changes that are replayed between two yields."""
GENERATION_FROM_DISK = 1
"""A boot empties shared memory. The first generation after it is the CIB from disk, and each later one is a commit.
That holds for every release, so it also tells an upgrade from a boot."""


class Rebuilt(Struct, frozen=True):
    """The outcome of rebuilding the replica from disk."""

    is_stored: bool
    """The disk holds exactly the head. If not, a checkpoint must be written."""
    fault: str = ""
    """Why the journal's newest changes were discarded; empty if all were applied."""
    discarded: Snapshot | None = None
    """The CIB that the discarded changes produce."""
    unfit: tuple[Entry, ...] = ()
    """The journal's changes of the configuration that are neither contained in the loaded CIB nor applicable to it."""


def rebuild(replica: Replica, loaded: LoadedCib) -> Generator[None, None, Rebuilt]:
    """Rebuild `replica` from the loaded files, yielding between batches, and return the outcome.

    The version in shared memory stays published, and later ones are pending. If shared memory is empty, as after a
    reboot, the newest version that the journal marks as committed counts as published.
    """
    if loaded.xml:
        document = Document.from_bytes(loaded.xml)
        yield
        replica.reset(document)
    replica.published = replica.head
    entries, committed, unfit = _read_journal(replica, loaded.records)
    published_count = _newest_up_to(committed, [replica.head.version, *(entry.version for entry in entries)])
    if published_count == 0:
        replica.published = replica.head
    valid, fault = yield from _replay(replica, entries, published_count or 0)
    discarded = (yield from _result_of_invalid(replica, entries[valid:])) if fault else None
    if loaded.published and loaded.published != replica.head.to_bytes():
        yield
        replica.published = Document.from_bytes(loaded.published).snapshot()
    elif loaded.published:
        replica.published = replica.head
    is_stored = _choose_head(replica, loaded)
    replica.has_joined_since_boot = loaded.generation > GENERATION_FROM_DISK
    return Rebuilt(is_stored and not fault, fault, discarded, tuple(entry for entry in unfit if entry.configuration))


def _replay(replica: Replica, entries: list[Entry], published_count: int) -> Generator[None, None, tuple[int, str]]:
    """Apply journal entries, and return the number of valid ones and the fault of the next, or "" if all are valid.

    The first `published_count` entries were committed. A batch that fails is replayed entry by entry to find the bad
    one.
    """
    valid, batch_size, yielded_at = 0, BATCH_SIZE, 0
    while valid < len(entries):
        batch = entries[valid : min(valid + batch_size, published_count if valid < published_count else len(entries))]
        try:
            for entry in batch:
                _apply(replica, entry)
            replica.head = replica.verify(batch[-1])
        except Mismatch as mismatch:
            replica.reset(Document.from_bytes(replica.head.to_bytes()))
            if batch_size == 1:
                if valid < published_count:
                    replica.published = replica.head
                return valid, str(mismatch)
            batch_size = 1
        else:
            for entry in batch:
                replica.record_origin(entry)
            valid += len(batch)
            if valid == published_count:
                replica.published = replica.head
        if batch_size == 1 or valid >= yielded_at + BATCH_SIZE:
            yielded_at = valid
            yield
    return valid, ""


def _apply(replica: Replica, entry: Entry) -> None:
    """Apply a journal entry to the document without verifying its digest. Raises Mismatch."""
    if not entry.whole:
        replica.apply_unverified(entry)
        return
    try:
        replica.document = Document.from_bytes(entry.whole)
    except Refusal as refusal:
        raise Mismatch(f"the stored CIB of version {entry.version} is invalid: {refusal}") from refusal


def _result_of_invalid(replica: Replica, entries: list[Entry]) -> Generator[None, None, Snapshot]:
    """Return the CIB that discarded entries produce, as far as they apply. The replica's head is left unchanged."""
    for number, entry in enumerate(entries, 1):
        try:
            _apply(replica, entry)
        except Mismatch:
            break
        if number % BATCH_SIZE == 0:
            yield
    found = replica.document.snapshot()
    replica.reset(Document.from_bytes(replica.head.to_bytes()))
    return found


def _read_journal(replica: Replica, records: tuple[bytes, ...]) -> tuple[list[Entry], Version | None, list[Entry]]:
    """Return the entries that follow from the head, the newest version known to be committed, and the unfit entries.

    After an interrupted checkpoint, the journal also has entries that the document already contains. Their ballots and
    request ids are still recorded, because the journal's Base record is older than they are.
    """
    folded: list[Entry] = []
    entries: list[Entry] = []
    unfit: list[Entry] = []
    committed: Version | None = None
    digest, version = replica.head.digest, replica.head.version
    for data in records:
        record = decode_record(data)
        if isinstance(record, Base):
            _take_base(replica, record)
        elif isinstance(record, Promise):
            replica.promise(record.ballot)
        else:
            entry = record.entry
            replica.promise(entry.ballot)
            if entry.version <= replica.head.version:
                folded.append(entry)
            if entry.whole or (entry.before == digest and entry.version > version):
                entries.append(entry)
                digest, version = entry.digest, entry.version
                committed = entry.committed or committed
            elif entry.version > replica.head.version:
                unfit.append(entry)
    if folded and folded[-1].digest != replica.head.digest:
        unfit = folded + unfit
    for entry in folded:
        if folded[-1].digest == replica.head.digest:
            replica.record_origin(entry)
        elif entry.quorate:  # the document is another node's CIB, which replaced this node's
            replica.state = entry.ballot
    return entries, committed, unfit


def _take_base(replica: Replica, base: Base) -> None:
    """Restore the ballots and the known requests from the journal's first record."""
    replica.state, replica.status_only, replica.fork = base.state, base.status_only, base.fork
    if not base.committed:
        replica.published = Document.empty().snapshot()
    if base.promised is not None:
        replica.promise(base.promised)
    for known in base.requests:
        replica.remember(known.request_id, known.version)


def _newest_up_to(committed: Version | None, versions: list[Version]) -> int | None:
    """Return the index of the last of `versions` that is not newer than `committed`, or None."""
    places = [place for place, version in enumerate(versions) if committed is not None and version <= committed]
    return places[-1] if places else None


def _choose_head(replica: Replica, loaded: LoadedCib) -> bool:
    """Make the version in shared memory the head if it is newer than the disk's, as after a disk failure.

    Return True if the version from disk remains the head.
    """
    if (loaded.term, replica.published.version) <= (replica.term, replica.head.version):
        replica.begin()
        return True
    for known in decode_requests(loaded.requests):
        replica.remember(known.request_id, known.version)
    replica.reset(Document.from_bytes(replica.published.to_bytes()))
    return False
