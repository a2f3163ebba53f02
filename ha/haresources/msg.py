# SPDX-License-Identifier: GPL-2.0-or-later
"""The messages between the haresources worker and its clients: hb_standby, hb_takeover and cl_status."""

from __future__ import annotations

from typing import Literal

import ha.lib.machine

What = Literal["all", "local", "foreign"]


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"haresources.{name}"):
    """The base class of the haresources worker's messages."""


class GoStandby(Message, frozen=True, kw_only=True):
    """Asks this node to hand these groups over to the other node. Answer is sent at once, before the handover."""

    what: What = "all"


class TakeOver(Message, frozen=True, kw_only=True):
    """Asks this node to take these groups over from the other node. Answer is sent at once, before the handover."""

    what: What = "all"


class ConfirmDead(Message, frozen=True, kw_only=True):
    """An operator's confirmation that the lost node is powered off, so its groups may start here.

    Answered by Answer.
    """

    node: str


class Answer(Message, frozen=True, kw_only=True):
    accepted: bool
    text: str


class GetHolding(Message, frozen=True, kw_only=True):
    """Asks which groups each node holds. Answered by Holding."""


class GroupLine(ha.lib.machine.Message, frozen=True, kw_only=True, tag="haresources.GroupLine"):
    """One group on this node.

    `state` is stopped, starting, running, stopping, failed, or stuck if it cannot be stopped.
    """

    key: str
    home: str
    state: str


class Holding(Message, frozen=True, kw_only=True):
    """The state of this node and its groups."""

    hold: str
    """The groups that this node holds: none, local, foreign or all, or "transition" while that is changing."""
    phase: str
    peer: str
    peer_state: str
    peer_hold: str
    """The groups that the peer holds, as seen from the peer, or "unknown"."""
    groups: list[GroupLine]
    node: str = ""
    can_fence: bool = True
    """This node has a stonith_host device."""
