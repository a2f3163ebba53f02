# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests that a core sends to the local corosync, and their outcomes.

`ha.corosync.io` serves them with corosync's libraries, and `ha.sim.rings` with a simulated corosync. A worker has one
connection, which is a member of one process group (CPG).
"""

from __future__ import annotations

from typing import Literal, TypeAlias

from msgspec import Struct

from ha.corosync.model.settings import Settings

MAX_PIECE_BYTES = 64 * 1024
"""The largest message that is given to corosync. Its library blocks while it sends a much larger one."""


class RingId(Struct, frozen=True):
    """Identifies one membership of the corosync daemons. Two concurrent rings can have the same sequence."""

    node_id: int
    sequence: int


class Process(Struct, frozen=True, order=True):
    """A member of a process group."""

    node_id: int
    pid: int


class Memo(Struct, frozen=True):
    """At the time `at`, the incarnation `life` was in a ring of these nodes, and had had quorum without a gap."""

    life: str
    at: int
    node_ids: tuple[int, ...]


# Requests ------------------------------------------------------------------------------------------------------------


class Connect(Struct, frozen=True):
    """Join `group`, and follow cmap. Finishes with Attached or Unavailable, and is repeated after Disconnected."""

    group: str
    follows_quorum: bool = False
    """Also receive QuorumChanged and ShutdownRequested."""


class Listen(Struct, frozen=True):
    """Wait for corosync. Finishes with a tuple of one or more Callbacks. One Listen is pending at a time."""


class SendPieces(Struct, frozen=True):
    """Multicast messages of at most MAX_PIECE_BYTES to the group, in order. Finishes with Accepted, without waiting."""

    pieces: tuple[bytes, ...]


class ReadVotes(Struct, frozen=True):
    """Ask votequorum for its state. Finishes with Votes or Unavailable, however long corosync takes."""


class ReadLinks(Struct, frozen=True):
    """Ask for the state of the links. Finishes with a tuple of Links or Unavailable, however long corosync takes."""


class CancelWaitForAll(Struct, frozen=True):
    """Have votequorum stop waiting until it has seen all nodes. Finishes with None or Unavailable."""


class AnswerShutdown(Struct, frozen=True):
    """Answer ShutdownRequested. Finishes with None."""

    allow: bool


class LeaveMemo(Struct, frozen=True):
    """Keep this, or nothing, in memory for the worker's next Attached. It needs no corosync. Finishes with None."""

    memo: Memo | None


# Outcomes ------------------------------------------------------------------------------------------------------------


class Attached(Struct, frozen=True):
    """The connection exists. GroupChanged, RingChanged and, if asked for, QuorumChanged follow in any order."""

    process: Process
    settings: Settings
    memo: Memo | None = None


class Unavailable(Struct, frozen=True):
    reason: str
    """The cause and the remedy, for the operator."""


class Accepted(Struct, frozen=True):
    """corosync has taken the first `count` pieces. It has answered "try again" to the next one, or has gone."""

    count: int


class Votes(Struct, frozen=True):
    expected: int
    """The votes of the whole cluster, with those of a quorum device. An operator can lower them."""
    total: int
    """The votes of this ring."""
    quorum: int
    has_device_vote: bool = False
    """A quorum device votes for this ring."""
    is_device_registered: bool = False
    """This node's corosync-qdevice has started, and has not been stopped."""
    is_device_alive: bool = False
    """It reports to corosync in time, with or without a vote."""


class Link(Struct, frozen=True):
    node_id: int
    number: int
    is_connected: bool


# Callbacks -----------------------------------------------------------------------------------------------------------
#
# Delivered, GroupChanged and RingChanged come in one order, which is the same for all members that stay together.
# The others have no order relative to those.


class Delivered(Struct, frozen=True):
    """A multicast of a member of the group, which may be this process."""

    sender: Process
    data: bytes


LeaveReason: TypeAlias = Literal["left", "node down", "process down"]


class GroupChanged(Struct, frozen=True):
    """The members of the group have changed. With a new ring it comes before RingChanged, and may come twice."""

    members: tuple[Process, ...]
    joined: tuple[Process, ...] = ()
    left: tuple[tuple[Process, LeaveReason], ...] = ()


class RingChanged(Struct, frozen=True):
    """A new ring of corosync daemons, whether or not they have a member in the group."""

    ring: RingId
    node_ids: tuple[int, ...]


class QuorumChanged(Struct, frozen=True):
    """corosync's verdict on a ring. It comes at least once for each ring, and again if the verdict changes."""

    ring: RingId
    node_ids: tuple[int, ...]
    is_quorate: bool


class SettingsChanged(Struct, frozen=True):
    """corosync has reloaded its configuration."""

    settings: Settings


class ShutdownRequested(Struct, frozen=True):
    """`corosync-cfgtool -H` asks whether corosync may stop."""


class Disconnected(Struct, frozen=True):
    """corosync has ended. It is the last callback of a connection."""

    reason: str


Callback: TypeAlias = (
    Delivered | GroupChanged | RingChanged | QuorumChanged | SettingsChanged | ShutdownRequested | Disconnected
)
