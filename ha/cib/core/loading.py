# SPDX-License-Identifier: GPL-2.0-or-later
"""Rebuilding this node's copy from its disk: the document, then what the journal has beyond it.

A journal may have thousands of changes, a document millions of bytes, and a worker that does not beat for a second is
taken for hung. So it is done piece by piece. Which changes lead on from the document is told by the digests that they
name; whether the document has come there is seen after each piece. Where it has not, the sound changes count, and what
the others lead to is kept for people: a node that cannot use all of its journal must still come up.
"""

from __future__ import annotations

from collections.abc import Generator

from msgspec import Struct

from ha.cib.core.replica import Mismatch, Replica
from ha.cib.language.refusal import Refusal
from ha.cib.model.document import Document, Snapshot
from ha.cib.model.store import Base, LoadedCib, Promise, decode_record, decode_requests
from ha.cib.msg import Entry, Version

AT_A_TIME = 50
"""Changes in one piece."""


class Rebuilt(Struct, frozen=True):
    """`is_stored`: the disk has the head, and nothing else. `fault`: why the journal's newest changes do not count, ""
    when all do; `given_up` is what they lead to. `unfit`: changes of the configuration that lead neither to the
    document nor on from it."""

    is_stored: bool
    fault: str = ""
    given_up: Snapshot | None = None
    unfit: tuple[Entry, ...] = ()


def rebuild(replica: Replica, loaded: LoadedCib) -> Generator[None, None, Rebuilt]:
    """Yields between two pieces.

    What was published before stays so; the rest of the head is pending. Without a publication to go by, as after a
    reboot, the newest version that a record calls committed is what was published.
    """
    if loaded.xml:
        document = Document.from_bytes(loaded.xml)
        yield
        replica.reset(document)
    replica.published = replica.head
    entries, committed, unfit = _read_journal(replica, loaded.records)
    shown = _newest_up_to(committed, [replica.head.version, *(entry.version for entry in entries)])
    if shown == 0:
        replica.published = replica.head
    sound, fault = yield from _replay(replica, entries, shown or 0)
    given_up = (yield from _beyond(replica, entries[sound:])) if fault else None
    if loaded.published and loaded.published != replica.head.to_bytes():
        yield
        replica.published = Document.from_bytes(loaded.published).snapshot()
    elif loaded.published:
        replica.published = replica.head
    is_stored = _begin(replica, loaded)
    return Rebuilt(is_stored and not fault, fault, given_up, tuple(entry for entry in unfit if entry.configuration))


def _replay(replica: Replica, entries: list[Entry], shown: int) -> Generator[None, None, tuple[int, str]]:
    """(how many changes lead where they say, what is wrong with the next one). `shown` of them were published."""
    sound, at_a_time, rested_at = 0, AT_A_TIME, 0
    while sound < len(entries):
        piece = entries[sound : min(sound + at_a_time, shown if sound < shown else len(entries))]
        try:
            for entry in piece:
                _follow(replica, entry)
            replica.head = replica.reached(piece[-1])
        except Mismatch as mismatch:
            replica.reset(Document.from_bytes(replica.head.to_bytes()))
            if at_a_time == 1:
                if sound < shown:
                    replica.published = replica.head
                return sound, str(mismatch)
            at_a_time = 1
        else:
            for entry in piece:
                replica.obey(entry)
            sound += len(piece)
            if sound == shown:
                replica.published = replica.head
        if at_a_time == 1 or sound >= rested_at + AT_A_TIME:
            rested_at = sound
            yield
    return sound, ""


def _follow(replica: Replica, entry: Entry) -> None:
    """Raises Mismatch."""
    if not entry.whole:
        replica.follow(entry)
        return
    try:
        replica.document = Document.from_bytes(entry.whole)
    except Refusal as refusal:
        raise Mismatch(f"the stored CIB of version {entry.version} is invalid: {refusal}") from refusal


def _beyond(replica: Replica, entries: list[Entry]) -> Generator[None, None, Snapshot]:
    """What the changes lead to as far as they apply. The replica stays where it is."""
    for number, entry in enumerate(entries, 1):
        try:
            _follow(replica, entry)
        except Mismatch:
            break
        if number % AT_A_TIME == 0:
            yield
    found = replica.document.snapshot()
    replica.reset(Document.from_bytes(replica.head.to_bytes()))
    return found


def _read_journal(replica: Replica, records: tuple[bytes, ...]) -> tuple[list[Entry], Version | None, list[Entry]]:
    """The changes that lead on from the head, the version that the last of them calls committed, and the unfit ones.

    Others were folded into the document by a checkpoint that was cut short. Whose they were and which requests they
    answer is noted all the same: the journal's base is older than they are.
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
            replica.obey(entry)
        elif entry.quorate:  # the document is another node's, which had won over ours
            replica.state = entry.ballot
    return entries, committed, unfit


def _take_base(replica: Replica, base: Base) -> None:
    replica.state = base.state
    if not base.committed:
        replica.published = Document.empty().snapshot()
    if base.promised is not None:
        replica.promise(base.promised)
    for known in base.requests:
        replica.remember(known.request_id, known.version)


def _newest_up_to(committed: Version | None, versions: list[Version]) -> int | None:
    """Its place among them."""
    places = [place for place, version in enumerate(versions) if committed is not None and version <= committed]
    return places[-1] if places else None


def _begin(replica: Replica, loaded: LoadedCib) -> bool:
    """What was shown last is newer than what the disk has, if that failed then: it becomes the head."""
    if (loaded.term, replica.published.version) <= (replica.term, replica.head.version):
        replica.begin()
        return True
    for known in decode_requests(loaded.requests):
        replica.remember(known.request_id, known.version)
    replica.reset(Document.from_bytes(replica.published.to_bytes()))
    return False
