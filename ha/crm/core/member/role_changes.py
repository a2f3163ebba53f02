# SPDX-License-Identifier: GPL-2.0-or-later
"""The changes of role that the election reports to the controller."""

from __future__ import annotations

from typing import TypeAlias

from msgspec import Struct

from ha.crm.msg import JoinRequest


class Elected(Struct, frozen=True):
    """This node has won the election of the current view. It may have been the DC of the previous view too."""


class Deposed(Struct, frozen=True):
    """This node must give up any state that it has as the DC."""

    reason: str


class Following(Struct, frozen=True):
    """Another node is the DC."""

    dc: str


class DcLost(Struct, frozen=True):
    """The view no longer has a DC."""

    reason: str


class JoinRequested(Struct, frozen=True):
    """This node is the DC, and a member has voted for it and so asks to join."""

    node: str
    request: JoinRequest


RoleChange: TypeAlias = Elected | Deposed | Following | DcLost | JoinRequested
