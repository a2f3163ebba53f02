# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests of connectd's core for TLS connections, and their outcomes. Each is the request of an Execute.

The core names each channel with a number that it never reuses. A channel has at most one pending Read. After a Failed,
the adapter has already closed the channel.
"""

from __future__ import annotations

from typing import Literal

import msgspec

DEFAULT_PORT = 3121
MAX_READ_BYTES = 256 * 1024
MAX_UNSENT_BYTES = 64 * 1024 * 1024
"""A channel with more unsent data fails with the cause `overflow`."""


class Open(msgspec.Struct, frozen=True):
    """Resolve `host`, connect, and do the TLS handshake with the node's key. The outcome is Opened or Failed."""

    channel: int
    host: str
    port: int
    timeout_ms: int


class Read(msgspec.Struct, frozen=True):
    """Wait for data, without a time limit. The outcome is Data or Failed."""

    channel: int


class Write(msgspec.Struct, frozen=True):
    """Queue data. Each item begins a TLS record of its own. The outcome, Done, comes at once.

    A failure to send ends the channel's Read with Failed.
    """

    channel: int
    records: tuple[bytes, ...]


class Close(msgspec.Struct, frozen=True):
    """Send what the socket accepts without waiting, and close the channel. The outcome is Done.

    Nothing is retransmitted afterwards. A pending Open or Read ends with Failed. A second Close does nothing.
    """

    channel: int


class Opened(msgspec.Struct, frozen=True):
    """The handshake has succeeded."""


class Data(msgspec.Struct, frozen=True):
    data: bytes
    """Between 1 and MAX_READ_BYTES bytes, regardless of the boundaries of records and frames."""


class Done(msgspec.Struct, frozen=True):
    """A Write, Close or Exit has been accepted."""


class Failed(msgspec.Struct, frozen=True):
    cause: Literal["library", "key", "resolve", "refused", "unreachable", "timeout", "handshake", "closed", "overflow"]
    """A retry cannot help with `library` (GnuTLS is missing) or `key` (the key file is missing or invalid)."""
    reason: str
    """A message for the operator that names the likely cause."""


class Exit(msgspec.Struct, frozen=True):
    """Shut connectd down cleanly, because it is unused. The outcome is Done."""
