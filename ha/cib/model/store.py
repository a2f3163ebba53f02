# SPDX-License-Identifier: GPL-2.0-or-later
"""The cib's I/O requests for its disk and shared memory, and the records of its journal.

The stored CIB is a whole document, cib.xml, plus the journal's later records. Replay applies each entry whose `before`
digest matches and skips the others, so a crash between writing the two files of a checkpoint is harmless.
"""

from __future__ import annotations

import msgspec

from ha.cib.msg import Ballot, Entry, Fork, Known, Version

MAX_REQUESTS = 1024
"""How many recent writes are remembered in order to recognise retries, which come within seconds."""
MAX_JOURNAL_BYTES = 4 * 1024 * 1024
"""A checkpoint is written when the journal exceeds both this size and twice the size of the CIB."""
NEWER = "newer"
"""The kind of a discarded CIB that has acknowledged changes (`ha.cib.core.forks`)."""


class Base(msgspec.Struct, frozen=True, kw_only=True, tag="base"):
    """The journal's first record: the replication state that belongs to the document with this `digest`."""

    digest: str
    committed: bool = True
    """That document was committed when the record was written."""
    state: Ballot | None = None
    promised: Ballot | None = None
    requests: tuple[Known, ...] = ()
    fork: Fork | None = None
    status_only: Ballot | None = None


class Promise(msgspec.Struct, frozen=True, kw_only=True, tag="promise"):
    """A journal record: this node has promised to reject all ballots below this one."""

    ballot: Ballot


class Change(msgspec.Struct, frozen=True, kw_only=True, tag="change"):
    """A journal record: this node has applied this entry."""

    entry: Entry


Record = Base | Promise | Change

_encoder = msgspec.msgpack.Encoder()
_decoder: msgspec.msgpack.Decoder[Record] = msgspec.msgpack.Decoder(Base | Promise | Change)


def encode_record(record: Record) -> bytes:
    return _encoder.encode(record)


def decode_record(data: bytes) -> Record:
    """Decode a journal record. Raises ValueError if the data is invalid."""
    try:
        return _decoder.decode(data)
    except msgspec.DecodeError as error:
        raise ValueError(f"invalid record in the CIB journal: {error}") from error


_request_decoder = msgspec.msgpack.Decoder(tuple[Known, ...])


def encode_requests(requests: tuple[Known, ...]) -> bytes:
    return _encoder.encode(requests)


def decode_requests(data: bytes) -> tuple[Known, ...]:
    """Decode the result of `encode_requests`; empty data gives no requests. Raises ValueError if it is invalid."""
    return _request_decoder.decode(data) if data else ()


class LoadCib(msgspec.Struct, frozen=True):
    """A request to read the CIB that earlier runs left on disk and in shared memory. The outcome is a LoadedCib."""


class LoadedCib(msgspec.Struct, frozen=True, kw_only=True):
    """The CIB data that the cib found on disk and in shared memory at its start."""

    xml: bytes = b""
    """The document on disk; empty at the first start."""
    records: tuple[bytes, ...] = ()
    generation: int = 0
    """The last generation in shared memory, or 0. `published`, `term` and `requests` are its contents."""
    published: bytes = b""
    term: int = 0
    requests: bytes = b""
    notes: tuple[str, ...] = ()
    """Warnings about damaged files, and about what was used instead."""
    offered: bytes = b""
    """A CIB that Pacemaker or pcs has written since this node last ran. It replaces the node's own if it is newer."""


class AppendRecords(msgspec.Struct, frozen=True):
    """A request to append records to the journal, with an fsync if `durable`. The outcome is None or an OSError."""

    records: tuple[bytes, ...]
    durable: bool


class CheckpointCib(msgspec.Struct, frozen=True):
    """A request to replace cib.xml and then the journal, keeping the old cib.xml if `backup`. The outcome is None or an
    OSError.
    """

    xml: bytes
    records: tuple[bytes, ...]
    version: Version
    backup: bool


class PublishCib(msgspec.Struct, frozen=True):
    """A request to publish a CIB version in shared memory. The outcome is None or an OSError."""

    generation: int
    version: Version
    digest: str
    parts: tuple[bytes, ...]
    diffs: tuple[bytes, ...]
    """The diffs from the previous generation, in order. Without any, readers must parse the whole CIB."""
    term: int = 0
    """The instance number of the last view with quorum that changed the CIB."""
    requests: bytes = b""
    """The ids of recent writes (`encode_requests`), set only while the disk fails and cannot keep them."""


class FindUser(msgspec.Struct, frozen=True):
    """A request to look up the user whose rights apply to a process with this uid and gid that asks to act as `wanted`.

    The outcome is a `ha.cib.model.acl.User` or an OSError.
    """

    uid: int
    gid: int
    wanted: str


class KeepDropped(msgspec.Struct, frozen=True):
    """A request to save a discarded CIB in a file. The outcome is the file's path or an OSError."""

    version: Version
    xml: bytes
    kind: str = "dropped"
    """The first word of the file's name."""
