# SPDX-License-Identifier: GPL-2.0-or-later
"""Receives log lines as datagrams, from those users only who may connect to the cluster's sockets."""

from __future__ import annotations

import signal
import socket

from ha.ipc import codec
from ha.ipc.credentials import ANCILLARY_BYTES, Peer, sender_of, trusted_as_program
from ha.ipc.limits import MAX_DATAGRAM_BYTES
from ha.ipc.listener import MODE, bind_in_place
from ha.lib.machine import Local, Received
from ha.logd.msg import RECORDS_SOCKET, Record, Reopen
from ha.shell.loop import Loop

MAX_DATAGRAMS_PER_TURN = 256
"""The limit on reads in one turn of the loop, so that a flood of lines cannot delay logd's heartbeat."""

RECEIVE_BUFFER_BYTES = 4 * 1024 * 1024


class Records:
    """Posts Received(Local(module), Record) for each line, and Received(.., Reopen) for SIGHUP."""

    requests: tuple[type, ...] = ()

    def __init__(self) -> None:
        self._trusted: dict[tuple[int, int], bool] = {}
        self._buffer = memoryview(bytearray(MAX_DATAGRAM_BYTES))
        self.refused = 0

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._inbox = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
        self._inbox.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, RECEIVE_BUFFER_BYTES)
        self._inbox.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        bind_in_place(self._inbox, loop.root.socket(RECORDS_SOCKET), MODE)
        loop.watch(self._inbox.fileno(), self._readable)
        signal.signal(signal.SIGHUP, lambda number, frame: loop.post_threadsafe(Received(Local("logd"), Reopen())))

    def execute(self, operation: str, request: object) -> None:
        raise AssertionError("Records serves no requests")

    def close(self) -> None:
        """Close the socket. Unread lines are lost, because senders never repeat a line."""
        self._loop.unwatch(self._inbox.fileno())
        self._inbox.close()

    def _readable(self) -> None:
        for _ in range(MAX_DATAGRAMS_PER_TURN):
            try:
                length, ancillary, flags, _ = self._inbox.recvmsg_into([self._buffer], ANCILLARY_BYTES)
            except BlockingIOError:
                return
            record = self._record(self._buffer[:length], ancillary, flags)
            if record is None:
                self.refused += 1
            else:
                self._loop.post(Received(Local(record.module), record))

    def _record(self, data: memoryview, ancillary: list[tuple[int, int, bytes]], flags: int) -> Record | None:
        """Decode a datagram. Return None if it is not a valid Record from a trusted sender."""
        sender = sender_of(ancillary)
        if sender is None or flags & socket.MSG_TRUNC or not self._is_trusted(sender):
            return None
        try:
            message = codec.decode(data)
        except codec.CodecError:
            return None
        return message if isinstance(message, Record) else None

    def _is_trusted(self, peer: Peer) -> bool:
        key = (peer.uid, peer.gid)
        if key not in self._trusted:
            if len(self._trusted) >= 1024:
                self._trusted.clear()
            self._trusted[key] = trusted_as_program(peer)
        return self._trusted[key]
