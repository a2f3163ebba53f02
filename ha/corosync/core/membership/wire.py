# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages that the ccm workers multicast through corosync, and their encoding.

Releases run side by side: add messages, and fields with defaults, but never rename or remove one.
"""

from __future__ import annotations

from typing import TypeAlias

import msgspec
from msgspec import Struct

from ha.ccm.msg import Ended, Member, ViewId
from ha.corosync.model.api import Process, RingId
from ha.corosync.model.standing import Standing, Votes

GROUP = "ha-ccm"


class Proposal(Struct, frozen=True):
    """A view, without what differs between its members."""

    id: ViewId
    members: tuple[Member, ...]
    quorate: bool
    votes: Votes
    without: tuple[str, ...] = ()
    """The absent nodes whose votes do not count, because an operator has forced quorum."""

    def names(self) -> tuple[str, ...]:
        return tuple(member.node for member in self.members)


class Report(Struct, frozen=True, kw_only=True, tag=True):
    """A node's state. It counts only in the ring and the group for which it was made."""

    ring: RingId
    group: tuple[Process, ...]
    node: str
    life: str
    """The node's incarnation."""
    run: str
    """The id of this run of its worker."""
    promised: int
    """It accepts no view with this number or a lower one."""
    standing: Standing
    held: Proposal | None = None
    """The view that it holds."""
    awaited: tuple[int, ...] = ()
    """The ids of the nodes whose reports the round must include."""
    separated: tuple[str, ...] = ()
    """The members of `held` that have been in another ring since."""
    is_booting: bool = False
    """It has had no view yet, and still waits for nodes that may be starting too."""
    ended: tuple[Ended, ...] = ()


class Accept(Struct, frozen=True, tag=True):
    """The sender has saved its promise of this view, and sends no more casts in its old one."""

    proposal: Proposal


class Leaving(Struct, frozen=True, tag=True):
    """No resource runs in this incarnation any more, so it has left cleanly once its worker leaves the group."""

    node: str
    life: str


class Echo(Struct, frozen=True, tag=True):
    """A message to the sender itself, whose return shows that the ring works."""


class Cast(Struct, frozen=True, tag=True):
    """A worker's multicast to the members of `view`."""

    view: ViewId
    node: str
    from_module: str
    to_module: str
    body: bytes


GroupMessage: TypeAlias = Report | Accept | Leaving | Echo | Cast


class WireError(ValueError):
    """A message is malformed, or of a type that this release does not know."""


_decoder: msgspec.msgpack.Decoder[GroupMessage] = msgspec.msgpack.Decoder(GroupMessage)


def encode(message: GroupMessage) -> bytes:
    return msgspec.msgpack.encode(message)


def decode(data: bytes) -> GroupMessage:
    try:
        return _decoder.decode(data)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise WireError(str(error)) from error
