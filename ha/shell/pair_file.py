# SPDX-License-Identifier: GPL-2.0-or-later
"""A file with two places that take turns: one write and one sync, and the new version is on stable storage.

To replace a file as a whole (`ha.whole_file`) takes a new file, its name and its folder to be synced, which is two to
three times as long, and room on the disk. Here the room is taken when the file is made or has to grow, so that a full
disk stops nobody. A power cut spoils the place that was being written at most; the version before is in the other one.

    place: serial (8 bytes) | length of the data (4 bytes) | digest of both and the data (16 bytes) | data | filling

Prior art: the two superblocks of log-structured file systems (Rosenblum, Ousterhout 1992, checkpoint regions).
"""

from __future__ import annotations

import errno
import hashlib
import os
from pathlib import Path

from ha import whole_file

SUFFIX = ".pair"
HEAD_BYTES = 12
DIGEST_BYTES = 16
BLOCK_BYTES = 4096


def read(contents: bytes) -> tuple[int, bytes]:
    """(serial, data) of the newest whole version; (0, b"") where there is none."""
    middle = len(contents) // 2
    return max(_version(contents[:middle]), _version(contents[middle:]), key=lambda version: version[0])


def _version(place: bytes) -> tuple[int, bytes]:
    head, digest = place[:HEAD_BYTES], place[HEAD_BYTES : HEAD_BYTES + DIGEST_BYTES]
    data = place[HEAD_BYTES + DIGEST_BYTES :][: int.from_bytes(head[8:])]
    return (int.from_bytes(head[:8]), data) if digest == _digest(head, data) else (0, b"")


def _digest(head: bytes, data: bytes) -> bytes:
    return hashlib.blake2b(head + data, digest_size=DIGEST_BYTES).digest()


class PairFile:
    """One writer at a time. `path` ends with SUFFIX."""

    def __init__(self, path: Path) -> None:
        """Raises OSError for a file that is there and cannot be read."""
        assert path.name.endswith(SUFFIX), path
        self._path = path
        self._serial = 0
        self._place_bytes = 0
        self._descriptor = -1
        if whole_file.exists(path):
            contents = path.read_bytes()
            self._serial, _ = read(contents)
            self._open(len(contents) // 2)

    def write(self, data: bytes) -> None:
        """On return the data is on stable storage. Raises OSError; then the version before is what will be read."""
        serial = self._serial + 1
        head = serial.to_bytes(8) + len(data).to_bytes(4)
        record = head + _digest(head, data) + data
        if len(record) > self._place_bytes or not os.fstat(self._descriptor).st_nlink:
            self._make(record, serial)
        else:
            if os.pwrite(self._descriptor, record, serial % 2 * self._place_bytes) < len(record):
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            os.fdatasync(self._descriptor)
        self._serial = serial

    def _make(self, record: bytes, serial: int) -> None:
        """A new file with room for twice as much, in place of the one before."""
        place_bytes = -(-2 * len(record) // BLOCK_BYTES) * BLOCK_BYTES
        places = [b"", b""]
        places[serial % 2] = record
        whole_file.replace(self._path, b"".join(place.ljust(place_bytes, b"\0") for place in places))
        if self._descriptor >= 0:
            os.close(self._descriptor)
        self._open(place_bytes)

    def _open(self, place_bytes: int) -> None:
        self._descriptor = os.open(self._path, os.O_WRONLY | os.O_CLOEXEC)
        self._place_bytes = place_bytes
