# SPDX-License-Identifier: GPL-2.0-or-later
"""AES-256-GCM and BLAKE2b from the OpenSSL that Python is linked to. The standard library offers neither as we need it.

Source: OpenSSL 3, EVP_EncryptInit(3), EVP_DigestInit(3), OSSL_PARAM(3) and EVP_MD-BLAKE2(7).
"""

from __future__ import annotations

import _hashlib
import ctypes
from ctypes import byref, c_char_p, c_int, c_size_t, c_uint, c_ulong, c_void_p
from functools import cache
from typing import Any, Self

KEY_BYTES, NONCE_BYTES, TAG_BYTES = 32, 12, 16
_GET_TAG, _SET_TAG = 0x10, 0x11
_UNSIGNED_INTEGER = 2

_CIPHER_FUNCTIONS: dict[str, tuple[Any, ...]] = {
    "ERR_get_error": (c_ulong,),
    "ERR_clear_error": (None,),
    "ERR_reason_error_string": (c_char_p, c_ulong),
    "EVP_aes_256_gcm": (c_void_p,),
    "EVP_CIPHER_CTX_new": (c_void_p,),
    "EVP_CIPHER_CTX_free": (None, c_void_p),
    "EVP_CIPHER_CTX_ctrl": (c_int, c_void_p, c_int, c_int, c_char_p),
    "EVP_CipherInit_ex": (c_int, c_void_p, c_void_p, c_void_p, c_char_p, c_char_p, c_int),
    "EVP_CipherUpdate": (c_int, c_void_p, c_char_p, c_void_p, c_char_p, c_int),
    "EVP_CipherFinal_ex": (c_int, c_void_p, c_char_p, c_void_p),
}
"""Each function with the type of its result and of its arguments. OpenSSL 1.1.1 has these too."""
_DIGEST_FUNCTIONS: dict[str, tuple[Any, ...]] = {
    "EVP_MD_fetch": (c_void_p, c_void_p, c_char_p, c_char_p),
    "EVP_MD_settable_ctx_params": (c_void_p, c_void_p),
    "EVP_MD_CTX_new": (c_void_p,),
    "EVP_MD_CTX_free": (None, c_void_p),
    "EVP_MD_CTX_copy_ex": (c_int, c_void_p, c_void_p),
    "EVP_DigestInit_ex2": (c_int, c_void_p, c_void_p, c_void_p),
    "EVP_DigestUpdate": (c_int, c_void_p, c_char_p, c_size_t),
    "EVP_DigestFinal_ex": (c_int, c_void_p, c_char_p, c_void_p),
    "OSSL_PARAM_locate_const": (c_void_p, c_void_p, c_char_p),
}


class LibcryptoError(RuntimeError):
    """OpenSSL is not accessible, or has refused an operation."""


class InvalidTag(Exception):
    """The data was not encrypted with this key, or has been changed."""


class AesGcm:
    """AES-256-GCM with one key, and with the interface of `cryptography`'s AESGCM. It is not for several threads."""

    _context: int | None = None

    def __init__(self, key: bytes) -> None:
        """Raises LibcryptoError."""
        assert len(key) == KEY_BYTES
        self._library = library = _library()
        self._context = _checked(library.EVP_CIPHER_CTX_new())
        _checked(library.EVP_CipherInit_ex(self._context, library.EVP_aes_256_gcm(), None, key, None, True))

    def __del__(self) -> None:
        if self._context is not None:
            self._library.EVP_CIPHER_CTX_free(self._context)

    def encrypt(self, nonce: bytes, data: bytes, associated_data: bytes | None) -> bytes:
        """Return the encrypted data, followed by the tag."""
        encrypted = self._transform(nonce, data, associated_data, encrypts=True)
        tag = ctypes.create_string_buffer(TAG_BYTES)
        _checked(self._library.EVP_CipherFinal_ex(self._context, tag, byref(c_int())))
        _checked(self._library.EVP_CIPHER_CTX_ctrl(self._context, _GET_TAG, TAG_BYTES, tag))
        return encrypted + tag.raw

    def decrypt(self, nonce: bytes, data: bytes, associated_data: bytes | None) -> bytes:
        """Return what `encrypt` was given. Raises InvalidTag."""
        if len(data) < TAG_BYTES:
            raise InvalidTag
        plain = self._transform(nonce, data[:-TAG_BYTES], associated_data, encrypts=False)
        tag = ctypes.create_string_buffer(data[-TAG_BYTES:], TAG_BYTES)
        _checked(self._library.EVP_CIPHER_CTX_ctrl(self._context, _SET_TAG, TAG_BYTES, tag))
        if self._library.EVP_CipherFinal_ex(self._context, tag, byref(c_int())) <= 0:
            self._library.ERR_clear_error()
            raise InvalidTag
        return plain

    def _transform(self, nonce: bytes, data: bytes, associated_data: bytes | None, *, encrypts: bool) -> bytes:
        assert len(nonce) == NONCE_BYTES
        library, output, length = self._library, ctypes.create_string_buffer(len(data)), c_int()
        _checked(library.EVP_CipherInit_ex(self._context, None, None, None, nonce, encrypts))
        if associated_data:
            _checked(
                library.EVP_CipherUpdate(self._context, None, byref(length), associated_data, len(associated_data))
            )
        _checked(library.EVP_CipherUpdate(self._context, output, byref(length), data, len(data)))
        assert length.value == len(data)
        return output.raw


