# SPDX-License-Identifier: GPL-2.0-or-later
"""Takes calls in: a process for each, forked from this worker.

A fork costs a hundred times what a connection does. So none is made for garbage, for a tool of another version, or for
a caller that has given up meanwhile, as they do when toolsd is behind already.
"""

from __future__ import annotations

import os
import select
import socket
from functools import partial
from typing import TYPE_CHECKING

from ha import system_calls
from ha.ipc.listener import Listener
from ha.toolsd import caller
from ha.toolsd.request import NUMBER_BYTES, OPENING

if TYPE_CHECKING:
    from ha.shell import Loop

MAX_CALLS = 64
"""At once. One more does its work by itself."""
MAX_SILENT = 64
"""Connections on which nothing was said yet. One more takes the place of the oldest."""


class Desk:
    """An adapter that nobody gives orders to."""

    requests: tuple[type, ...] = ()

    def __init__(self) -> None:
        self._processes: set[int] = set()
        self._silent: list[socket.socket] = []

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._standing = caller.Standing(os.getpid())
        self._listener = Listener(loop.root.socket("toolsd"), loop, self._take_in, MAX_CALLS)

    def execute(self, operation: str, request: object) -> None:
        raise AssertionError(f"toolsd was asked for {request!r}")

    def close(self) -> None:
        """Whoever is at work goes on."""
        self._listener.close()
        while self._silent:
            self._take_out(self._silent[0]).close()

    def _take_in(self, connection: socket.socket) -> None:
        if len(self._silent) >= MAX_SILENT:
            self._take_out(self._silent[0]).close()
        self._silent.append(connection)
        self._loop.watch(connection.fileno(), partial(self._speaks, connection))

    def _take_out(self, connection: socket.socket) -> socket.socket:
        self._silent.remove(connection)
        self._loop.unwatch(connection.fileno())
        return connection

    def _speaks(self, connection: socket.socket) -> None:
        with self._take_out(connection):
            if len(self._processes) < MAX_CALLS and _is_call(connection):
                self._fork(connection)

    def _fork(self, connection: socket.socket) -> None:
        try:
            process = os.fork()
        except OSError as error:
            self._loop.note("warning", f"no process for a call, which works by itself: {error}")
            return
        if process == 0:
            caller.serve(connection, self._standing)
        end = system_calls.pidfd_open(process)
        self._processes.add(process)
        self._loop.watch(end, partial(self._ended, process, end))

    def _ended(self, process: int, end: int) -> None:
        self._loop.unwatch(end)
        os.close(end)
        os.waitpid(process, 0)
        self._processes.remove(process)


def _is_call(connection: socket.socket) -> bool:
    """Whether somebody is still there who has begun as a tool does. What it says stays unread."""
    gone = select.poll()
    gone.register(connection, select.POLLRDHUP)
    if gone.poll(0):
        return False
    try:
        return connection.recv(NUMBER_BYTES + len(OPENING), socket.MSG_PEEK)[NUMBER_BYTES:] == OPENING
    except (BlockingIOError, ConnectionResetError):
        return False
