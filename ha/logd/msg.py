# SPDX-License-Identifier: GPL-2.0-or-later
"""One line for the log, and the orders logd takes."""

from __future__ import annotations

from typing import Any

import ha.machine
from ha.machine import Level

RECORDS_SOCKET = "logd-records"
"""Root.socket of this name takes Record as datagrams; programs dial the stream socket `logd`."""


class Message(ha.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"logd.{name}"):
    """Base of logd's messages."""


class Record(Message, frozen=True, kw_only=True):
    """One line from a worker: a datagram to logd, never waited for.

    `at_ms` is Unix time in milliseconds, `boot_ms` the Instant. `dropped` counts the lines lost before this one
    because the socket was full.
    """

    at_ms: int
    boot_ms: int
    module: str
    node: str
    pid: int
    level: Level
    text: str
    dropped: int = 0
    event: dict[str, Any] | None = None
    """From `ha.log_events.fields_of`. logd stores it unchecked, because the worker may be of a later release."""


class SetLevel(Message, frozen=True, kw_only=True):
    """From a program: write lines of `module` ("" = all) from `level` on. Answered by Levels."""

    module: str = ""
    level: Level


class GetLevels(Message, frozen=True, kw_only=True):
    """Answered by Levels."""


class Levels(Message, frozen=True, kw_only=True):
    levels: dict[str, Level]
    dropped: dict[str, int]


class Reopen(Message, frozen=True, kw_only=True):
    """From logrotate's script (or SIGHUP): close and open the files again."""


class GetEvidence(Message, frozen=True, kw_only=True):
    """From a program, and from its logd to the one on `node`: what that has to show of the last `seconds`.

    Answered by EvidencePart. To be repeated until that has data, and then with the offset of the next part.
    """

    request_id: str
    node: str
    seconds: int
    logs_only: bool = False
    offset: int = 0


class EvidencePart(Message, frozen=True, kw_only=True):
    """`total` bytes are the archive of `ha report`, `data` is what stands at `offset`. While it is still being made
    `total` is 0. `trouble` says why there will be none."""

    request_id: str
    node: str
    offset: int = 0
    total: int = 0
    data: bytes = b""
    trouble: str = ""
