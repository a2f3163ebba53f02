# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIB on disk: cib.xml with its digest, rotated backups, and the journal of later changes.

    cib.xml, cib.xml.sig          the newest checkpoint and its SHA-256 (two digests while it is being replaced)
    cib-N.raw, cib-N.raw.sig      earlier checkpoints; cib.last holds the next N
    journal                       records of length, CRC-32 and data; a torn last one was never acknowledged
    dropped-*.xml                 CIBs that were discarded when partitions merged
    newer-*.xml                   those of them that had changes which forced quorum has discarded

The names of the checkpoints are Pacemaker's, which operators' tools know.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import struct
import zlib
from pathlib import Path

from ha.cib.language.limits import MAX_DOCUMENT_BYTES
from ha.cib.language.refusal import Refusal
from ha.cib.language.saved_xml import to_utf8
from ha.cib.model.document import Document
from ha.cib.model.store import CheckpointCib
from ha.cib.msg import Version
from ha.lib.whole_file import drop_oldest, exists, sync_folder, write_all

MAX_BACKUPS = 100
MAX_DROPPED = 50
MAX_JOURNAL_FILE_BYTES = 512 * 1024 * 1024
MAX_RECORD_BYTES = 80 * 1024 * 1024
_FRAME = struct.Struct("<II")
_MODE = 0o600


def write_file(path: Path, data: bytes) -> None:
    """Replace a file atomically, so that a power cut leaves either the old or the new content."""
    temporary = path.with_name(path.name + ".new")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, _MODE)
    try:
        write_all(descriptor, data)
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
    os.replace(temporary, path)


