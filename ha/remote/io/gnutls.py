# SPDX-License-Identifier: GPL-2.0-or-later
"""A TLS client session with a pre-shared key on a non-blocking socket, through GnuTLS.

Source: GnuTLS 3.7, gnutls/gnutls.h and the manual's chapter "Asynchronous operation".
"""

from __future__ import annotations

import ctypes
import functools
from ctypes import POINTER, byref, c_char_p, c_int, c_size_t, c_ssize_t, c_uint, c_void_p
from typing import Any

LIBRARY = "libgnutls.so.30"
IDENTITY = b"lrmd"
RECORD_BYTES = 16_384
"""The most data that one TLS record holds."""
DEFAULT_PRIORITIES = "NORMAL"
KEY_EXCHANGES = ":+ECDHE-PSK:+DHE-PSK:+PSK"
"""Those with forward secrecy come first. The stock daemon agrees to one only if it is configured to."""

CLIENT, NONBLOCK, NO_SIGNAL, NO_TICKETS = 1 << 1, 1 << 3, 1 << 6, 1 << 10
CREDENTIALS_PSK = 4
KEY_RAW = 0
SHUT_WR = 1


class Datum(ctypes.Structure):
    _fields_ = (("data", c_char_p), ("size", c_uint))


_SIGNATURES: dict[str, tuple[Any, ...]] = {
    "init": (c_int, POINTER(c_void_p), c_uint),
    "deinit": (None, c_void_p),
    "psk_allocate_client_credentials": (c_int, POINTER(c_void_p)),
    "psk_set_client_credentials": (c_int, c_void_p, c_char_p, POINTER(Datum), c_int),
    "psk_free_client_credentials": (None, c_void_p),
    "credentials_set": (c_int, c_void_p, c_int, c_void_p),
    "priority_set_direct": (c_int, c_void_p, c_char_p, c_void_p),
    "transport_set_int2": (None, c_void_p, c_int, c_int),
    "handshake_set_timeout": (None, c_void_p, c_uint),
    "handshake": (c_int, c_void_p),
    "handshake_get_last_in": (c_int, c_void_p),
    "auth_get_type": (c_int, c_void_p),
    "record_get_direction": (c_int, c_void_p),
    "record_recv": (c_ssize_t, c_void_p, c_void_p, c_size_t),
    "record_send": (c_ssize_t, c_void_p, c_char_p, c_size_t),
    "bye": (c_int, c_void_p, c_int),
    "error_is_fatal": (c_int, c_int),
    "strerror": (c_char_p, c_int),
}
"""The functions without their prefix `gnutls_`, each with the type of its result and of its arguments."""

E_INSUFFICIENT_CREDENTIALS, E_PREMATURE_TERMINATION = -32, -110
_DISCONNECTED = frozenset({-10, -53, -54, E_PREMATURE_TERMINATION})
"""With GNUTLS_E_INVALID_SESSION, PUSH_ERROR and PULL_ERROR."""
_GARBAGE = frozenset({-8, -9, -15, -19, -417})
"""GNUTLS_E_UNSUPPORTED_VERSION_PACKET, UNEXPECTED_PACKET_LENGTH, UNEXPECTED_PACKET, UNEXPECTED_HANDSHAKE_PACKET and
RECORD_OVERFLOW."""


class LibraryError(OSError):
    """GnuTLS is missing, or rejects its settings."""


class TlsError(Exception):
    """The session has failed, with this error code of GnuTLS."""

    def __init__(self, text: str, code: int) -> None:
        super().__init__(text)
        self.is_disconnect = code in _DISCONNECTED
        self.is_garbage = code in _GARBAGE


@functools.cache
def load(name: str = LIBRARY) -> ctypes.CDLL:
    """Return the library with its functions' types declared. Raises LibraryError."""
    try:
        library = ctypes.CDLL(name)
        for function_name, (result, *arguments) in _SIGNATURES.items():
            function = getattr(library, f"gnutls_{function_name}")
            function.restype, function.argtypes = result, arguments
    except (OSError, AttributeError) as error:
        raise LibraryError(f"remote nodes need GnuTLS: install libgnutls30 or gnutls ({error})") from error
    return library


