# SPDX-License-Identifier: GPL-2.0-or-later
"""The registrations of applications, saved in /run so that they survive a restart of apphbd.

The restart closes all connections, and a classic client does not register again by itself. The new apphbd therefore
watches each saved process for its exit, so that the application is still recovered.
"""

from __future__ import annotations

import msgspec

SAVE_DELAY_MS = 100
"""Changes are saved in batches after this delay, because an application could make thousands of them."""

MAX_FILE_BYTES = 1024 * 1024
"""A larger file is invalid. 256 applications with names of 255 characters fit."""


class Registration(msgspec.Struct, frozen=True, kw_only=True):
    """The saved registration of one application."""

    name: str
    instance: str
    pid: int
    uid: int
    gid: int
    interval_ms: int
    warntime_ms: int
    reset: bool
    begun: int = 0
    """The process's start time in clock ticks since boot, which detects a reused pid."""
    boot_id: str = ""
    """The boot in which the process ran. Empty in the files of older versions."""


class RegistrationsError(ValueError):
    """The file of registrations is invalid."""


def encode(registrations: tuple[Registration, ...]) -> bytes:
    return msgspec.json.encode(registrations)


def decode(data: bytes) -> tuple[Registration, ...]:
    """Parse the file of registrations. Raises RegistrationsError."""
    if len(data) > MAX_FILE_BYTES:
        raise RegistrationsError(f"more than {MAX_FILE_BYTES} bytes")
    try:
        return msgspec.json.decode(data, type=tuple[Registration, ...])
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise RegistrationsError(str(error)) from error


class LoadRegistrations(msgspec.Struct, frozen=True):
    """The core's request to read the saved registrations. The outcome is a tuple of them; some processes may have
    exited.
    """


class KeepRegistrations(msgspec.Struct, frozen=True):
    """The core's request to replace the saved registrations with these. It has no outcome."""

    registrations: tuple[Registration, ...]


class AwaitEnd(msgspec.Struct, frozen=True):
    """The core's request to watch a process. The outcome Ended arrives when it exits, or at once if it already has."""

    pid: int
    begun: int


class Ended(msgspec.Struct, frozen=True):
    """The outcome of AwaitEnd: the process has exited."""
