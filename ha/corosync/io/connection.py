# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker's connection to corosync: one handle for each service that it uses.

`fileno`, `receive` and `send` never block, and belong to the loop. The other methods and the constructor wait for
corosync, and belong to one other thread.
"""

from __future__ import annotations

import fcntl
import os
import select
import socket
import sys
import termios
from contextlib import ExitStack
from ctypes import byref, c_uint32
from typing import Any

from ha.corosync.io import libraries, saved_settings
from ha.corosync.io.cmap import Cmap, local_node_id
from ha.corosync.io.inbox import Inbox
from ha.corosync.io.libraries import CFG, CPG, OK, QUORUM, TRY_AGAIN, VOTEQUORUM, CorosyncError, Handle, Service
from ha.corosync.io.naming import Naming
from ha.corosync.io.structures import (
    MODEL_V1,
    CfgCallbacks,
    CpgModel,
    GroupName,
    IoVector,
    NodeStatus,
    QuorumModel,
    VoteInfo,
)
from ha.corosync.model.api import MAX_PIECE_BYTES, Callback, Connect, Disconnected, Link, Process, Votes
from ha.corosync.model.settings import Settings
from ha.root import Root

MAX_CALLBACKS_PER_TURN = 64
MAX_BYTES_PER_TURN = 4 * MAX_PIECE_BYTES
"""`receive` takes no more from one handle, so that a flood of messages does not keep the loop from its other work."""

DELIVER_FIRST_RING = 1
AGREED_ORDER = 2
TRACK_CURRENT_AND_CHANGES = 3
DEVICE_REGISTERED, DEVICE_ALIVE, DEVICE_CASTS_VOTE = 64, 128, 256


class Connection:
    def __init__(self, root: Root, node: str, request: Connect) -> None:
        """Connect and join the group. Raises CorosyncError, and then leaves no handle open."""
        libraries.require()
        self._root = root
        self.inbox = inbox = Inbox()
        self._dispatched: dict[int, Handle] = {}
        self._votequorum: Handle | None = None
        self._open_handles = ExitStack()
        with ExitStack() as on_failure:
            on_failure.callback(self.close)
            self._epoll = self._open_handles.enter_context(select.epoll())
            model = CpgModel(MODEL_V1, inbox.on_deliver, inbox.on_group, inbox.on_ring, DELIVER_FIRST_RING)
            self._cpg = self._follow(self._open(CPG, "model_initialize", MODEL_V1, byref(model), None))
            self._cmap = Cmap()
            self._open_handles.callback(self._cmap.close)
            self._follow(self._cmap.handle)
            self._cmap.track(inbox.on_key)
            self.process = Process(local_node_id(self._cpg), os.getpid())
            self._naming = Naming(root, node, self.process.node_id)
            self._open_handles.callback(self._naming.close)
            self.first_settings = self._naming.admitted(self._cmap.settings())
            saved_settings.store(root, self.first_settings)
            self._cfg = self._open(CFG, "initialize", byref(CfgCallbacks(inbox.on_shutdown)))
            if request.follows_quorum:
                self._follow_quorum()
            self._cpg_socket = self._cpg.fileno()
            self._max_unread_bytes = _send_buffer_bytes(self._cpg_socket) // 2
            group = request.group.encode()
            self._cpg.request("join", byref(GroupName(len(group), group)))
            on_failure.pop_all()

    # On the loop -----------------------------------------------------------------------------------------------------

    def fileno(self) -> int:
        """Return a descriptor that is readable while `receive` has work."""
        return self._epoll.fileno()

    def receive(self) -> list[Callback]:
        """Return some of the callbacks that wait. If the last is Disconnected, only `close` may follow."""
        callbacks: list[Callback] = []
        for descriptor, _ in self._epoll.poll(0):
            handle = self._dispatched[descriptor]
            try:
                for _ in range(MAX_CALLBACKS_PER_TURN):
                    if not handle.dispatch_one() or self.inbox.size >= MAX_BYTES_PER_TURN:
                        break
            except CorosyncError as error:
                reason = libraries.ENDED if isinstance(error, libraries.NotRunning) else str(error)
                return [*callbacks, *self.inbox.take(), Disconnected(reason)]
            callbacks += self.inbox.take()
        return callbacks

    def send(self, piece: bytes) -> bool:
        """Multicast one message. Return False if corosync cannot take it now, or has ended."""
        assert len(piece) <= MAX_PIECE_BYTES, len(piece)
        # libqb announces each message with a byte on the socket, and spins while the socket is full. About 280 short
        # messages to a frozen corosync would hang this thread.
        if _unread_bytes(self._cpg_socket) > self._max_unread_bytes:
            return False
        result = self._cpg.call("mcast_joined", AGREED_ORDER, byref(IoVector(piece, len(piece))), 1)
        assert result in (OK, TRY_AGAIN, libraries.GONE), libraries.error_for("cpg_mcast_joined", result)
        return result == OK

    # In the thread ---------------------------------------------------------------------------------------------------

    def read_settings(self) -> Settings:
        settings = self._naming.complete(self._cmap.settings())
        saved_settings.store(self._root, settings)
        return settings

    def read_votes(self) -> Votes:
        if self._votequorum is None:
            self._votequorum = self._open(VOTEQUORUM, "initialize", None)
        info = VoteInfo()
        self._votequorum.request("getinfo", c_uint32(self.process.node_id), byref(info))
        return Votes(
            info.highest_expected, info.total_votes, info.quorum, has_device_vote=bool(info.flags & DEVICE_CASTS_VOTE),
            is_device_registered=bool(info.flags & DEVICE_REGISTERED), is_device_alive=bool(info.flags & DEVICE_ALIVE),
        )  # fmt: skip

    def read_links(self, settings: Settings) -> tuple[Link, ...]:
        """Return the configured links to the other nodes. A node that a reload has just removed has none."""
        links: list[Link] = []
        for node in settings.nodes:
            status = NodeStatus()
            if node.node_id == self.process.node_id:
                continue
            result = self._cfg.ask("node_status_get", c_uint32(node.node_id), MODEL_V1, byref(status))
            if result == libraries.GONE:
                raise libraries.error_for("corosync_cfg_node_status_get", result)
            if result == OK:
                found = enumerate(status.links)
                links += [Link(node.node_id, number, bool(link.connected)) for number, link in found if link.enabled]
        return tuple(links)

    def cancel_wait_for_all(self) -> None:
        self._cmap.cancel_wait_for_all()

    def answer_shutdown(self, allow: bool) -> None:
        """Answer the request to shut down. The result is an error if corosync has obeyed at once, and is ignored."""
        self._cfg.ask("replyto_shutdown", int(allow))

    def close(self) -> None:
        """Close the handles. corosync first reads the messages that it has accepted, which it drops at a mere exit."""
        self._open_handles.close()

    def _open(self, service: Service, initialize: str, *args: Any) -> Handle:
        handle = Handle(service, initialize, *args)
        self._open_handles.callback(handle.close)
        return handle

    def _follow(self, handle: Handle) -> Handle:
        """Have `receive` dispatch this handle's callbacks."""
        self._dispatched[handle.fileno()] = handle
        self._epoll.register(handle.fileno(), select.EPOLLIN)
        return handle

    def _follow_quorum(self) -> None:
        model = QuorumModel(MODEL_V1, self.inbox.on_quorum, None)
        quorum = self._open(QUORUM, "model_initialize", MODEL_V1, byref(model), byref(c_uint32()), None)
        self._follow(quorum).request("trackstart", TRACK_CURRENT_AND_CHANGES)
        self._follow(self._cfg).request("trackstart", 0)


def _send_buffer_bytes(descriptor: int) -> int:
    with socket.socket(fileno=os.dup(descriptor)) as copy:
        return copy.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF)


def _unread_bytes(descriptor: int) -> int:
    """Return how much of a socket's send buffer is in use. Source: unix(7), SIOCOUTQ."""
    return int.from_bytes(fcntl.ioctl(descriptor, termios.TIOCOUTQ, bytes(4)), sys.byteorder)
