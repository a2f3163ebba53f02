# SPDX-License-Identifier: GPL-2.0-or-later
"""The sending side of rmd.sock. `ha.rmd.io.requests` handles what arrives there."""

from __future__ import annotations

import os

from ha.apphbd.io.links import Host, MessageSocket
from ha.lib.machine import Client, Local, Message
from ha.rmd.io import clock
from ha.root import Root


class RmdSocket:
    """rmd.sock. The parts that send on it are created before it listens; until then, nothing is sent."""

    def __init__(self, root: Root, node: str) -> None:
        self._root = root
        self._node = node
        self._socket: MessageSocket | None = None

    def listen(self, host: Host) -> None:
        incarnation = f"{self._node}-{os.getpid()}-{clock.now():x}"
        self._socket = MessageSocket("rmd", self._node, incarnation, self._root, host)

    def send(self, to: Local | Client, message: Message) -> None:
        """Send a message, or drop it if the peer is not connected."""
        if self._socket is not None:
            self._socket.send(to, message)

    def complain(self, text: str) -> None:
        """Log a peer's invalid request, with a rate limit."""
        assert self._socket is not None
        self._socket.complain(text)

    def close(self) -> None:
        if self._socket is not None:
            self._socket.close()
