# SPDX-License-Identifier: GPL-2.0-or-later
"""One client of gatewayd. Its next request is read only when the last one is served and all its messages are sent."""

from __future__ import annotations

from collections import deque

from lxml import etree
from msgspec.structs import replace

from ha.cib.msg import Query
from ha.gateway.model.connections import Caller, Close, Receive, Transmit
from ha.gateway.model.messages import Dialect, Outgoing, RequestReader
from ha.lib.escaping import printable
from ha.lib.machine import Execute, Outbox
from ha.proxy.core.calls import AWAITS_RESPONSE, Call, Element, Session

STALL_MS = 30_000
"""A client that has not taken a message for this long is disconnected."""
STALL_TIMER = "stall"


def describe(caller: Caller) -> str:
    return f"{printable(caller.program) or 'a program'} (pid {caller.pid}, uid {caller.uid})"


class LocalSession(Session):
    def __init__(self, outbox: Outbox, node: str, caller: Caller, *, is_sbd: bool) -> None:
        super().__init__(node, str(caller.connection), caller.server)
        self.caller = caller
        self.is_sbd = is_sbd
        self.client_name = ""
        """The name under which the client has registered with the fencer."""
        self.fence_events: set[str] = set()
        """The fencer's notifications that the client has asked for."""
        self.unsent_bytes = 0
        self.largest_message_bytes = 0
        """For a client that follows the CIB, this is the size of the CIB as it reads it."""
        self._outbox = outbox
        self._reader = RequestReader()
        self._dialect = Dialect.COMPRESSING
        self._unsent: deque[Transmit] = deque()
        self._wants_request = False

    @property
    def unsent_messages(self) -> int:
        return len(self._unsent)

    def on_behalf(self, query: Query, wanted_user: str) -> Query:
        return replace(query, credentials=(self.caller.uid, self.caller.gid), user=wanted_user)

    def respond(self, message: Element, message_id: int) -> None:
        self._enqueue(message, message_id, is_event=False)

    def notify(self, event: Element) -> None:
        self._enqueue(event, 1, is_event=True)

    def read_next(self) -> None:
        """Ask for the next chunk, as soon as the queue is empty."""
        self._wants_request = bool(self._unsent)
        if self.is_open and not self._unsent:
            self._execute("receive", Receive(self.caller.connection))

    def on_chunk(self, chunk: bytes) -> Call | None:
        """Return the request that the chunk completes, or None. Raises ProtocolError."""
        request = self._reader.take(chunk)
        if request is None:
            return None
        self._dialect = request.dialect
        return Call(self, request.element, request.message_id, bool(request.flags & AWAITS_RESPONSE), request.size)

    def on_transmitted(self) -> None:
        self.unsent_bytes -= len(self._unsent.popleft().message.text)
        if self._unsent:
            self._transmit()
            return
        self._outbox.disarm(f"{STALL_TIMER} {self.identity}")
        if self._wants_request:
            self.read_next()

    def close(self) -> None:
        self.is_open = False
        self._outbox.disarm(f"{STALL_TIMER} {self.identity}")
        self._execute("close", Close(self.caller.connection))

    def _enqueue(self, message: Element, message_id: int, *, is_event: bool) -> None:
        if not self.is_open:
            return
        text = etree.tostring(message, encoding="utf-8")
        self.unsent_bytes += len(text)
        self.largest_message_bytes = max(self.largest_message_bytes, len(text))
        self._unsent.append(Transmit(self.caller.connection, Outgoing(self._dialect, message_id, text), is_event))
        if len(self._unsent) == 1:
            self._transmit()

    def _transmit(self) -> None:
        self._outbox.arm_in(f"{STALL_TIMER} {self.identity}", STALL_MS)
        self._execute("transmit", self._unsent[0])

    def _execute(self, kind: str, request: object) -> None:
        self._outbox.emit(Execute(f"{kind} {self.identity}", request))
