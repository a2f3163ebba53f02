# SPDX-License-Identifier: GPL-2.0-or-later
"""The interface between the code that decides (cores) and the code that acts (shells).

Every module of the cluster manager makes its decisions in a Machine: an object that takes one event and the current
time, and returns a list of effects. It has no access to a clock, socket, file, process or source of random numbers. A
shell turns what happens into events, and carries out the effects. `ha.shell` does so in production and `ha.sim` under
virtual time, with the same cores.

Rules:

* Effects are carried out in the order of the list, and lists in the order of the steps. Safety depends on this order:
  an effect that follows a `Persist` is not carried out until the data would survive a crash of the worker.
* A worker may crash between any two effects.
* Messages to a worker on the same or another node arrive in the order sent, as long as both ends and both heartbeat
  workers stay alive. A restart may lose messages in flight. A core that needs an answer therefore retries on a timer,
  and every request must be idempotent.
* A core either ignores an unexpected event explicitly, or fails an assertion.

Prior art: etcd's raft (`Ready`), h11, TigerBeetle's state machine.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, Protocol, TypeAlias

import msgspec

from ha.lib.log_events import LogEvent

Instant: TypeAlias = int
"""A time in milliseconds of CLOCK_BOOTTIME. All deadlines and leases use this clock."""


class Message(msgspec.Struct, frozen=True, kw_only=True, tag_field="t"):
    """Base of all messages between modules. Each module's `msg` derives its own base, with tags such as `cib.Write`.

    Decoding ignores unknown fields and rejects unknown types (`ha.ipc.codec`).
    """


# Addresses -----------------------------------------------------------------------------------------------------------


class Local(msgspec.Struct, frozen=True, order=True):
    """The address of a worker on this node, by module name: `cib`, `crmd`, `lrmd`, `rmd` ..."""

    module: str


class Remote(msgspec.Struct, frozen=True, order=True):
    """The address of a module on a named node, reached through heartbeat. It may name the local node."""

    node: str
    module: str


class Everyone(msgspec.Struct, frozen=True, order=True):
    """The broadcast address of a module on all nodes that heartbeat knows, including this one. Delivery is FIFO per
    sender.
    """

    module: str


class Members(msgspec.Struct, frozen=True, order=True):
    """The multicast address of a module on all members of the view, including this node, reached through ccm.

    Delivery is FIFO per sender. Members that enter the next view together have received the same messages before it
    (docs/internals/cluster-layer.md).
    """

    module: str


class Client(msgspec.Struct, frozen=True, order=True):
    """The address of one connection from a client program, such as `cibadmin` or `crm_mon`."""

    program: str
    """The name that the client claims. It is not verified."""
    serial: int
    """Identifies the connection. One worker process never reuses a serial."""
    uid: int
    """Like `gid` and `pid`, as reported by the kernel (SO_PEERCRED)."""
    gid: int = -1
    pid: int = 0


class Wire(msgspec.Struct, frozen=True, order=True):
    """The address of a peer on a communication medium. Only heartbeat uses it."""

    medium: str
    """The link as ha.cf names it: `ucast lo`, `bcast eth0` ..."""
    peer: str = ""
    """The other end in the medium's notation, such as `127.0.0.1:6941`. Empty for a broadcast."""


class Packet(Message, frozen=True, kw_only=True, tag="wire.Packet"):
    """The raw bytes that are sent or received on a Wire."""

    data: bytes
    confirmed: bool = False
    """Earlier packets to this peer are known to have arrived."""


# Events --------------------------------------------------------------------------------------------------------------


class Started(msgspec.Struct, frozen=True):
    """The first event that every core receives."""

    incarnation: str
    """Unique to this run of the worker."""
    seed: int
    """The seed for any random numbers that the core needs: `random.Random(seed)`."""
    persisted: Mapping[str, bytes] = {}
    """The latest durable data, by name, that earlier runs of the worker wrote with `Persist`."""


class Wall(msgspec.Struct, frozen=True):
    """Reports the offset of the wall clock: add it to an Instant to get Unix time in milliseconds.

    It follows Started and every jump of the clock. Only logs, date rules and failure-timeout may use it; leases and
    deadlines may not.
    """

    offset_ms: int


class Connected(msgspec.Struct, frozen=True):
    """The link to a worker on this node is established, at start or after a restart. Earlier messages may be lost."""

    peer: Local


class Lost(msgspec.Struct, frozen=True):
    """A worker on this node or a client has disconnected. For a worker, Connected follows after its restart."""

    peer: Local | Client


class Received(msgspec.Struct, frozen=True):
    """A valid message has arrived. Its sender is verified: Local and Client by the kernel, Remote by authkeys."""

    sender: Local | Remote | Client | Wire
    message: Message


