# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps that a dialogue with systemd consists of, and the checks of systemd's replies.

A dialogue is a generator: it yields a step and is sent the step's result. An error reply is thrown into it as Refused.
It has no clock: the shell enforces the timeout of the whole dialogue.

Source: org.freedesktop.systemd1(5). Every reply is checked, since a peer on the bus can send anything.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Generator
from typing import Any, ClassVar, Protocol

from msgspec import Struct

MANAGER_PATH = "/org/freedesktop/systemd1"
MANAGER = "org.freedesktop.systemd1.Manager"
UNIT = "org.freedesktop.systemd1.Unit"
JOB = "org.freedesktop.systemd1.Job"
SERVICE = "org.freedesktop.systemd1.Service"
SOCKET = "org.freedesktop.systemd1.Socket"
TIMER = "org.freedesktop.systemd1.Timer"
PROPERTIES = "org.freedesktop.DBus.Properties"
NO_SUCH_UNIT = "org.freedesktop.systemd1.NoSuchUnit"
UNIT_EXISTS = "org.freedesktop.systemd1.UnitExists"
UNIT_BUSY = "org.freedesktop.systemd1.UnitBusy"
DESTRUCTIVE_TRANSACTION = "org.freedesktop.systemd1.TransactionIsDestructive"
NO_SUCH_JOB = "org.freedesktop.systemd1.NoSuchJob"
INVALID_ARGUMENTS = "org.freedesktop.DBus.Error.InvalidArgs"
UNKNOWN_METHOD = "org.freedesktop.DBus.Error.UnknownMethod"
UNKNOWN_OBJECT = "org.freedesktop.DBus.Error.UnknownObject"
UNKNOWN_PROPERTY = "org.freedesktop.DBus.Error.UnknownProperty"
NO_REPLY = "org.freedesktop.DBus.Error.NoReply"
"""The bus's error for a call that was pending when systemd left the bus."""
NOT_ON_THE_BUS = tuple(
    f"org.freedesktop.DBus.Error.{name}"
    for name in ("ServiceUnknown", "NameHasNoOwner", "TimedOut", "Timeout", "Disconnected", "Spawn.ChildExited")
)
"""The bus's errors for a call that it could not deliver to systemd."""
DISK_FULL = "org.freedesktop.systemd1.DiskFull"
"""systemd refuses a reload unless 16 MB are free in /run."""
ALREADY_SUBSCRIBED = "org.freedesktop.systemd1.AlreadySubscribed"

OBJECT_PATH = re.compile(r"/|(/[A-Za-z0-9_]{1,255}){1,20}")


class Refused(Exception):
    """systemd or the bus answered a call with an error. `name` is the D-Bus error name."""

    def __init__(self, name: str, text: str) -> None:
        super().__init__(f"{text} ({name})" if text else name)
        self.name = name


class InvalidReply(Exception):
    """A reply does not have the form that systemd's D-Bus interface defines."""


class BusFailure(Struct, frozen=True):
    """A dialogue ended without an outcome, because of a timeout, a bus error or an invalid reply."""

    reason: str
    late: bool = False
    """The dialogue's timeout has passed."""
    absent: bool = False
    """This node has no system bus, and therefore no systemd."""
    is_unanswered: ClassVar[bool] = False
    """systemd could not be reached, or has not answered. That shows nothing about the unit."""


class Ask(Struct, frozen=True):
    """Call a D-Bus method. The result of this step is the reply's body, a tuple.

    A call whose reply is lost is sent again, so it must be safe to repeat.
    """

    method: str
    signature: str = ""
    arguments: tuple[object, ...] = ()
    path: str = MANAGER_PATH
    interface: str = MANAGER


class WriteDropIn(Struct, frozen=True):
    unit: str


class EnsureDropIn(Struct, frozen=True):
    """Order a running unit before the node, unless a drop-in does so already. The daemon-reload follows later."""

    unit: str


class RemoveDropIn(Struct, frozen=True):
    """Remove the unit's drop-in. The daemon-reload follows later, and the dialogue does not wait for it."""

    unit: str


class AwaitReload(Struct, frozen=True):
    """Wait for the end of a daemon-reload that begins after this step. Other dialogues share it."""


class AwaitJob(Struct, frozen=True):
    """Wait for a systemd job. The result of this step is the job's result, or "" if it takes over `timeout_ms`."""

    job: str
    timeout_ms: int


class Pause(Struct, frozen=True):
    duration_ms: int
    waiting_for: str
    """Becomes part of the exit reason if the operation times out."""


class SetPermits(Struct, frozen=True):
    """Make these units the ones that may start for the resource whose unit is `holder` (`ha.lib.unit_guards`)."""

    holder: str
    units: tuple[str, ...]


class EndLift(Struct, frozen=True):
    """Remove the operator's permits for these units."""

    units: tuple[str, ...]


class ReadHolders(Struct, frozen=True):
    """The result of this step is the set of the resources' units that hold a permit for the unit."""

    unit: str
    with_operator: bool = False


PermitStep = SetPermits | EndLift | ReadHolders
Step = Ask | WriteDropIn | EnsureDropIn | RemoveDropIn | AwaitReload | AwaitJob | Pause | PermitStep


class RunDialogue(Protocol):
    """Begins a dialogue, whose outcome or BusFailure goes to `on_end`. It returns a function that aborts it."""

    def __call__(
        self,
        dialogue: Generator[Step, Any, Any],
        timeout_ms: int,
        on_end: Callable[[Any], None],
        *,
        is_stop: bool = False,
    ) -> Callable[[], None]: ...


def get_property(path: str, interface: str, name: str, kind: type) -> Generator[Step, Any, Any]:
    body = yield Ask("Get", "ss", (interface, name), path=path, interface=PROPERTIES)
    variant = single_value(body, tuple)
    if len(variant) != 2 or type(variant[1]) is not kind:
        raise InvalidReply(f"unexpected value of property {name}: {variant!r}")
    return variant[1]


def object_path(body: object) -> str:
    path: str = single_value(body, str)
    if not OBJECT_PATH.fullmatch(path):
        raise InvalidReply(f"invalid D-Bus object path {path[:80]!r}")
    return path


def single_value(body: object, kind: type) -> Any:
    if not isinstance(body, tuple) or len(body) != 1 or not isinstance(body[0], kind):
        raise InvalidReply(f"invalid reply {str(body)[:80]}: expected one {kind.__name__}")
    return body[0]
