# SPDX-License-Identifier: GPL-2.0-or-later
"""Spare files, in which the spool keeps its data while its file system has no free block or inode.

Problem. A stop that failed for lack of space would get the node fenced. Releasing reserved space does not help, because
the program that has filled the file system takes that too.

Rule. A spare is allocated in advance, overwritten in place, and only ever renamed: into the spool, and back when the
spool is done with it. A rename is atomic, so the worker and its runners share the spares without a lock.

A spare keeps its size, which identifies it. It contains MARK, the compressed data, and then what was there before.
"""

from __future__ import annotations

import contextlib
import errno
import os
import zlib

NO_SPACE = frozenset({errno.ENOSPC, errno.EDQUOT})
SMALL_BYTES, LARGE_BYTES = 8_192, 131_072
SIZES = (SMALL_BYTES, LARGE_BYTES)
LARGE_SPARES = 4
MARK = b"\xc1"
"""The first byte of a spare in use. No MessagePack value begins with it."""


class Reserve:
    """The unused spares in `directory`. Each is named SIZE-ID."""

    def __init__(self, directory: str) -> None:
        self._directory = directory

    def fill(self, small_spares: int) -> None:
        """Create or delete spares until their number is right. Raises OSError."""
        os.makedirs(self._directory, mode=0o700, exist_ok=True)
        for size, wanted in ((SMALL_BYTES, small_spares), (LARGE_BYTES, LARGE_SPARES)):
            present = self._spares(size)
            for path in present[wanted:]:
                os.unlink(path)
            for _ in range(wanted - len(present)):
                self._allocate(size)

    def count(self) -> int:
        """Return the number of small spares."""
        return len(self._spares(SMALL_BYTES))

    def take(self, path: str, data: bytes) -> bool:
        """Move a spare to `path`, and write `data` into it. Return False if none is large enough."""
        packed = MARK + zlib.compress(data)
        for spare in (spare for size in SIZES if size >= len(packed) for spare in self._spares(size)):
            try:
                os.rename(spare, path)
            except FileNotFoundError:
                continue  # another process has taken it
            with open(path, "r+b") as file:
                file.write(packed)
            return True
        return False

    def give_back(self, path: str, size: int) -> None:
        """Move the spare at `path` back into the reserve."""
        os.makedirs(self._directory, mode=0o700, exist_ok=True)
        os.rename(path, f"{self._directory}/{size}-{os.urandom(8).hex()}")

    def _spares(self, size: int) -> list[str]:
        try:
            return [f"{self._directory}/{name}" for name in os.listdir(self._directory) if name.startswith(f"{size}-")]
        except FileNotFoundError:
            return []

    def _allocate(self, size: int) -> None:
        scratch = f"{self._directory}/new"
        try:
            with open(os.open(scratch, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600), "wb") as file:
                os.posix_fallocate(file.fileno(), 0, size)
            self.give_back(scratch, size)
        except OSError:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(scratch)
            raise


def unpacked(content: bytes, limit: int) -> bytes:
    """Return the data in a file's content, which may be a spare's. Raises ValueError if a spare's is invalid."""
    if not content.startswith(MARK):
        return content
    stream = zlib.decompressobj()
    try:
        data = stream.decompress(content[len(MARK) :], limit + 1)
    except zlib.error as error:
        raise ValueError(f"invalid compressed data: {error}") from error
    if not stream.eof:
        raise ValueError(f"the compressed data is truncated, or has more than {limit} bytes")
    return data
