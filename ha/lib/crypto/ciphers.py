# SPDX-License-Identifier: GPL-2.0-or-later
"""The ciphers of the packets between nodes.

They come from `cryptography`, whose wheel contains its own OpenSSL. That copy is not validated and ignores FIPS mode,
so in FIPS mode the system's OpenSSL takes its place. Both are imported late: `cryptography` takes 8 MB, which the
workers and commands that encrypt nothing do not need.
"""

from __future__ import annotations

from typing import Final, Protocol

from ha.lib.crypto import fips

APPROVED: Final = "aes-256-gcm"
UNAPPROVED: Final = "chacha20-poly1305"


class Cipher(Protocol):
    """Authenticated encryption with one key."""

    def encrypt(self, nonce: bytes, data: bytes, associated_data: bytes | None) -> bytes: ...
    def decrypt(self, nonce: bytes, data: bytes, associated_data: bytes | None) -> bytes: ...


def new(method: str, key: bytes) -> Cipher:
    """Return the cipher of this method. In FIPS mode, that must be the approved one."""
    if fips.is_enabled():
        from ha.lib.crypto.libcrypto import AesGcm

        assert method == APPROVED, method
        return AesGcm(key)
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM, ChaCha20Poly1305

    return AESGCM(key) if method == APPROVED else ChaCha20Poly1305(key)


def invalid_tag() -> type[Exception]:
    """Return the error that a cipher raises if it cannot authenticate the data."""
    if fips.is_enabled():
        from ha.lib.crypto import libcrypto

        return libcrypto.InvalidTag
    from cryptography.exceptions import InvalidTag

    return InvalidTag


def preload() -> None:
    """Load and use each cipher that this process may need."""
    for method in (APPROVED,) if fips.is_enabled() else (APPROVED, UNAPPROVED):
        new(method, bytes(32)).encrypt(bytes(12), b"", None)