class Fired(msgspec.Struct, frozen=True):
    """A timer has expired. It fires at most once, for its latest Arm."""

    timer: str


class Finished(msgspec.Struct, frozen=True):
    """An Execute or Fence has completed. The type of the request documents its `outcome`."""

    operation: str
    outcome: object


class Stopping(msgspec.Struct, frozen=True):
    """The worker has received SIGTERM. It carries out the effects of this step, and exits."""


Event: TypeAlias = Started | Wall | Connected | Lost | Received | Fired | Finished | Stopping


# Effects -------------------------------------------------------------------------------------------------------------


class Send(msgspec.Struct, frozen=True):
    to: Local | Remote | Everyone | Members | Wire
    message: Message


class Reply(msgspec.Struct, frozen=True):
    """Send a message to a connected client. It is dropped if the client has disconnected."""

    to: Client
    message: Message


class Arm(msgspec.Struct, frozen=True):
    """Fire `timer` at the Instant `deadline`, replacing an earlier Arm of the same name."""

    timer: str
    deadline: Instant


class Disarm(msgspec.Struct, frozen=True):
    timer: str


class Persist(msgspec.Struct, frozen=True):
    """Replace the data stored under `name`. All later effects wait until it is on stable storage.

    If the disk fails or is slow, they wait only until it is in the run directory (`ha.shell.saving`). After a boot, a
    core may therefore find older data, as it may on a disk that was restored from a snapshot.
    """

    name: str
    """A file name without a directory."""
    data: bytes
    plain: bool = False
    """Write only the data, so that other programs can read the file. The default is faster, and works on a full disk.
    """
    confirm: str = ""
    """If set, a Finished with this operation follows once the disk has this data, or later data of the same name."""


class Keep(msgspec.Struct, frozen=True):
    """Write a plain file in the background, without holding back later effects.

    Of several pending writes to one name, only the newest is made. Use it for data that can be recovered if it is lost.
    """

    name: str
    data: bytes


class Execute(msgspec.Struct, frozen=True):
    """Start a slow operation in the I/O adapter that serves the type of `request`.

    Exactly one Finished with the same `operation` follows, unless the worker dies first.
    """

    operation: str
    request: object


class Fence(msgspec.Struct, frozen=True):
    """Run a fence agent. It works like Execute, and is a separate type so that checkers can observe fencing."""

    operation: str
    request: object


class Tickle(msgspec.Struct, frozen=True):
    """Pet the node's watchdog (apphbd only)."""


Level: TypeAlias = Literal["debug", "info", "notice", "warning", "error", "critical"]


class Note(msgspec.Struct, frozen=True):
    """Write one line to the log. An operator should be able to act on it; write state changes as "old => new"."""

    level: Level
    text: str
    event: LogEvent | None = None
    """The same fact for programs, which never parse `text`."""


Effect: TypeAlias = Send | Reply | Arm | Disarm | Persist | Keep | Execute | Fence | Tickle | Note


class Machine(Protocol):
    """A core: it decides, and does no I/O. `step` accepts every event, and `now` never decreases between steps."""

    def step(self, event: Event, now: Instant) -> list[Effect]: ...


class Outbox:
    """Collects the effects of one step. Every core has exactly one, and gives it to those of its parts that act.

    `step` calls `begin(now)`, lets its parts work, and returns `take()`. Parts never return or hold lists of effects,
    so the order of the effects is always the order of the calls.
    """

    def __init__(self) -> None:
        self.now: Instant = 0
        """The time of the current step."""
        self._effects: list[Effect] = []

    def begin(self, now: Instant) -> None:
        self.now = now

    def take(self) -> list[Effect]:
        """Return the effects emitted since the last call."""
        effects, self._effects = self._effects, []
        return effects

    def emit(self, effect: Effect) -> None:
        self._effects.append(effect)

    def send(self, to: Local | Remote | Everyone | Members | Wire, message: Message) -> None:
        self._effects.append(Send(to, message))

    def reply(self, to: Client, message: Message) -> None:
        self._effects.append(Reply(to, message))

    def arm_at(self, timer: str, deadline: Instant) -> None:
        self._effects.append(Arm(timer, deadline))

    def arm_in(self, timer: str, delay_ms: int) -> None:
        assert delay_ms >= 0, f"timer {timer} would be in the past"
        self._effects.append(Arm(timer, self.now + delay_ms))

    def disarm(self, timer: str) -> None:
        self._effects.append(Disarm(timer))

    def log(self, level: Level, text: str, event: LogEvent | None = None) -> None:
        self._effects.append(Note(level, text, event))
