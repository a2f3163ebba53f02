# SPDX-License-Identifier: GPL-2.0-or-later
"""The data that lrmd keeps across restarts: a ticket with each job, and a record for each resource.

It lasts until the next reboot. An upgrade in place still lets a new lrmd read an old one's data, so field names must
not change. Unknown fields are ignored, and missing ones get their defaults.
"""

from __future__ import annotations

from typing import TypeVar

import msgspec

from ha.ccm.msg import ViewId
from ha.lrm.msg import FailingCheck, OperationResult, Resource, RunOperation

CALLS = "calls"
"""The name of the record that holds the highest call id at the last removal of a resource."""

RESOURCE_PREFIX = "resource:"
DOUBT_PREFIX = "doubt:"
"""The prefix of the records that hold the stop request for a resource that was cleaned up while possibly active."""

T = TypeVar("T")


class RecordError(Exception):
    """A saved record or job ticket is malformed."""


class Ticket(msgspec.Struct, frozen=True, kw_only=True):
    """The state of a job's task, stored with the job for a restarted lrmd. `order` is the crmd's request."""

    order: RunOperation
    call_id: int
    queued_ms: int
    attempt: int = 1
    victims: int = 0
    evidence: str = ""


class RecurringRecord(msgspec.Struct, frozen=True, kw_only=True):
    order: RunOperation
    call_id: int
    last: OperationResult | None = None
    timeouts: int = 0


class ResourceRecord(msgspec.Struct, frozen=True, kw_only=True):
    """The saved form of a ResourceQueue, without its tasks. `recent` lists the latest results, oldest first."""

    resource: Resource
    last: OperationResult | None = None
    last_failure: OperationResult | None = None
    recurring: list[RecurringRecord] = []
    recent: list[OperationResult] = []
    call_id: int = 0
    runs_with: dict[str, str] | None = None
    runs_by: Resource | None = None
    check_failures: int = 0
    failing_check: FailingCheck | None = None


def encode(value: Ticket | ResourceRecord | RunOperation | ViewId | int) -> bytes:
    return msgspec.msgpack.encode(value)


def decode(data: bytes, kind: type[T]) -> T:
    """Decode a record of the type `kind`. Raises RecordError if it is malformed."""
    try:
        return msgspec.msgpack.decode(data, type=kind)
    except (msgspec.MsgspecError, RecursionError, UnicodeDecodeError) as error:
        raise RecordError(f"invalid {kind.__name__}: {error}") from error
