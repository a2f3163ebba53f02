# SPDX-License-Identifier: GPL-2.0-or-later
"""The layout of the CIB in shared memory.

    /ha-<root>-cib          control segment, 4 KiB: the published generation as an aligned 8-byte word, then the
                            writers' intent table (`lock`)
    /ha-<root>-cib.<N>      generation N, immutable: header, the CIB's canonical bytes, the v2 diffs from N-1 and,
                            while the disk fails, the ids of recent writes
    /ha-<root>-cib.lock     the semaphore that writers take

A generation is written completely before the control word names it. A reader verifies its length and checksum, and
tries again if they are wrong, so readers need no lock.
"""

from __future__ import annotations

import mmap
import os
import struct
import zlib

import posix_ipc

CONTROL_BYTES = 4096
WORD_INDEX = 0
"""The index of the word with the published generation, the only part of the control segment that readers use."""
MAGIC_INDEX = 1
MAGIC = 0x31304249432D4148
TABLE_OFFSET = 64
MODE = 0o600

HEADER = struct.Struct("<8sQQQQQIQI32sQII")
SEGMENT_MAGIC = b"HA-CIB-1"
HEADER_BYTES = 128
DIFF_END = b"\0"
"""Separates the diffs of a generation that covers several versions. XML cannot contain this byte."""
assert HEADER.size <= HEADER_BYTES, "the header fits its place"


class SharedMemoryError(OSError):
    """Shared memory cannot be used. The message names the segment and the cause."""


def checksum(data: bytes | memoryview, start: int = 0) -> int:
    return zlib.crc32(data, start)


def map_segment(name: str, writable: bool = False) -> mmap.mmap:
    """Map a whole existing segment. Raises FileNotFoundError if it is missing, and SharedMemoryError for other
    failures.
    """
    try:
        memory = posix_ipc.SharedMemory(name, flags=0, read_only=not writable)
    except posix_ipc.ExistentialError as error:
        raise FileNotFoundError(f"no shared memory {name}") from error
    except (posix_ipc.Error, OSError) as error:
        raise SharedMemoryError(f"shared memory {name}: {error}") from error
    try:
        access = mmap.ACCESS_WRITE if writable else mmap.ACCESS_READ
        return mmap.mmap(memory.fd, os.fstat(memory.fd).st_size, access=access)
    except (ValueError, OSError) as error:
        raise SharedMemoryError(f"shared memory {name} cannot be mapped: {error}") from error
    finally:
        memory.close_fd()


def unlink(name: str) -> bool:
    """Remove a shared-memory segment. Return False if it did not exist."""
    try:
        posix_ipc.unlink_shared_memory(name)
    except posix_ipc.ExistentialError:
        return False
    except posix_ipc.Error as error:
        raise SharedMemoryError(f"shared memory {name} cannot be removed: {error}") from error
    return True
