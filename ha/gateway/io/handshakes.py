# SPDX-License-Identifier: GPL-2.0-or-later
"""Accepts the clients of Pacemaker's sockets, reads their handshakes, and identifies their users.

The sockets' names are abstract, so every user can connect. Handshakes are therefore limited per user, and those of root
wait for no lookup of a name.
"""

from __future__ import annotations

import contextlib
import socket
import struct
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from functools import partial

from msgspec import Struct

from ha.gateway.model.connections import Caller
from ha.ipc import credentials
from ha.ipc.admission import program_refusal
from ha.ipc.limits import HELLO_TIMEOUT_MS
from ha.ipc.listener import MAX_ACCEPTS_PER_TURN
from ha.lib import proc
from ha.shell.loop import Loop
from ha.shell.threads import Threads

MAX_HANDSHAKES = 128
"""For root, and again for all other users together. A further connection is closed at once."""
MAX_HANDSHAKES_PER_USER = 32

_REQUEST = struct.Struct("=i4xi4xI4x")
"""Id, size, and the largest chunk that the client would like."""
_RESPONSE = struct.Struct("=i4xi4xi4xiIq4096s4096s4096s")
"""Id, size, error, transport, the largest chunk, an unused pointer, and the names of the three rings."""
_AUTHENTICATE, _SHARED_MEMORY = -1, 1


def response(error: int = 0, max_chunk_bytes: int = 0, rings: Sequence[str] = ("", "", "")) -> bytes:
    """Return the answer to a handshake: an error number, or the rings for requests, responses and events."""
    names = (name.encode() for name in rings)
    return _RESPONSE.pack(_AUTHENTICATE, _RESPONSE.size, -error, _SHARED_MEMORY, max_chunk_bytes, 0, *names)


class _Pending(Struct):
    stream: socket.socket
    server: str
    peer: credentials.Peer
    deadline: int
    is_read: bool = False


class Handshakes:
    """Passes each client that has sent a valid handshake to `on_caller`, which then owns its socket."""

    def __init__(
        self, loop: Loop, listeners: Mapping[str, socket.socket], on_caller: Callable[[Caller, socket.socket], None]
    ) -> None:
        self._loop, self._listeners, self._on_caller = loop, listeners, on_caller
        self._lookups = Threads("gatewayd-users", 2, loop.call_threadsafe)
        self._pending: dict[int, _Pending] = {}
        self._by_uid: Counter[int] = Counter()
        self._serial = 0
        self._is_sweep_due = False
        for server, listener in listeners.items():
            listener.setblocking(False)
            loop.watch(listener.fileno(), partial(self._accept, server))

    @property
    def is_idle(self) -> bool:
        return not self._pending

    def stop_accepting(self) -> None:
        for listener in self._listeners.values():
            self._loop.unwatch(listener.fileno())

    def _accept(self, server: str) -> None:
        for _ in range(MAX_ACCEPTS_PER_TURN):
            try:
                stream, _ = self._listeners[server].accept()
            except (BlockingIOError, ConnectionAbortedError):
                return
            peer = credentials.peer_of(stream)
            if not self._has_room_for(peer.uid):
                stream.close()
                continue
            stream.setblocking(False)
            self._serial += 1
            self._by_uid[peer.uid] += 1
            self._pending[self._serial] = _Pending(stream, server, peer, self._loop.now() + HELLO_TIMEOUT_MS)
            self._loop.watch(stream.fileno(), partial(self._read, self._serial))
            self._schedule_sweep()

    def _has_room_for(self, uid: int) -> bool:
        if uid == 0:
            return self._by_uid[0] < MAX_HANDSHAKES
        return self._by_uid[uid] < MAX_HANDSHAKES_PER_USER and len(self._pending) - self._by_uid[0] < MAX_HANDSHAKES

    def _read(self, number: int) -> None:
        pending = self._pending[number]
        try:
            data = pending.stream.recv(_REQUEST.size)  # libqb writes it at once
        except BlockingIOError:
            return
        except OSError:
            data = b""
        if len(data) < _REQUEST.size or _REQUEST.unpack(data)[0] != _AUTHENTICATE:
            self._take(number).close()
            return
        pending.is_read = True
        self._loop.unwatch(pending.stream.fileno())
        identify = partial(_identify, number, pending.server, pending.peer)
        if pending.peer.uid == 0:
            self._on_identified(number, identify())
        else:
            self._lookups.run(identify, partial(self._on_identified, number))

    def _on_identified(self, number: int, caller: object) -> None:
        stream = self._take(number)
        if isinstance(caller, Caller):
            self._on_caller(caller, stream)
        else:
            self._loop.note("warning", f"cannot look up the user of a client: {caller}")
            stream.close()

    def _take(self, number: int) -> socket.socket:
        pending = self._pending.pop(number)
        self._by_uid -= Counter([pending.peer.uid])
        self._loop.unwatch(pending.stream.fileno())
        return pending.stream

    def _schedule_sweep(self) -> None:
        if self._pending and not self._is_sweep_due:
            self._is_sweep_due = True
            self._loop.call_at(self._loop.now() + HELLO_TIMEOUT_MS, self._close_silent)

    def _close_silent(self) -> None:
        self._is_sweep_due = False
        now = self._loop.now()
        for number in [number for number, each in self._pending.items() if each.deadline <= now and not each.is_read]:
            self._take(number).close()
        self._schedule_sweep()


def _identify(connection: int, server: str, peer: credentials.Peer) -> Caller:
    program = ""
    with contextlib.suppress(OSError):
        program = proc.Process(peer.pid).name()
    return Caller(
        connection=connection, server=server, pid=peer.pid, uid=peer.uid, gid=peer.gid, program=program,
        refusal=program_refusal(peer), is_privileged=credentials.trusted_as_worker(peer),
    )  # fmt: skip