class Session:
    """One client session. No method blocks. The caller owns the socket, and must call `free`."""

    def __init__(self, library: ctypes.CDLL, key: bytes, priorities: str) -> None:
        """Raises LibraryError."""
        self._library = library
        self._session, self._credentials = c_void_p(), c_void_p()
        try:
            self._set_up(key, priorities)
        except LibraryError:
            self.free()
            raise

    def _set_up(self, key: bytes, priorities: str) -> None:
        library, session, credentials = self._library, self._session, self._credentials
        self._require(library.gnutls_init(byref(session), CLIENT | NONBLOCK | NO_SIGNAL | NO_TICKETS))
        self._require(library.gnutls_psk_allocate_client_credentials(byref(credentials)))
        self._require(library.gnutls_psk_set_client_credentials(credentials, IDENTITY, Datum(key, len(key)), KEY_RAW))
        self._require(library.gnutls_credentials_set(session, CREDENTIALS_PSK, credentials))
        if library.gnutls_priority_set_direct(session, (priorities + KEY_EXCHANGES).encode(errors="replace"), None):
            raise LibraryError(f"invalid TLS priorities {priorities!r}: expected a priority string of GnuTLS")
        library.gnutls_handshake_set_timeout(session, 0)

    def _require(self, code: int) -> None:
        if code < 0:
            raise LibraryError(f"GnuTLS cannot set up a session: {self._describe(code)}")

    def attach(self, descriptor: int) -> None:
        self._library.gnutls_transport_set_int2(self._session, descriptor, descriptor)

    def handshake(self) -> bool:
        """Continue the handshake, and return True if it is complete. Raises TlsError."""
        if self._checked(self._library.gnutls_handshake(self._session)) is None:
            return False
        if self._library.gnutls_auth_get_type(self._session) != CREDENTIALS_PSK:
            raise TlsError("the peer did not use the pre-shared key", E_INSUFFICIENT_CREDENTIALS)
        return True

    @property
    def peer_uses_tls(self) -> bool:
        """True if a valid handshake message has arrived."""
        return bool(self._library.gnutls_handshake_get_last_in(self._session) > 0)

    @property
    def wants_to_write(self) -> bool:
        """True if the unfinished handshake waits for the socket to accept data, False if it waits for data."""
        return bool(self._library.gnutls_record_get_direction(self._session))

    def receive(self) -> bytes | None:
        """Return the data of the next record, or None if none is complete. Raises TlsError, also at the end.

        GnuTLS reads one record at a time and this takes all of it, so unread data is always in the socket, where the
        loop notices it.
        """
        buffer = ctypes.create_string_buffer(RECORD_BYTES)
        size = self._checked(self._library.gnutls_record_recv(self._session, buffer, RECORD_BYTES))
        if size == 0:
            raise TlsError("the peer has ended the session", E_PREMATURE_TERMINATION)
        return None if size is None else ctypes.string_at(buffer, size)

    def send(self, data: bytes) -> int | None:
        """Send one record, and return how many bytes it held. After None, repeat the call. Raises TlsError."""
        return self._checked(self._library.gnutls_record_send(self._session, data, len(data)))

    def announce_end(self) -> None:
        """Send the closing alert if the socket accepts it. The peer handles the end of the connection without it."""
        self._library.gnutls_bye(self._session, SHUT_WR)

    def free(self) -> None:
        if self._session:
            self._library.gnutls_deinit(self._session)
        if self._credentials:
            self._library.gnutls_psk_free_client_credentials(self._credentials)
        self._session, self._credentials = c_void_p(), c_void_p()

    def _checked(self, code: int) -> int | None:
        """Return a function's result, or None if the call must be repeated later. Raises TlsError."""
        if code >= 0:
            return code
        if self._library.gnutls_error_is_fatal(code):
            raise TlsError(self._describe(code), code)
        return None

    def _describe(self, code: int) -> str:
        text: bytes = self._library.gnutls_strerror(code)
        return text.decode(errors="replace").rstrip(".")
