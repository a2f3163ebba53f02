# SPDX-License-Identifier: GPL-2.0-or-later
"""The events that a log line can carry for programs, next to its sentence for people.

`ha timeline` and `ha metrics` read these events, so the wording of a sentence is free to change. Events are stored in
logs and read by other releases: add events, and fields with defaults, but never rename or remove one. A reader skips
the events and fields that it does not know. The node, module and time of an event are those of its log line.
"""

from __future__ import annotations

import functools
import operator
import re
from typing import Any

import msgspec


def _event_name(class_name: str) -> str:
    return re.sub(r"(?<!^)(?=[A-Z])", "-", class_name).lower()


class LogEvent(msgspec.Struct, frozen=True, tag_field="name", tag=_event_name):
    """Base of all events. `WorkerReady` is logged under the name `worker-ready`."""


# rmd and apphbd ------------------------------------------------------------------------------------------------------


class WorkerReady(LogEvent, frozen=True):
    """A supervised process has started and is ready."""

    worker: str
    pid: int


class WorkerFailed(LogEvent, frozen=True):
    """A supervised process has exited unexpectedly, has hung, or cannot be started (`pid` is then 0)."""

    worker: str
    pid: int


class NodeResetting(LogEvent, frozen=True):
    """This node resets itself, or lets its watchdog expire."""


# heartbeat -----------------------------------------------------------------------------------------------------------


class NodeDead(LogEvent, frozen=True):
    """Another node is declared dead."""

    node: str
    was_up: bool
    """False for a node that has not been seen since this heartbeat started."""
    shut_down: bool
    """The node sent a leave message."""


# lrmd ----------------------------------------------------------------------------------------------------------------


class OperationFinished(LogEvent, frozen=True):
    """An operation of a resource has ended on this node."""

    resource: str
    operation: str
    interval_ms: int
    status: str
    rc: int
    duration_ms: int


def fields_of(event: LogEvent) -> dict[str, Any]:
    """Return the event as it is sent to logd and stored: its `name`, then its fields."""
    fields: dict[str, Any] = msgspec.to_builtins(event)
    return fields


def event_of(fields: dict[str, Any]) -> LogEvent | None:
    """Return the event that `fields_of` has written, or None if it is unknown to this release or malformed."""
    try:
        event: LogEvent = msgspec.convert(fields, _any_event())
    except msgspec.ValidationError:
        return None
    return event


@functools.cache
def _any_event() -> Any:
    return functools.reduce(operator.or_, LogEvent.__subclasses__())