class _Parameter(ctypes.Structure):
    _fields_ = (("key", c_char_p), ("type", c_uint), ("data", c_void_p), ("size", c_size_t), ("returned", c_size_t))


class Blake2b:
    """BLAKE2b with the interface of hashlib's. OpenSSL can shorten the digest from release 3.2 on."""

    _context: int | None = None

    def __init__(self, data: bytes = b"", *, digest_size: int) -> None:
        """Raises LibcryptoError."""
        algorithm = _blake2b()
        self._library, self._digest_size = _library(), digest_size
        self._context = _checked(self._library.EVP_MD_CTX_new())
        size = c_size_t(digest_size)
        parameters = (_Parameter * 2)(
            _Parameter(b"size", _UNSIGNED_INTEGER, ctypes.addressof(size), ctypes.sizeof(size))
        )
        _checked(self._library.EVP_DigestInit_ex2(self._context, algorithm, parameters))
        self.update(data)

    def __del__(self) -> None:
        if self._context is not None:
            self._library.EVP_MD_CTX_free(self._context)

    def update(self, data: bytes | memoryview, /) -> None:
        _checked(self._library.EVP_DigestUpdate(self._context, bytes(data), len(data)))

    def copy(self) -> Self:
        twin = type(self)(digest_size=self._digest_size)
        _checked(self._library.EVP_MD_CTX_copy_ex(twin._context, self._context))
        return twin

    def digest(self) -> bytes:
        ended, output, length = self.copy(), ctypes.create_string_buffer(64), c_uint()
        _checked(self._library.EVP_DigestFinal_ex(ended._context, output, byref(length)))
        assert length.value == self._digest_size
        return output.raw[: self._digest_size]


@cache
def _blake2b() -> int:
    library = _library()
    _declare(library, _DIGEST_FUNCTIONS)
    # This query is what hashlib's `usedforsecurity=False` makes: the algorithm may come from outside the FIPS provider.
    algorithm = _checked(library.EVP_MD_fetch(None, b"BLAKE2B-512", b"-fips"))
    if not library.OSSL_PARAM_locate_const(library.EVP_MD_settable_ctx_params(algorithm), b"size"):
        raise LibcryptoError("OpenSSL before 3.2 cannot shorten a BLAKE2b digest")
    return algorithm


@cache
def _library() -> ctypes.PyDLL:
    """Return Python's own libcrypto, which the loader finds among the dependencies of `_hashlib` or of the program."""
    library = ctypes.PyDLL(getattr(_hashlib, "__file__", None))
    _declare(library, _CIPHER_FUNCTIONS)
    return library


def _declare(library: ctypes.PyDLL, functions: dict[str, tuple[Any, ...]]) -> None:
    for name, (result, *arguments) in functions.items():
        try:
            function = getattr(library, name)
        except AttributeError as error:
            raise LibcryptoError(f"the OpenSSL of this Python does not export {name}") from error
        function.restype, function.argtypes = result, arguments


def _checked(result: int | None) -> int:
    """Return the result of a function for which 0 or NULL is a failure. Raises LibcryptoError with OpenSSL's reason."""
    if result:
        return result
    library = _library()
    reason = library.ERR_reason_error_string(library.ERR_get_error()) or b"no reason is given"
    library.ERR_clear_error()  # hashlib and ssl share the queue
    raise LibcryptoError(f"OpenSSL has failed: {reason.decode(errors='replace')}")
