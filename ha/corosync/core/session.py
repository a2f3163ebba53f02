# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker's connection to corosync: it connects and reconnects, and sends and receives whole messages.

Only a few pieces are in flight, from being offered to corosync until they come back from it. The rest waits here,
where short messages are combined and can overtake long ones of other streams.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import TypeAlias

from msgspec import Struct

from ha.corosync.core.pieces import (
    EVERYONE,
    MAX_MESSAGE_BYTES,
    MAX_PARTIAL_BYTES,
    PIECE_HEADER,
    SERIALS,
    PieceError,
    Reassembly,
    decode_piece,
    encode_piece,
)
from ha.corosync.core.send_queue import SendQueue
from ha.corosync.model.api import (
    MAX_PIECE_BYTES,
    Accepted,
    Attached,
    Callback,
    Connect,
    Delivered,
    Disconnected,
    GroupChanged,
    Listen,
    Process,
    RingChanged,
    SendPieces,
    SettingsChanged,
    Unavailable,
)
from ha.corosync.model.settings import Settings
from ha.heartbeat.core.throttle import Throttle
from ha.lib.machine import Event, Execute, Finished, Fired, Outbox

PREFIX = "session."
CONNECT, LISTEN, SEND = f"{PREFIX}connect", f"{PREFIX}listen", f"{PREFIX}send"
"""The names of the operations, and of the timers that retry them."""

RECONNECT_MS = 500
MIN_RETRY_MS, MAX_RETRY_MS = 2, 50
"""The wait after "try again", which doubles while corosync accepts nothing."""
MAX_PIECES_IN_FLIGHT = 4


class Missed(Struct, frozen=True):
    """Messages of `sender` were lost at this point, although it has stayed in the group."""

    sender: Process


SessionEvent: TypeAlias = Attached | Unavailable | Missed | Callback
"""Delivered stands for a whole message that is addressed to this node or to everyone."""


class Inbox:
    """Turns the pieces of all members into whole messages."""

    def __init__(self, throttle: Throttle) -> None:
        self._throttle = throttle
        self._partial: dict[Process, Reassembly] = {}
        self.serials: dict[Process, int] = {}
        """The serial of each member's latest piece."""

    def forget(self, sender: Process) -> None:
        self._partial.pop(sender, None)
        self.serials.pop(sender, None)

    def on_piece(self, piece: Delivered, own_id: int) -> Iterator[Delivered | Missed]:
        sender = piece.sender
        try:
            serial, chunks = decode_piece(piece.data)
            previous = self.serials.get(sender)
            if previous is not None and serial != (previous + 1) % SERIALS:
                self.forget(sender)
                self._log_loss(sender, f"piece {serial} follows piece {previous}")
                yield Missed(sender)
            self.serials[sender] = serial
            partial = self._partial.setdefault(sender, Reassembly())
            others = sum(other.size for other in self._partial.values()) - partial.size
            for chunk in chunks:
                if chunk.to in (EVERYONE, own_id) and (
                    message := partial.add(chunk, MAX_PARTIAL_BYTES - others - partial.size)
                ):
                    yield Delivered(sender, message)
        except PieceError as error:
            self._partial.pop(sender, None)
            self._log_loss(sender, str(error))
            yield Missed(sender)

    def _log_loss(self, sender: Process, reason: str) -> None:
        text = f"lost messages from process {sender.pid} on corosync node {sender.node_id}: {reason}"
        self._throttle.log(f"from {sender.node_id}", "warning", text)


