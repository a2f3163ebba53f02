# SPDX-License-Identifier: GPL-2.0-or-later
"""What toolsd's core and its adapter exchange about the background work."""

from __future__ import annotations

from typing import TypeAlias

from msgspec import Struct

TIME_LIMIT_S = 900
CHECK_TIME_LIMIT_S = 180


class Producer(Struct, frozen=True):
    """A module with a function `refresh(root) -> int`.

    That function does its work if any is due, stores a shared record, and returns the seconds until its next call. The
    record must expire or become outdated by itself, because a producer that fails or is not called stores nothing.
    """

    name: str
    """For the log and the process's title."""
    module: str
    time_limit_s: int = TIME_LIMIT_S
    is_for_dc: bool = False
    watches_files: bool = False
    first_delay_ms: int = 0
    """The least time between toolsd's start and the first call."""
    busy_timeout_ms: int | None = None
    """After this wait for an idle cluster, it runs in a busy one. None if it never does."""


PRODUCERS = (
    # rmd has just checked the node's files. A stuck recovery may be due to what this check finds.
    Producer(
        "configuration check", "ha.client.check.background", time_limit_s=CHECK_TIME_LIMIT_S, watches_files=True,
        first_delay_ms=10_000, busy_timeout_ms=60_000,
    ),
    Producer("rehearsal", "ha.client.rehearsal.background", is_for_dc=True),
    Producer("drill", "ha.client.drill.background", is_for_dc=True),
)  # fmt: skip


class TakeSample(Struct, frozen=True):
    """A request whose outcome is a Sample."""

    with_files: bool


class Sample(Struct, frozen=True):
    generation: int
    """Changes with the CIB. It is 0 while the node has none."""
    files: str | None
    """Changes with the watched files. None if it was not requested."""


class Run(Struct, frozen=True):
    """A request to call a producer in a new process. Its outcome is an Exit."""

    producer: Producer
    even_if_busy: bool = False


class Demote(Struct, frozen=True):
    """A request to give a producer's processes the lowest priority. Its outcome is None."""

    name: str


class Kill(Struct, frozen=True):
    """A request to kill a producer's processes. Its outcome is None, and the Run ends with a failure."""

    name: str


class Refreshed(Struct, frozen=True, tag=True):
    next_call_s: int
    is_dc: bool | None
    """None if the DC has not answered."""


class NotDc(Struct, frozen=True, tag=True):
    """The producer was not called, because it is only for the DC."""


class Busy(Struct, frozen=True, tag=True):
    """The producer was not called, because the DC is not idle or does not answer."""


class Upgraded(Struct, frozen=True, tag=True):
    """The producer was not called or was ended, because the installed code is no longer that of toolsd."""


class Failed(Struct, frozen=True, tag=True):
    reason: str
    is_expected: bool = False
    """It raised one of the errors that a restarting worker can cause."""


Result: TypeAlias = Refreshed | NotDc | Busy | Upgraded | Failed


class Exit(Struct, frozen=True):
    result: Result
    cpu_ms: int = 0
    """The processor time of the process and its children."""
