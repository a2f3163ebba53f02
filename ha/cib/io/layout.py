# SPDX-License-Identifier: GPL-2.0-or-later
"""How a CIB lies in shared memory: names, the control segment, and the header of a generation.

    /ha-<root>-cib          control, 4 KiB: the published generation as one aligned 8-byte word, then the intent table
    /ha-<root>-cib.<N>      generation N, immutable: header, the CIB's canonical bytes, the v2 diffs from N-1, and while
                            the disk fails the requests that were carried out
    /ha-<root>-cib.lock     the semaphore that writers take

A generation's bytes are written before the word names it, and a reader verifies length and checksum, so what a reader
gets is whole, or it looks again. Measured in reference/feasibility: the word is looked at in 0.07 us.
"""

from __future__ import annotations

import mmap
import os
import struct
import zlib

import posix_ipc

CONTROL_BYTES = 4096
WORD_INDEX = 0
"""The published generation: the only thing a reader needs of the control segment."""
MAGIC_INDEX = 1
MAGIC = 0x31304249432D4148
TABLE_OFFSET = 64
MODE = 0o600

HEADER = struct.Struct("<8sQQQQQIQI32sQII")
SEGMENT_MAGIC = b"HA-CIB-1"
HEADER_BYTES = 128
DIFF_END = b"\0"
"""Between the diffs of a generation that holds several versions (XML has no NUL)."""
assert HEADER.size <= HEADER_BYTES, "the header fits its place"


class SharedMemoryError(OSError):
    """Shared memory cannot be used; the text says which segment and why."""


def checksum(data: bytes | memoryview, start: int = 0) -> int:
    return zlib.crc32(data, start)


def map_segment(name: str, writable: bool = False) -> mmap.mmap:
    """Map an existing segment whole. Raises FileNotFoundError, or SharedMemoryError."""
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
    """Whether there was such a segment."""
    try:
        posix_ipc.unlink_shared_memory(name)
    except posix_ipc.ExistentialError:
        return False
    except posix_ipc.Error as error:
        raise SharedMemoryError(f"shared memory {name} cannot be removed: {error}") from error
    return True
