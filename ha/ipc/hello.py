# SPDX-License-Identifier: GPL-2.0-or-later
"""The handshake that opens every connection: Hello, then Welcome or Refused."""

from __future__ import annotations

from typing import Literal

import ha.lib.machine
from ha.ipc.frames import PROTOCOL as PROTOCOL


class Message(ha.lib.machine.Message, frozen=True, kw_only=True, tag=lambda name: f"ipc.{name}"):
    """The base class of the handshake messages."""


class Hello(Message, frozen=True, kw_only=True):
    """The client's first message. A worker gives its name and incarnation; a program gives any name."""

    protocol: int
    kind: Literal["worker", "program"]
    name: str
    incarnation: str = ""


class Welcome(Message, frozen=True, kw_only=True):
    """The listener accepts the connection, and gives its own name, node and incarnation."""

    protocol: int
    name: str
    node: str
    incarnation: str


class Refused(Message, frozen=True, kw_only=True):
    """The listener rejects the connection or a request, and closes it. `reason` gives the cause and the remedy."""

    reason: str