class Session:
    """The core passes it the events that it `owns`, and calls `flush` at the end of every step."""

    def __init__(self, outbox: Outbox, group: str, *, follows_quorum: bool = False) -> None:
        self._outbox = outbox
        self._request = Connect(group, follows_quorum)
        self._throttle = Throttle(outbox)
        self._logged_reason = ""
        self._is_offering = False
        """A SendPieces is pending, possibly of an earlier connection."""
        self._serial = 0
        self.settings: Settings | None = None
        """The latest settings, which outlast a connection."""
        self._reset()

    def _reset(self) -> None:
        self.process: Process | None = None
        """This process, while it is connected."""
        self.members: tuple[Process, ...] = ()
        self._queue = SendQueue()
        self._inbox = Inbox(self._throttle)
        self._unaccepted: list[bytes] = []
        self._offered = 0
        """How many of the unaccepted pieces the pending SendPieces carries."""
        self._returned = self._serial
        """The serial of the latest own piece that is no longer in flight."""
        self._retry_ms = MIN_RETRY_MS
        self._is_backing_off = False

    def connect(self) -> None:
        self._outbox.emit(Execute(CONNECT, self._request))

    def send(self, data: bytes, to: int = EVERYONE, stream: str = "") -> bool:
        """Queue a message for the node with the id `to`. Return False if there is no connection or no room.

        Each node receives the messages of one stream in order.
        """
        assert 0 < len(data) <= MAX_MESSAGE_BYTES
        node_ids = (member.node_id for member in self.members)
        return self.process is not None and self._queue.add(data, to, stream, node_ids)

    def discard(self, to: int = EVERYONE) -> None:
        """Drop the waiting messages that have this address."""
        self._queue.discard(to)

    def pause(self, to: int, streams: frozenset[str]) -> None:
        """Keep the messages of these streams for one node, and resume its other streams."""
        self._queue.pause(to, streams)

    def flush(self) -> None:
        """Offer corosync the next pieces."""
        if self._is_offering or self._is_backing_off:
            return
        while self._in_flight() < MAX_PIECES_IN_FLIGHT and self._queue.has_chunks:
            self._serial = (self._serial + 1) % SERIALS
            self._unaccepted.append(encode_piece(self._serial, self._queue.take(MAX_PIECE_BYTES - PIECE_HEADER.size)))
        if self._unaccepted:
            self._is_offering, self._offered = True, len(self._unaccepted)
            self._outbox.emit(Execute(SEND, SendPieces(tuple(self._unaccepted))))

    def _in_flight(self) -> int:
        return (self._serial - self._returned) % SERIALS

    def owns(self, event: Event) -> bool:
        name = event.timer if isinstance(event, Fired) else event.operation if isinstance(event, Finished) else ""
        return name.startswith(PREFIX)

    def on_event(self, event: Event) -> Iterator[SessionEvent]:
        """Yield what an owned event means to the core. The session's attributes are current for each item."""
        match event:
            case Fired(timer) if timer == CONNECT:
                self.connect()
            case Fired():
                self._is_backing_off = False
            case Finished(outcome=Accepted(count)):
                self._on_accepted(count)
            case Finished(outcome=Attached() as attached):
                self.process, self.settings, self._logged_reason = attached.process, attached.settings, ""
                self._outbox.emit(Execute(LISTEN, Listen()))
                yield attached
            case Finished(outcome=Unavailable() as unavailable):
                if unavailable.reason != self._logged_reason:
                    self._logged_reason = unavailable.reason
                    self._outbox.log("error", unavailable.reason)
                self._outbox.arm_in(CONNECT, RECONNECT_MS)
                yield unavailable
            case Finished(outcome=tuple() as callbacks):
                for callback in callbacks:
                    yield from self._on_callback(callback)
                if self.process is not None:
                    self._outbox.emit(Execute(LISTEN, Listen()))
            case _:
                raise AssertionError(f"unexpected event {event!r}")

    def _on_accepted(self, count: int) -> None:
        offered, self._offered, self._is_offering = self._offered, 0, False
        del self._unaccepted[: min(count, offered)]
        if count:
            self._retry_ms = MIN_RETRY_MS
        if count < offered:
            self._is_backing_off = True
            self._outbox.arm_in(SEND, self._retry_ms)
            self._retry_ms = min(2 * self._retry_ms, MAX_RETRY_MS)

    def _on_callback(self, callback: Callback) -> Iterator[SessionEvent]:
        assert self.process is not None, "Disconnected is the last callback of a connection"
        match callback:
            case Delivered(sender):
                yield from self._inbox.on_piece(callback, self.process.node_id)
                serial = self._inbox.serials.get(sender, self._returned)
                if sender == self.process and (self._serial - serial) % SERIALS < self._in_flight():
                    self._returned = serial
                return
            case GroupChanged(members, _, left):
                self.members = members
                for process, _reason in left:
                    self._inbox.forget(process)
            case RingChanged():
                # A piece that was lost with the old ring must not occupy the window for ever.
                self._returned = (self._serial - len(self._unaccepted)) % SERIALS
            case SettingsChanged(settings):
                self.settings = settings
            case Disconnected(reason):
                self._reset()
                self._outbox.log("error", f"lost the connection to corosync: {reason}")
                self._outbox.arm_in(CONNECT, RECONNECT_MS)
        yield callback