def _hash(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


class CibFiles:
    """Reads and writes the files in the CIB's directory. All methods raise OSError, which the caller retries or
    reports.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._journal = -1
        self._good_bytes = 0
        self._is_torn = False

    # Loading ---------------------------------------------------------------------------------------------------------

    def load(self) -> tuple[bytes, tuple[bytes, ...], tuple[str, ...]]:
        """Return the stored document (empty if there is none), the journal's records, and warnings about damaged files.

        Loading works on a read-only disk. A missing directory or journal is created by the first write.
        """
        notes: list[str] = []
        xml = self._load_document(notes)
        records = self._load_journal(notes)
        return xml, records, tuple(notes)

    def _load_document(self, notes: list[str]) -> bytes:
        """Return cib.xml, or the newest intact backup if it is damaged. A damaged cib.xml is renamed, not deleted."""
        for path in [self.folder / "cib.xml", *self._backups()]:
            if not exists(path):
                continue
            data, fault = _read_document(path)
            if not fault:
                if path.name != "cib.xml":
                    notes.append(f"the CIB was taken from {path}")
                return data
            notes.append(f"{path} is not used: {fault}")
            if path.name == "cib.xml":
                with contextlib.suppress(OSError):  # the next checkpoint overwrites it instead
                    os.replace(path, self.folder / f"cib.auto.{_hash(data)[:8]}")
        return b""

    def _backups(self) -> list[Path]:
        """Return the backups, newest first. They are ordered by their numbers, because the clock may have been set
        back.
        """
        newest, found = self._next_backup() - 1, self._numbered_backups()
        return [found[number] for number in sorted(found, key=lambda number: (newest - number) % MAX_BACKUPS)]

    def _numbered_backups(self) -> dict[int, Path]:
        return {int(path.stem[4:]): path for path in self.folder.glob("cib-*.raw") if path.stem[4:].isdecimal()}

    def _next_backup(self) -> int:
        """Return the number for the next backup from cib.last or, if that is missing or damaged, from the
        files' dates.
        """
        try:
            return int((self.folder / "cib.last").read_bytes()) % MAX_BACKUPS
        except (OSError, ValueError):
            dated = [(path.stat().st_mtime_ns, number) for number, path in self._numbered_backups().items()]
            return (max(dated)[1] + 1) % MAX_BACKUPS if dated else 0

    def _load_journal(self, notes: list[str]) -> tuple[bytes, ...]:
        path = self.folder / "journal"
        self.close()
        size = path.stat().st_size if exists(path) else 0
        if size > MAX_JOURNAL_FILE_BYTES:
            raise OSError(f"{path} is {size} bytes long; the limit is {MAX_JOURNAL_FILE_BYTES}")
        data = path.read_bytes() if size else b""
        records, good = _records(data)
        if good < len(data):
            notes.append(f"{path}: the last {len(data) - good} bytes are an incomplete record; truncating them")
        self._good_bytes, self._is_torn = good, good < len(data)
        return records

    def _open_journal(self) -> None:
        """Open the journal for appending after its last intact record, and create it if it is missing."""
        self.folder.mkdir(mode=0o750, parents=True, exist_ok=True)
        path = self.folder / "journal"
        journal = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, _MODE)
        try:
            sync_folder(self.folder)  # the file may be new, or renamed by a worker that died before syncing
            os.lseek(journal, self._good_bytes, os.SEEK_SET)
        except OSError:
            os.close(journal)
            raise
        self._journal = journal

    # Writing ---------------------------------------------------------------------------------------------------------

    def append(self, records: tuple[bytes, ...], durable: bool) -> None:
        """Append records to the journal. They then survive a crash of this process and, if `durable`, a power cut."""
        data = b"".join(_FRAME.pack(len(record), zlib.crc32(record)) + record for record in records)
        if self._journal < 0:
            self._open_journal()
        if self._is_torn:
            # Remove the remains of a failed write, or the next load would discard all records after them.
            os.ftruncate(self._journal, self._good_bytes)
            os.lseek(self._journal, self._good_bytes, os.SEEK_SET)
        self._is_torn = True
        write_all(self._journal, data)
        if durable:
            os.fdatasync(self._journal)
        self._good_bytes += len(data)
        self._is_torn = False

    def checkpoint(self, request: CheckpointCib) -> None:
        """Replace cib.xml, keep the old one as a backup if requested, and start a new journal."""
        self.folder.mkdir(mode=0o750, parents=True, exist_ok=True)
        path, sig = self.folder / "cib.xml", self.folder / "cib.xml.sig"
        data = request.xml + b"\n"
        old = _current_digests(path, sig)
        if request.backup and exists(path):
            self._back_up(path, sig)
        # Sync each rename before the next. Otherwise a power cut could keep only the later one, and a new document
        # without its digest, or a new journal without its document, would lose acknowledged changes.
        write_file(sig, "\n".join([_hash(data), *old, ""]).encode())
        sync_folder(self.folder)
        write_file(path, data)
        sync_folder(self.folder)
        journal = b"".join(_FRAME.pack(len(record), zlib.crc32(record)) + record for record in request.records)
        write_file(self.folder / "journal", journal)
        sync_folder(self.folder)
        self.close()
        self._journal = os.open(self.folder / "journal", os.O_RDWR | os.O_CLOEXEC)
        self._good_bytes, self._is_torn = os.lseek(self._journal, 0, os.SEEK_END), False

    def _back_up(self, path: Path, sig: Path) -> None:
        number = self._next_backup()
        newest = self.folder / f"cib-{(number - 1) % MAX_BACKUPS}.raw"
        if exists(newest) and os.path.samefile(newest, path):
            return  # a failed checkpoint made this backup already; each retry would displace an older one
        for source, target in ((path, f"cib-{number}.raw"), (sig, f"cib-{number}.raw.sig")):
            if exists(source):
                temporary = self.folder / (target + ".new")
                if exists(temporary):
                    os.unlink(temporary)
                os.link(source, temporary)
                os.replace(temporary, self.folder / target)
        sync_folder(self.folder)  # or after a power cut cib.last could name the oldest backup as the newest
        write_file(self.folder / "cib.last", f"{(number + 1) % MAX_BACKUPS}\n".encode())

    def keep_dropped(self, version: Version, xml: bytes, kind: str = "dropped") -> str:
        """Save a discarded CIB in a file and return its path. Only the newest MAX_DROPPED such files are kept."""
        self.folder.mkdir(mode=0o750, parents=True, exist_ok=True)
        path = self.folder / f"{kind}-{version}-{_hash(xml)[:8]}.xml"
        write_file(path, xml + b"\n")
        sync_folder(self.folder)
        drop_oldest(path, f"{kind}-*.xml", MAX_DROPPED)
        return str(path)

    def close(self) -> None:
        if self._journal >= 0:
            os.close(self._journal)
            self._journal = -1


def _current_digests(path: Path, sig: Path) -> list[str]:
    """Return the digests that must stay in the .sig file for the current cib.xml to remain valid; none if it is
    damaged.

    After a failed checkpoint, the document's digest is not the first one in that file.
    """
    known = sig.read_text(encoding="ascii", errors="replace").split() if exists(sig) else None
    try:
        digest = _hash(path.read_bytes())
    except OSError:  # an unreadable file can still be replaced
        return (known or [])[-2:]
    return [digest] if known is None or digest in known else []


def _read_document(path: Path) -> tuple[bytes, str]:
    """Return the content of a CIB file, and why it is unusable, or "" if it is intact.

    A file without a .sig was put there by hand, and is only checked to be a well-formed CIB.
    """
    if path.stat().st_size > MAX_DOCUMENT_BYTES:
        return b"", f"larger than {MAX_DOCUMENT_BYTES} bytes"
    data = path.read_bytes()
    sig = path.with_name(path.name + ".sig")
    if exists(sig) and _hash(data) not in sig.read_text(encoding="ascii", errors="replace").split():
        return data, f"it does not match its digest in {sig.name} (edit the CIB with cibadmin, or remove the .sig file)"
    try:
        xml = to_utf8(data)
        Document.from_bytes(xml)
    except Refusal as refusal:
        return data, str(refusal)
    return xml.rstrip(b"\n"), ""


def _records(data: bytes) -> tuple[tuple[bytes, ...], int]:
    """Return the intact records at the start of a journal, and the offset at which they end."""
    records: list[bytes] = []
    at = 0
    while at + _FRAME.size <= len(data):
        length, crc = _FRAME.unpack_from(data, at)
        record = data[at + _FRAME.size : at + _FRAME.size + length]
        # A file system may leave zeros where data was never written. They would pass as an empty record.
        if length == 0 or length > MAX_RECORD_BYTES or len(record) < length or zlib.crc32(record) != crc:
            break
        records.append(record)
        at += _FRAME.size + length
    return tuple(records), at
