# SPDX-License-Identifier: GPL-2.0-or-later
"""The checksum of the CIB and of pair files: BLAKE2b with 16 bytes. It detects damage, and protects against nobody.

Problem. Every release stores this checksum and sends it to the other nodes, and takes a mismatch for damage. FIPS 140
permits any algorithm for such a purpose, but in FIPS mode RHEL's hashlib has only the BLAKE2b with 64 bytes, of which
ours is not a prefix.

Rule. The value is the same in every mode. It comes from the fastest implementation that works: hashlib's, OpenSSL's, or
the one in Python.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable
from functools import partial
from typing import Protocol, Self

SIZE = 16


class Checksum(Protocol):
    def update(self, data: bytes | memoryview, /) -> None: ...
    def copy(self) -> Self: ...
    def digest(self) -> bytes: ...


def _choose() -> tuple[Callable[[bytes], Checksum], bool]:
    """Return the constructor of the fastest implementation that works, and whether that is the one in Python."""
    try:
        hashlib.blake2b(digest_size=SIZE, usedforsecurity=False)
    except (AttributeError, TypeError, ValueError):
        # Imported here, because few machines need them.
        from ha.lib.crypto import blake2b, libcrypto

        try:
            libcrypto.Blake2b(digest_size=SIZE)
        except libcrypto.LibcryptoError:
            return partial(blake2b.Blake2b, digest_size=SIZE), True
        return partial(libcrypto.Blake2b, digest_size=SIZE), False
    return partial(hashlib.blake2b, digest_size=SIZE, usedforsecurity=False), False


_new, IS_SLOW = _choose()


def new(data: bytes = b"") -> Checksum:
    """Return the checksum of `data`, to which more can be added."""
    return _new(data)
