# SPDX-License-Identifier: GPL-2.0-or-later
"""The contract between what decides and what acts.

Every module of the cluster manager decides in a Machine: a pure object that is given one event and the present
moment, and returns the effects it wants. It reaches no clock, socket, file, process or source of chance. A shell
(`ha.shell` in production, `ha.sim` under virtual time) owns the world: it turns what happens into events and carries
the effects out. The same cores run in both.

Rules of this file

* Effects are carried out in the order of the list, and the lists in the order of the steps. That order is the
  safety argument: what is listed after a `Persist` is not carried out before the data is on stable storage.
* A crash may fall between any two effects.
* Messages to a worker of the same node, and to another node, arrive in the order sent while both ends and both
  heartbeat workers live. A restarted worker or heartbeat may lose what was under way: whoever needs an answer
  repeats its request by a timer, and every request can be repeated without harm.
* An event that a core does not expect is either named in its tables as ignored, or a broken invariant.

Prior art: etcd's raft (`Ready`), h11, TigerBeetle's state machine.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, Protocol, TypeAlias

import msgspec

from ha.log_events import LogEvent

Instant: TypeAlias = int
"""Milliseconds of CLOCK_BOOTTIME. Deadlines and leases are reckoned in it and in nothing else."""


class Message(msgspec.Struct, frozen=True, kw_only=True, tag_field="t"):
    """What one module says to another. Each module's `msg` derives its own base with a tag such as `cib.Write`.

    Decoding ignores unknown fields and refuses unknown types (`ha.ipc.codec`).
    """


# Addresses -----------------------------------------------------------------------------------------------------------


class Local(msgspec.Struct, frozen=True, order=True):
    """A worker of this node, by its module's name: `cib`, `crmd`, `lrmd`, `rmd` ..."""

    module: str


class Remote(msgspec.Struct, frozen=True, order=True):
    """A module on a named node, reached through heartbeat. One's own node may be named: heartbeat loops it back."""

    node: str
    module: str


class Everyone(msgspec.Struct, frozen=True, order=True):
    """A module on every node that heartbeat knows, this one included, in one order per sender."""

    module: str


class Members(msgspec.Struct, frozen=True, order=True):
    """A module on every member of the view, this one included, reached through ccm: in one order per sender, and those
    that go together into the next view have heard the same before it (docs/internals/cluster-layer.md)."""

    module: str


class Client(msgspec.Struct, frozen=True, order=True):
    """One connection of a program (`cibadmin`, `crm_mon` ...). `serial` is never used twice by one worker.

    `program` is what the peer calls itself; `uid`, `gid` and `pid` are what the kernel says of it (SO_PEERCRED).
    """

    program: str
    serial: int
    uid: int
    gid: int = -1
    pid: int = 0


class Wire(msgspec.Struct, frozen=True, order=True):
    """A communication medium of the node (only heartbeat uses it), and where on it.

    `medium` names the link as ha.cf does (`ucast lo`, `bcast eth0` ...); `peer` is the medium's own notation of the
    other end, such as `127.0.0.1:6941`, empty for all who listen.
    """

    medium: str
    peer: str = ""


Address: TypeAlias = Local | Remote | Everyone | Members | Client | Wire


class Packet(Message, frozen=True, kw_only=True, tag="wire.Packet"):
    """Bytes as they travel on a Wire. `confirmed`: earlier ones to that peer are known to have arrived."""

    data: bytes
    confirmed: bool = False


# Events --------------------------------------------------------------------------------------------------------------


class Started(msgspec.Struct, frozen=True):
    """The first event of every machine.

    `incarnation` is unique to this run of the worker. `seed` feeds what chance the core needs (`random.Random(seed)`).
    `persisted` holds the last durable data of every name that earlier incarnations gave to `Persist`.
    """

    incarnation: str
    seed: int
    persisted: Mapping[str, bytes] = {}


class Wall(msgspec.Struct, frozen=True):
    """The wall clock, as milliseconds to add to an Instant to get Unix time. Sent after Started and on every change.

    It decides no lease and no deadline: logs, date rules and failure-timeout are its only uses.
    """

    offset_ms: int


class Connected(msgspec.Struct, frozen=True):
    """The link to a worker of this node stands, after start or after its restart; nothing said before counts."""

    peer: Local


class Lost(msgspec.Struct, frozen=True):
    """A worker of this node or a program hung up. A worker comes back: Connected tells when."""

    peer: Local | Client


class Received(msgspec.Struct, frozen=True):
    """A validated message. `sender` is authentic: the kernel vouches for Local and Client, authkeys for Remote."""

    sender: Local | Remote | Client | Wire
    message: Message


class Fired(msgspec.Struct, frozen=True):
    """An armed timer has run out. Each Arm fires at most once; a timer that was re-armed fires for the last Arm."""

    timer: str


class Finished(msgspec.Struct, frozen=True):
    """An Execute or Fence has ended. `outcome` is what the adapter documents for the request's type."""

    operation: str
    outcome: object


class Stopping(msgspec.Struct, frozen=True):
    """The worker was asked to end (SIGTERM). The effects of this step are its last words."""


Event: TypeAlias = Started | Wall | Connected | Lost | Received | Fired | Finished | Stopping


# Effects -------------------------------------------------------------------------------------------------------------


class Send(msgspec.Struct, frozen=True):
    to: Local | Remote | Everyone | Members | Wire
    message: Message


class Reply(msgspec.Struct, frozen=True):
    """Say something to a program that is connected; without effect when it has hung up."""

    to: Client
    message: Message


class Arm(msgspec.Struct, frozen=True):
    """Fire `timer` at the Instant `deadline`, replacing an earlier Arm of the same name."""

    timer: str
    deadline: Instant


class Disarm(msgspec.Struct, frozen=True):
    timer: str


class Persist(msgspec.Struct, frozen=True):
    """Replace the durable data of `name` (a file name without a path). Every later effect waits until it is safe.

    `plain`: the file has nothing but the data, as other programs read it. Otherwise it is faster, and needs no room.
    """

    name: str
    data: bytes
    plain: bool = False


class Keep(msgspec.Struct, frozen=True):
    """Write the file `name`, with nothing in it but the data, when the disk has time for it: nothing waits. Of what is
    not written yet the newest counts. For what is told again if it is lost."""

    name: str
    data: bytes


class Execute(msgspec.Struct, frozen=True):
    """Have an adapter do something that takes time. The adapter is found by the type of `request`.

    Ends in exactly one Finished with the same `operation`, unless the worker dies first.
    """

    operation: str
    request: object


class Fence(msgspec.Struct, frozen=True):
    """Have a fence agent run: an Execute of its own kind, so that tests and checkers can see every one."""

    operation: str
    request: object


class Tickle(msgspec.Struct, frozen=True):
    """Pet the node's watchdog (apphbd only)."""


Level: TypeAlias = Literal["debug", "info", "notice", "warning", "error", "critical"]


class Note(msgspec.Struct, frozen=True):
    """A fact for the log: one line an operator can act on, state changes as "old => new"."""

    level: Level
    text: str
    event: LogEvent | None = None
    """What programs read of this line; they never parse `text`."""


Effect: TypeAlias = Send | Reply | Arm | Disarm | Persist | Keep | Execute | Fence | Tickle | Note


class Machine(Protocol):
    """A pure decider. `step` is total over events; `now` never goes back from one step to the next."""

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
