# SPDX-License-Identifier: GPL-2.0-or-later
"""The Unix-socket connections of a worker: it connects to some workers, and accepts other workers and clients.

The switchboard keeps one link per worker and one per client, and reconnects without limit. It posts Connected, Received
and Lost events for the core.
"""

from __future__ import annotations

import socket
from collections import deque

from msgspec import Struct

from ha.heartbeat.msg import Backlog, Deliver
from ha.ipc import cluster_layer, codec, credentials, restricted_requests, restrictions
from ha.ipc.admission import refusal
from ha.ipc.frames import HEADER, frame
from ha.ipc.hello import PROTOCOL, Hello, Refused, Welcome
from ha.ipc.limits import (
    HELLO_TIMEOUT_MS,
    MAX_FRAME_BYTES,
    MAX_HELLO_BYTES,
    MAX_LINKS,
    MAX_PROGRAM_FRAME_BYTES,
    MAX_PROGRAM_LINKS,
    MAX_PROGRAM_QUEUED_BYTES,
    MAX_QUEUED_BYTES,
)
from ha.ipc.links import ACCEPTS_PROGRAMS, DIALS, allowed
from ha.ipc.listener import Listener
from ha.ipc.log_limits import Moderation
from ha.ipc.stream import MessageStream
from ha.lib.machine import Client, Connected, Instant, Level, Local, Lost, Message, Received, Remote
from ha.shell.loop import Loop

REDIAL_MS = 10
"""The delay before reconnecting to an absent worker. rmd restarts a worker in about this time."""

REDIAL_REFUSED_MS = 1_000
"""The delay before reconnecting to a worker that refused the link, which may be about to be upgraded."""


class Outgoing(Struct):
    """The frames that are queued for a disconnected worker, and their total size in bytes."""

    frames: deque[bytes]
    size: int = 0


class Link(MessageStream):
    """One connection. `peer` is None until the handshake is complete."""

    def __init__(self, board: Switchboard, stream: socket.socket, *, limit: int, max_queued: int) -> None:
        super().__init__(board.loop, stream, limit=limit, max_queued=max_queued)
        self.board = board
        self.peer: Local | Client | None = None
        self.dialled = ""
        self.redial_ms = REDIAL_MS

    @property
    def name(self) -> str:
        match self.peer:
            case Local(module):
                return module
            case Client(program, serial):
                return f"{program}#{serial}"
        return self.dialled or "an unidentified peer"

    def arrived(self, message: Message) -> None:
        self.board.arrived(self, message)

    def gone(self, reason: str) -> None:
        self.board.gone(self, reason)

    def on_backlog(self, congested: bool) -> None:
        if self.board.worker == "heartbeat" and isinstance(self.peer, Local):
            self.board.loop.post(Received(self.peer, Backlog(congested=congested)))

    def on_invalid_data(self, text: str) -> None:
        self.board.log_peer_error(f"link to {self.name} closed: {text}")


