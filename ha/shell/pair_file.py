# SPDX-License-Identifier: GPL-2.0-or-later
"""A file with two slots that are written alternately, so that a durable update takes one write and one sync.

Replacing a file (`ha.lib.whole_file`) must sync a new file and its directory. That takes two to three times as long,
and needs free space. A pair file allocates space only when it is created or has to grow, so it works on a full disk. A
power cut can damage only the slot being written; the other slot holds the previous version.

    slot: serial (8 bytes) | length of the data (4 bytes) | digest of both and the data (16 bytes) | data | padding

Prior art: the checkpoint regions of log-structured file systems (Rosenblum, Ousterhout 1992).
"""

from __future__ import annotations

import errno
import os
from pathlib import Path

from ha.lib import whole_file
from ha.lib.crypto import checksum

SUFFIX = ".pair"
HEAD_BYTES = 12
DIGEST_BYTES = checksum.SIZE
BLOCK_BYTES = 4096


def read(contents: bytes) -> tuple[int, bytes]:
    """Return the serial and data of the newest intact version in a pair file, or (0, b"") if there is none."""
    middle = len(contents) // 2
    return max(_version(contents[:middle]), _version(contents[middle:]), key=lambda version: version[0])


def _version(slot: bytes) -> tuple[int, bytes]:
    head, digest = slot[:HEAD_BYTES], slot[HEAD_BYTES : HEAD_BYTES + DIGEST_BYTES]
    data = slot[HEAD_BYTES + DIGEST_BYTES :][: int.from_bytes(head[8:])]
    return (int.from_bytes(head[:8]), data) if digest == _digest(head, data) else (0, b"")


def _digest(head: bytes, data: bytes) -> bytes:
    return checksum.new(head + data).digest()


class PairFile:
    """Writes a pair file, whose `path` must end with SUFFIX. Only one writer may exist at a time."""

    def __init__(self, path: Path) -> None:
        """Open the file if it exists. Raises OSError if it cannot be read."""
        assert path.name.endswith(SUFFIX), path
        self._path = path
        self._serial = 0
        self._slot_bytes = 0
        self._descriptor = -1
        if whole_file.exists(path):
            contents = path.read_bytes()
            self._serial, _ = read(contents)
            self._open(len(contents) // 2)

    def write(self, data: bytes) -> None:
        """Write the data, and return when it is on stable storage. Raises OSError; the previous version then stays."""
        serial = self._serial + 1
        head = serial.to_bytes(8) + len(data).to_bytes(4)
        record = head + _digest(head, data) + data
        if len(record) > self._slot_bytes or not os.fstat(self._descriptor).st_nlink:
            self._recreate(record, serial)
        else:
            if os.pwrite(self._descriptor, record, serial % 2 * self._slot_bytes) < len(record):
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            os.fdatasync(self._descriptor)
        self._serial = serial

    def _recreate(self, record: bytes, serial: int) -> None:
        """Replace the file by a new one that holds the record, with slots of twice its size."""
        slot_bytes = -(-2 * len(record) // BLOCK_BYTES) * BLOCK_BYTES
        slots = [b"", b""]
        slots[serial % 2] = record
        whole_file.replace(self._path, b"".join(slot.ljust(slot_bytes, b"\0") for slot in slots))
        if self._descriptor >= 0:
            os.close(self._descriptor)
        self._open(slot_bytes)

    def _open(self, slot_bytes: int) -> None:
        self._descriptor = os.open(self._path, os.O_WRONLY | os.O_CLOEXEC)
        self._slot_bytes = slot_bytes
