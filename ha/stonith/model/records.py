# SPDX-License-Identifier: GPL-2.0-or-later
"""The records that stonithd keeps across restarts.

Job tickets, OUTCOMES, REGISTERED and SBD_SEEN last until the next reboot. The other records are saved on disk.
"""

from __future__ import annotations

from typing import Literal, TypeVar

import msgspec

from ha.runner.model import STARTED_DEVICES_RECORD
from ha.stonith.msg import DeviceDrill, DeviceRan, FenceEvent, SbdReport, SelfFencer

VIEW = "view"
"""The name of the record that holds the newest membership view."""
HISTORY = "history"
"""The name of the record that holds the fencing history."""
DRILLS = "drills"
"""The name of the record that holds the latest fence device test results of all nodes."""
WATCHDOGS = "watchdogs"
"""The name of the record that holds the nodes' watchdog reports."""
SBD = "sbd"
"""The name of the record that holds the nodes' sbd reports."""
OUTCOMES = "outcomes"
"""The name of the record that holds this node's recent fencing results, for repeated requests."""
REGISTERED = STARTED_DEVICES_RECORD
"""The name of the record that holds the devices that lrmd has started on this node."""
SBD_SEEN = "sbd-seen"
"""The name of the record that holds the disks that the running sbd daemon has watched."""

Kind = Literal["fence", "monitor", "list", "drill"]
T = TypeVar("T")


class RecordError(Exception):
    """A saved record or job ticket is malformed."""


class Ticket(msgspec.Struct, frozen=True, kw_only=True):
    """The purpose of a job, stored with it for a restarted stonithd. `requester` is the coordinating node."""

    kind: Kind
    key: str
    device: str
    action: str
    target: str
    requester: str


class Outcomes(msgspec.Struct, frozen=True):
    newest_last: list[DeviceRan]


class Registered(msgspec.Struct, frozen=True):
    devices: list[str]


class History(msgspec.Struct, frozen=True):
    events: list[FenceEvent]


class KnownWatchdogs(msgspec.Struct, frozen=True):
    known: list[SelfFencer]


class KnownSbdReports(msgspec.Struct, frozen=True):
    reports: list[SbdReport]


class Drills(msgspec.Struct, frozen=True):
    drills: list[DeviceDrill]


def encode(value: msgspec.Struct) -> bytes:
    return msgspec.msgpack.encode(value)


def decode(data: bytes, kind: type[T]) -> T:
    """Decode a record of the type `kind`. Raises RecordError if it is malformed."""
    try:
        return msgspec.msgpack.decode(data, type=kind)
    except (msgspec.MsgspecError, RecursionError, UnicodeDecodeError) as error:
        raise RecordError(f"invalid {kind.__name__}: {error}") from error