class Switchboard:
    """Opens, accepts and identifies the links of one worker, and routes outgoing messages to them."""

    def __init__(self, loop: Loop, incarnation: str) -> None:
        self.worker = loop.worker
        self.incarnation = incarnation
        self.root = loop.root
        self.loop = loop
        self.workers: dict[str, Link] = {}
        self.programs: dict[int, Link] = {}
        self._unidentified: dict[Link, Instant] = {}
        """Accepted links that have not sent Hello yet, oldest first, with their deadlines."""
        self._dialling: set[Link] = set()
        self._waiting: dict[str, Outgoing] = {name: Outgoing(deque()) for name in DIALS.get(loop.worker, ())}
        self._sweep_is_due = False
        self._gathering: list[MessageStream] = []
        self._serial = 0
        self._dropped: set[str] = set()
        self._listener: Listener | None = None
        self._peer_errors = Moderation("links refused or closed")

    # Opening and closing ---------------------------------------------------------------------------------------------

    def open(self) -> None:
        self._listen()
        for name in DIALS.get(self.worker, ()):
            self._dial(name)

    def close(self) -> None:
        if self._listener is not None:
            self._listener.close()

    def _listen(self) -> None:
        if self.worker in ACCEPTS_PROGRAMS or any(self.worker in heard for heard in DIALS.values()):
            self._listener = Listener(self.root.socket(self.worker), self.loop, self._on_accepted, MAX_LINKS)

    def _on_accepted(self, stream: socket.socket) -> None:
        if len(self._unidentified) + len(self._dialling) + len(self.programs) + len(self.workers) >= MAX_LINKS:
            self.log_peer_error(f"refused a new link: the limit is {MAX_LINKS}")
            stream.close()
            return
        link = Link(self, stream, limit=MAX_HELLO_BYTES, max_queued=MAX_QUEUED_BYTES)
        until = self.loop.now() + HELLO_TIMEOUT_MS
        self._unidentified[link] = until
        # All links share one timer, so a flood of short connections leaves no timers behind.
        if not self._sweep_is_due:
            self._sweep_is_due = True
            self.loop.call_at(until, self._close_silent_links)

    def _close_silent_links(self) -> None:
        """Close the links that have not sent Hello in time."""
        now = self.loop.now()
        for link in [link for link, until in self._unidentified.items() if until <= now]:
            link.close("the peer did not send Hello")
        self._sweep_is_due = bool(self._unidentified)
        if self._unidentified:
            self.loop.call_at(next(iter(self._unidentified.values())), self._close_silent_links)

    def _dial(self, name: str) -> None:
        stream = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
        try:
            stream.connect(self.root.socket_address(name))
        except (FileNotFoundError, ConnectionRefusedError, BlockingIOError, PermissionError):
            stream.close()
            self.loop.call_at(self.loop.now() + REDIAL_MS, lambda: self._dial(name))
            return
        link = Link(self, stream, limit=MAX_FRAME_BYTES, max_queued=MAX_QUEUED_BYTES)
        link.dialled = name
        self._dialling.add(link)
        link.send(Hello(protocol=PROTOCOL, kind="worker", name=self.worker, incarnation=self.incarnation))

    # Receiving -------------------------------------------------------------------------------------------------------

    def arrived(self, link: Link, message: Message) -> None:
        if isinstance(link.peer, Client) and (reason := self._acl_refusal(link.peer, message)):
            link.send(Refused(reason=reason))
            link.flush()
            link.close()
        elif link.peer is not None:
            self._post_received(link.peer, message)
        elif link.dialled:
            self._on_welcome(link, message)
        else:
            self._on_hello(link, message)

    def _acl_refusal(self, client: Client, request: Message) -> str:
        if restricted_requests.is_open(self.worker, request):
            return ""
        return restricted_requests.refusal(request, self._reach_of(client))

    def _reach_of(self, client: Client) -> restrictions.Reach:
        return restrictions.reach_of(self.root, credentials.Peer(client.pid, client.uid, client.gid))

    def _post_received(self, peer: Local | Client, message: Message) -> None:
        if isinstance(message, Deliver) and peer in cluster_layer.CARRIERS:
            try:
                body = codec.decode(message.body)
            except codec.CodecError as error:
                sender = f"{message.from_module} on {message.from_node}"
                self.loop.note("warning", f"dropped a message from {sender}: {error}")
                return
            self.loop.post(Received(Remote(message.from_node, message.from_module), body))
        else:
            self.loop.post(Received(peer, message))

    def _on_welcome(self, link: Link, message: Message) -> None:
        if not isinstance(message, Welcome):
            reason = (
                message.reason if isinstance(message, Refused) else f"expected Welcome, got {type(message).__name__}"
            )
            self.loop.note("error", f"{link.dialled} refused the link from {self.worker}: {reason}")
            link.redial_ms = REDIAL_REFUSED_MS
            link.close(reason)
            return
        self._register_worker(link, link.dialled)

    def _on_hello(self, link: Link, message: Message) -> None:
        reason = self._refusal(link, message)
        if reason:
            self.log_peer_error(f"refused a link: {reason}")
            link.send(Refused(reason=reason))
            link.close()
            return
        assert isinstance(message, Hello)
        link.send(Welcome(protocol=PROTOCOL, name=self.worker, node=self.loop.node, incarnation=self.incarnation))
        if link.closed:
            return  # it hung up without waiting for an answer
        if message.kind == "worker":
            link.reader.limit = MAX_FRAME_BYTES
            self._register_worker(link, message.name)
        else:
            link.reader.limit = MAX_FRAME_BYTES if self.worker == "cib" else MAX_PROGRAM_FRAME_BYTES
            link.max_queued = MAX_PROGRAM_QUEUED_BYTES
            self._register_program(link, message.name)

    def _refusal(self, link: Link, message: Message) -> str:
        reason = refusal(message, credentials.peer_of(link.stream), self.worker)
        full = len(self.programs) >= MAX_PROGRAM_LINKS
        if not reason and full and isinstance(message, Hello) and message.kind == "program":
            return f"{MAX_PROGRAM_LINKS} programs are connected already; try again"
        return reason

    def _register_worker(self, link: Link, name: str) -> None:
        self._unidentified.pop(link, None)
        self._dialling.discard(link)
        former = self.workers.get(name)
        if former is not None:
            former.close("replaced by a new link")
        link.peer = Local(name)
        link.gather(self._gathering)
        self.workers[name] = link
        self._dropped.discard(name)
        waiting = self._waiting.pop(name, None)
        self.loop.post(Connected(link.peer))
        if waiting is not None:
            for data in waiting.frames:
                link.send_frame(data)

    def _register_program(self, link: Link, name: str) -> None:
        self._unidentified.pop(link, None)
        self._dialling.discard(link)
        self._serial += 1
        peer = credentials.peer_of(link.stream)
        link.peer = Client(name, self._serial, peer.uid, peer.gid, peer.pid)
        link.gather(self._gathering)
        self.programs[self._serial] = link

    def gone(self, link: Link, reason: str) -> None:
        """Remove a closed link, report its loss to the core, and reconnect if this worker had opened it."""
        self._unidentified.pop(link, None)
        self._dialling.discard(link)
        match link.peer:
            case Local(name):
                if self.workers.get(name) is link:
                    del self.workers[name]
                if link.has_overflowed:
                    self.loop.note("error", f"link to {name} closed: {reason}; the queued messages are lost")
                self.loop.post(Lost(link.peer))
            case Client(serial=serial):
                del self.programs[serial]
                if reason:
                    self.log_peer_error(f"link to {link.name} closed: {reason}", "info")
                self.loop.post(Lost(link.peer))
        if link.dialled and self.workers.get(link.dialled) is None:
            self.loop.call_at(self.loop.now() + link.redial_ms, lambda: self._dial(link.dialled))

    def log_peer_error(self, text: str, level: Level = "warning") -> None:
        """Log a peer's protocol error, subject to a rate limit."""
        self.summarize()
        if self._peer_errors.admits(self.loop.now()):
            self.loop.note(level, text)

    def summarize(self) -> None:
        """Log how many lines the rate limit has suppressed. Call it periodically, to count the end of a flood."""
        if left_out := self._peer_errors.summary(self.loop.now()):
            self.loop.note("warning", left_out)

    # Sending ---------------------------------------------------------------------------------------------------------

    def to_worker(self, name: str, message: Message) -> None:
        """Send the message, or queue it until the worker connects. A full queue drops new ones, with one warning."""
        link = self.workers.get(name)
        if link is not None:
            link.send(message)
            return
        assert allowed(self.worker, name) or allowed(name, self.worker), f"{self.worker} may not speak to {name}"
        data = frame(codec.encode(message), MAX_FRAME_BYTES)
        waiting = self._waiting.setdefault(name, Outgoing(deque()))
        if waiting.size + len(data) + HEADER.size > MAX_QUEUED_BYTES:
            if name not in self._dropped:
                self._dropped.add(name)
                self.loop.note(
                    "warning", f"dropping messages to {name}: it is down, and {waiting.size} bytes are queued"
                )
            return
        waiting.frames.append(data)
        waiting.size += len(data)

    def flush(self) -> None:
        """Write the batched messages of all links to their sockets."""
        if self._gathering:
            gathered = self._gathering.copy()
            self._gathering.clear()
            for link in gathered:
                link.flush()

    def to_program(self, client: Client, message: Message) -> None:
        link = self.programs.get(client.serial)
        if restricted_requests.has_details(message) and self._reach_of(client) == "part of the CIB":
            message = restricted_requests.without_details(message)
        if link is not None:
            link.send(message)
