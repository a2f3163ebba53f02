# SPDX-License-Identifier: GPL-2.0-or-later
"""Publishes CIB versions in shared memory."""

from __future__ import annotations

import mmap
import os
from collections import deque
from collections.abc import Callable, Sequence
from pathlib import Path

import posix_ipc

from ha.cib.io.header import Header
from ha.cib.io.layout import (
    CONTROL_BYTES,
    DIFF_END,
    HEADER_BYTES,
    MAGIC,
    MAGIC_INDEX,
    MODE,
    WORD_INDEX,
    SharedMemoryError,
    checksum,
    map_segment,
    unlink,
)
from ha.cib.io.lock import WriterLock
from ha.cib.io.reader import CibReader
from ha.cib.model.store import PublishCib
from ha.cib.msg import CibCopy
from ha.lib.whole_file import write_all
from ha.root import Root

KEPT_MIN, KEPT_MAX = 4, 32
"""How many generations stay readable: at least KEPT_MIN, and up to KEPT_MAX while they fit into KEPT_BYTES."""
KEPT_BYTES = 8 * 1024 * 1024
SHARED_MEMORY_DIR = Path("/dev/shm")


class Publisher:
    """Publishes generations of the CIB of one root."""

    def __init__(self, root: Root) -> None:
        self._root = root
        self._name = root.shared_memory("cib")
        self._control = self._open_control()
        self._words = memoryview(self._control).cast("Q")
        self._lock = WriterLock(self._control, f"{self._name}.lock", root.run_dir / "cib.lock")
        self._kept: deque[tuple[int, int]] = deque()
        with self._lock.held():
            self._sweep()

    def _open_control(self) -> mmap.mmap:
        """Map the control segment that an earlier run left, or create a new one if it is missing or damaged."""
        try:
            control = map_segment(self._name, writable=True)
            if len(control) == CONTROL_BYTES and memoryview(control).cast("Q")[MAGIC_INDEX] == MAGIC:
                return control
        except (FileNotFoundError, SharedMemoryError):
            control = None  # it is recreated below; readers that mapped a damaged one reopen it
        _write_segment(self._name, (bytes(CONTROL_BYTES),))
        fresh = map_segment(self._name, writable=True)
        memoryview(fresh).cast("Q")[MAGIC_INDEX] = MAGIC
        return fresh

    def close(self) -> None:
        """Release this process's mappings. The segments remain, so that readers keep working without the cib."""
        self._lock.close()
        self._words.release()
        self._control.close()

    @property
    def generation(self) -> int:
        return self._words[WORD_INDEX]

    def last(self) -> CibCopy | None:
        """Return the most recently published CIB, or None if there is none or it is damaged."""
        if self.generation == 0:
            return None
        found = CibReader(self._root).read()
        return found if isinstance(found, CibCopy) and found.generation == self.generation else None

    def last_requests(self) -> bytes:
        """Return the encoded request ids stored with the newest generation; empty if there are none or they are
        damaged.
        """
        with map_segment(f"{self._name}.{self.generation}") as segment:
            header = Header.unpack(segment[:HEADER_BYTES], len(segment))
            if header is None:
                return b""
            start = HEADER_BYTES + header.length + header.diff_length
            requests = segment[start : start + header.requests_length]
        return requests if checksum(requests) == header.requests_checksum else b""

    def publish(self, request: PublishCib) -> None:
        """Publish `request` as the newest generation. Raises SharedMemoryError, and the previous one stays published
        then.
        """
        with self._lock.held():
            assert request.generation > self.generation, f"{request.generation} follows {self.generation}"
            self._put(request)

    def publish_next(self, request: Callable[[int], PublishCib]) -> None:
        """Call `request` with the next generation number while holding the lock, and publish its result."""
        with self._lock.held():
            self._put(request(self.generation + 1))

    def _put(self, request: PublishCib) -> None:
        size = self._write_making_space(request)
        self._words[WORD_INDEX] = request.generation
        self._kept.append((request.generation, size))
        self._remove_old_generations()

    def _write_making_space(self, request: PublishCib) -> int:
        """Write a generation and return its size, removing older generations if /dev/shm is full.

        Any process can fill /dev/shm, and a DC that cannot read new CIB versions cannot recover resources.
        """
        while True:
            try:
                return self._write(request)
            except SharedMemoryError:
                if len(self._kept) < 2:
                    raise
                generation, _ = self._kept.popleft()
                unlink(f"{self._name}.{generation}")

    def _write(self, request: PublishCib) -> int:
        length = sum(map(len, request.parts))
        crc = 0
        for part in request.parts:
            crc = checksum(part, crc)
        diffs = DIFF_END.join(request.diffs)
        header = Header(
            request.generation, request.version, length, crc, len(diffs), checksum(diffs), request.digest, request.term,
            len(request.requests), checksum(request.requests),
        )  # fmt: skip
        pieces = (header.pack().ljust(HEADER_BYTES, b"\0"), *request.parts, diffs, request.requests)
        _write_segment(f"{self._name}.{request.generation}", pieces)
        return HEADER_BYTES + length + len(diffs) + len(request.requests)

    def _remove_old_generations(self) -> None:
        while len(self._kept) > KEPT_MIN and (
            len(self._kept) > KEPT_MAX or sum(size for _, size in self._kept) > KEPT_BYTES
        ):
            generation, _ = self._kept.popleft()
            unlink(f"{self._name}.{generation}")

    def _sweep(self) -> None:
        """Remove the generations that a dead writer left unpublished, and those older than the last KEPT_MIN."""
        current = self.generation
        for path in sorted(SHARED_MEMORY_DIR.glob(f"{self._name[1:]}.*")):
            suffix = path.name.rpartition(".")[2]
            if not suffix.isdigit():
                continue
            generation = int(suffix)
            if not current - KEPT_MIN < generation <= current:
                unlink(f"{self._name}.{generation}")
            else:
                self._kept.append((generation, os.stat(path).st_size))
        self._kept = deque(sorted(self._kept))


def _write_segment(name: str, pieces: Sequence[bytes]) -> None:
    """Create a segment that contains `pieces`, replacing any that a dead writer left under this name.

    It uses write() instead of a mapping, which is twice as fast and reports a lack of space as an ordinary error.
    Raises SharedMemoryError, and leaves no partial segment behind.
    """
    try:
        try:
            memory = posix_ipc.SharedMemory(name, flags=posix_ipc.O_CREX, mode=MODE)
        except posix_ipc.ExistentialError:
            unlink(name)
            memory = posix_ipc.SharedMemory(name, flags=posix_ipc.O_CREX, mode=MODE)
    except (posix_ipc.Error, OSError) as error:
        raise SharedMemoryError(f"shared memory {name} cannot be made: {error}") from error
    try:
        write_all(memory.fd, b"".join(pieces))
    except OSError as error:
        unlink(name)
        raise SharedMemoryError(
            f"no room for {sum(map(len, pieces))} bytes of shared memory {name}: {error}"
        ) from error
    finally:
        memory.close_fd()


def purge(root: Root) -> None:
    """Remove all shared memory of this root's CIB. It is meant for nodes that are deleted, as in the playground and
    tests.
    """
    name = root.shared_memory("cib")
    for path in sorted(SHARED_MEMORY_DIR.glob(f"{name[1:]}*")):
        unlink(f"/{path.name}")
    (SHARED_MEMORY_DIR / f"sem.{name[1:]}.lock").unlink(missing_ok=True)
