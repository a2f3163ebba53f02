# SPDX-License-Identifier: GPL-2.0-or-later
"""Accept tool calls, and pass each to a spare process, or else fork one.

A fork costs a hundred times as much as a connection. So there is no fork for invalid data, for a client of another
version, or for a client that has already disconnected, as clients do when toolsd is slow.
"""

from __future__ import annotations

import contextlib
import os
import select
import socket
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING

from ha.ipc.listener import Listener
from ha.lib import system_calls
from ha.toolsd import call_process, caller
from ha.toolsd.request import NUMBER_BYTES, OPENING

if TYPE_CHECKING:
    from ha.shell.loop import Loop

MAX_CALLS = 64
"""Calls served at once. A further caller runs its tool itself."""
MAX_SILENT = 64
"""Connections that have not sent anything yet. A further one replaces the oldest."""
MAX_SPARES = 3
"""Idle processes that wait for a call."""


class CallListener:
    """The shell adapter that listens on toolsd's socket. It takes no requests from the core.

    `admit_call` is called for each call, and returns False if the caller must run its tool itself.
    """

    requests: tuple[type, ...] = ()

    def __init__(self, admit_call: Callable[[], bool]) -> None:
        self._admit_call = admit_call
        self._processes: set[int] = set()
        self._silent: list[socket.socket] = []
        self._channels: set[socket.socket] = set()
        self._spares: list[socket.socket] = []
        """The channels of the idle processes. The last one is used first, so that surplus ones expire."""

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._profile = caller.ProcessProfile(os.getpid())
        self._listener = Listener(loop.root.socket("toolsd"), loop, self._on_accept, MAX_CALLS)

    def execute(self, operation: str, request: object) -> None:
        raise AssertionError(f"toolsd was asked for {request!r}")

    def close(self) -> None:
        """Stop listening. Calls in progress continue, and the spares exit."""
        self._listener.close()
        while self._silent:
            self._unwatch(self._silent[0]).close()
        for channel in list(self._channels):
            self._dismiss(channel)

    def _on_accept(self, connection: socket.socket) -> None:
        if len(self._silent) >= MAX_SILENT:
            self._unwatch(self._silent[0]).close()
        self._silent.append(connection)
        self._loop.watch(connection.fileno(), partial(self._on_readable, connection))

    def _unwatch(self, connection: socket.socket) -> socket.socket:
        self._silent.remove(connection)
        self._loop.unwatch(connection.fileno())
        return connection

    def _on_readable(self, connection: socket.socket) -> None:
        with self._unwatch(connection):
            if _is_call(connection) and self._admit_call() and not self._pass_to_spare(connection):
                self._fork(connection)

    def _pass_to_spare(self, connection: socket.socket) -> bool:
        """Return True if a spare has received the call."""
        while self._spares:
            with contextlib.suppress(OSError):  # it is exiting, and the end of its channel follows
                call_process.send_call(self._spares.pop(), connection)
                return True
        return False

    def _fork(self, connection: socket.socket) -> None:
        if len(self._processes) >= MAX_CALLS:
            return
        try:
            process, channel = self._start_process(connection)
        except OSError as error:
            self._loop.note("warning", f"no process for a call, which works by itself: {error}")
            return
        channel.setblocking(False)
        self._channels.add(channel)
        self._loop.watch(channel.fileno(), partial(self._on_message, channel))
        end = system_calls.pidfd_open(process)
        self._processes.add(process)
        self._loop.watch(end, partial(self._on_exit, process, end))

    def _start_process(self, connection: socket.socket) -> tuple[int, socket.socket]:
        """Fork a process for the call, and return its id and its channel. Raises OSError."""
        channel, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        with theirs:
            try:
                process = os.fork()
            except OSError:
                channel.close()
                raise
            if process == 0:
                call_process.serve(connection, theirs, self._profile, self._loop.node)
        return process, channel

    def _on_message(self, channel: socket.socket) -> None:
        try:
            returned = call_process.receive_call(channel)
        except (EOFError, OSError):
            self._dismiss(channel)
            return
        if returned is not None:
            with returned:
                self._fork(returned)
        elif len(self._spares) < MAX_SPARES:
            self._spares.append(channel)
        else:
            self._dismiss(channel)

    def _dismiss(self, channel: socket.socket) -> None:
        """Close a channel, so that its process exits once it is idle."""
        if channel in self._spares:
            self._spares.remove(channel)
        self._channels.remove(channel)
        self._loop.unwatch(channel.fileno())
        channel.close()

    def _on_exit(self, process: int, end: int) -> None:
        self._loop.unwatch(end)
        os.close(end)
        _, status = os.waitpid(process, 0)
        self._processes.remove(process)
        if os.waitstatus_to_exitcode(status) == call_process.CRASHED:
            self._loop.note("warning", f"process {process}, which served calls, has crashed")


def _is_call(connection: socket.socket) -> bool:
    """Return True if the client is still connected and its data starts like a request. The data is left unread."""
    gone = select.poll()
    gone.register(connection, select.POLLRDHUP)
    if gone.poll(0):
        return False
    try:
        return connection.recv(NUMBER_BYTES + len(OPENING), socket.MSG_PEEK)[NUMBER_BYTES:] == OPENING
    except (BlockingIOError, ConnectionResetError):
        return False
