# SPDX-License-Identifier: GPL-2.0-or-later
"""logd's messages: log records, and requests for log levels and reports."""

from __future__ import annotations

from typing import Any

import ha.lib.machine
from ha.lib.machine import Level

RECORDS_SOCKET = "logd-records"
"""The name of the datagram socket for Record messages. Clients connect to the stream socket `logd` instead."""

SEVERITY: dict[Level, int] = {"debug": 7, "info": 6, "notice": 5, "warning": 4, "error": 3, "critical": 2}
"""syslog's number for each level (RFC 5424)."""


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"logd.{name}"):
    """Base of logd's messages."""


class Record(Message, frozen=True, kw_only=True):
    """One log line, which a worker sends to logd as a datagram without waiting, or a logd to the other nodes."""

    at_ms: int
    """Unix time in milliseconds."""
    boot_ms: int
    """The same moment as an Instant."""
    module: str
    node: str
    pid: int
    level: Level
    text: str
    dropped: int = 0
    """How many lines before this one were lost because the socket was full."""
    event: dict[str, Any] | None = None
    """From `ha.lib.log_events.fields_of`. logd stores it unchecked, because the worker may be of a later release."""
    is_in_journal: bool = False
    """The sender has written this line to systemd's journal itself."""


class SetLevel(Message, frozen=True, kw_only=True):
    """Set the lowest level that is logged for `module`, or for all modules if it is "". Answered by Levels."""

    module: str = ""
    level: Level


class GetLevels(Message, frozen=True, kw_only=True):
    """Request the log levels and the counts of dropped lines. Answered by Levels."""


class Levels(Message, frozen=True, kw_only=True):
    levels: dict[str, Level]
    dropped: dict[str, int]


class Reopen(Message, frozen=True, kw_only=True):
    """Reopen the log files after a rotation. Sent by logrotate's script, or caused by SIGHUP."""


class GetEvidence(Message, frozen=True, kw_only=True):
    """Request a part of the `ha report` archive of `node`, covering the last `seconds`.

    A client sends it to the local logd, which forwards it. The client repeats it until the answer, an EvidencePart, has
    data, and then requests the next offset.
    """

    request_id: str
    node: str
    seconds: int
    logs_only: bool = False
    offset: int = 0


class EvidencePart(Message, frozen=True, kw_only=True):
    """One part of a node's `ha report` archive: `data` holds the bytes from `offset` on."""

    request_id: str
    node: str
    offset: int = 0
    total: int = 0
    """The size of the whole archive in bytes, or 0 while it is being collected."""
    data: bytes = b""
    trouble: str = ""
    """If not empty, the reason why there will be no archive."""
