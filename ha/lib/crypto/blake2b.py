# SPDX-License-Identifier: GPL-2.0-or-later
"""BLAKE2b without a key, in Python. It is several hundred times slower than a library's.

Source: RFC 7693.
"""

from __future__ import annotations

import copy
import struct
from typing import Self

BLOCK_BYTES = 128
_MASK = 2**64 - 1
_IV = (
    0x6A09E667F3BCC908, 0xBB67AE8584CAA73B, 0x3C6EF372FE94F82B, 0xA54FF53A5F1D36F1,
    0x510E527FADE682D1, 0x9B05688C2B3E6C1F, 0x1F83D9ABFB41BD6B, 0x5BE0CD19137E2179,
)  # fmt: skip
_SIGMA = (
    "0123456789abcdef", "ea489fd61c02b753", "b8c052fdae367194", "7931dcbe265a40f8", "905724afe1bc683d",
    "2c6a0b834d75fe19", "c51fed4a0763928b", "db7ec13950f4862a", "6fe9b308c2d714a5", "a2847615fb9e3cd0",
)  # fmt: skip
"""The order in which each round takes the words of a block."""
_COLUMNS_AND_DIAGONALS = (
    (0, 4, 8, 12), (1, 5, 9, 13), (2, 6, 10, 14), (3, 7, 11, 15),
    (0, 5, 10, 15), (1, 6, 11, 12), (2, 7, 8, 13), (3, 4, 9, 14),
)  # fmt: skip
_MIXES = tuple(
    (*places, int(order[2 * step], 16), int(order[2 * step + 1], 16))
    for order in (*_SIGMA, *_SIGMA[:2])
    for step, places in enumerate(_COLUMNS_AND_DIAGONALS)
)
"""The calls of the function G in all twelve rounds: four places in the working vector, and two in the block."""


class Blake2b:
    """BLAKE2b with the interface of hashlib's."""

    def __init__(self, data: bytes = b"", *, digest_size: int) -> None:
        self._digest_size = digest_size
        self._state: tuple[int, ...] = (_IV[0] ^ 0x01010000 ^ digest_size, *_IV[1:])
        self._compressed_bytes = 0
        self._last_block = b""
        self.update(data)

    def update(self, data: bytes | memoryview, /) -> None:
        pending, at = self._last_block + data, 0
        while len(pending) - at > BLOCK_BYTES:
            self._compressed_bytes += BLOCK_BYTES
            self._state = _compress(self._state, pending[at : at + BLOCK_BYTES], self._compressed_bytes, is_last=False)
            at += BLOCK_BYTES
        self._last_block = pending[at:]

    def copy(self) -> Self:
        return copy.copy(self)

    def digest(self) -> bytes:
        length = self._compressed_bytes + len(self._last_block)
        state = _compress(self._state, self._last_block.ljust(BLOCK_BYTES, b"\0"), length, is_last=True)
        return struct.pack("<8Q", *state)[: self._digest_size]


def _compress(state: tuple[int, ...], block: bytes, length: int, *, is_last: bool) -> tuple[int, ...]:
    """Return the state after one more block. `length` counts all bytes so far."""
    words, v, mask = struct.unpack("<16Q", block), [*state, *_IV], _MASK
    v[12] ^= length
    v[14] ^= mask if is_last else 0
    for i, j, k, m, first, second in _MIXES:
        b = v[j]
        a = (v[i] + b + words[first]) & mask
        d = v[m] ^ a
        d = (d >> 32 | d << 32) & mask
        c = (v[k] + d) & mask
        b ^= c
        b = (b >> 24 | b << 40) & mask
        v[i] = a = (a + b + words[second]) & mask
        d ^= a
        v[m] = d = (d >> 16 | d << 48) & mask
        v[k] = c = (c + d) & mask
        b ^= c
        v[j] = (b >> 63 | b << 1) & mask
    return tuple(state[i] ^ v[i] ^ v[i + 8] for i in range(8))
