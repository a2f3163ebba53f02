# SPDX-License-Identifier: GPL-2.0-or-later
"""One TLS channel to a pacemaker-remoted: turns requests into writes, and received data into messages."""

from __future__ import annotations

from collections.abc import Iterator

from ha.lib.machine import Execute, Outbox
from ha.remote.model import frames, protocol
from ha.remote.model.channel import Close, Open, Read, Write

_LAST_MESSAGE_ID = 2**31 - 1
"""The daemon keeps the id in a signed integer."""


class Link:
    """Each of its Executes is named "KIND CHANNEL NODE"."""

    def __init__(self, outbox: Outbox, node: str, request: Open) -> None:
        self._outbox = outbox
        self._node = node
        self.channel = request.channel
        self._decoder = frames.Decoder()
        self._message_id = 0
        self._has_warned = False
        self.is_closed = False
        self._execute("open", request)

    def send(self, request: protocol.Request) -> int:
        """Send a request and return its message id. Raises ValueError for text that XML cannot hold."""
        assert not self.is_closed
        self._message_id = self._message_id % _LAST_MESSAGE_ID + 1
        records = frames.encode(protocol.encode(request, self._message_id), self._message_id)
        self._execute("write", Write(self.channel, records))
        return self._message_id

    def read(self) -> None:
        """Ask for more data, unless the link is closed."""
        if not self.is_closed:
            self._execute("read", Read(self.channel))

    def receive(self, data: bytes) -> Iterator[protocol.Incoming]:
        """Yield the messages that `data` completes, until the link is closed. Raises ProtocolError."""
        for payload in self._decoder.feed(data):
            message = protocol.decode(payload)
            if isinstance(message, protocol.Unreadable) and not self._has_warned:
                self._has_warned = True
                self._outbox.log("warning", f"ignoring malformed messages from {self._node}: {message.reason}")
            if message is not None:
                yield message
            if self.is_closed:
                return

    def close(self) -> None:
        if not self.is_closed:
            self.is_closed = True
            self._execute("close", Close(self.channel))

    def _execute(self, kind: str, request: object) -> None:
        self._outbox.emit(Execute(f"{kind} {self.channel} {self._node}", request))
