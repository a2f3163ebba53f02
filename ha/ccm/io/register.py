# SPDX-License-Identifier: GPL-2.0-or-later
"""The interface of a tie-breaker's register, which a folder, an HTTP object, S3 and etcd implement."""

from __future__ import annotations

from collections.abc import Callable
from typing import Protocol, TypeAlias, TypeVar

from ha.ccm.model.register import Failed, ReadOutcome, WriteOutcome

TRIAL_TIMEOUT_MS = 10_000
"""The least timeout of requests to a trial key. Some servers make the losers of a race wait for seconds."""

Ready: TypeAlias = Callable[[], None]
"""Called when a write is prepared, just before its decisive step. Racing writers wait for each other in it."""

T = TypeVar("T")


def at_once() -> None:
    """Do nothing: the `Ready` callback of a write that is not part of a race."""


class Register(Protocol):
    """A record with compare-and-swap. All calls block, and raise OSError for device and network failures."""

    name: str
    """Identifies the register in messages and in the stored proof. It contains no secret."""

    def read(self) -> ReadOutcome: ...
    def write(self, version: str, data: bytes, ready: Ready = at_once) -> WriteOutcome: ...

    def trial_writers(self, suffix: str, count: int) -> list[Register]:
        """Return at least `count` clients of one other register on the same server, named by `suffix`."""

    def remove(self) -> None:
        """Delete a trial register, if the server permits it."""


def attempt(register: Register, call: Callable[[], T]) -> T | Failed:
    """Return the result of a call to `register`, or its OSError as Failed."""
    try:
        return call()
    except OSError as error:
        return Failed(f"{register.name}: {error.strerror or error}")
