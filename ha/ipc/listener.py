# SPDX-License-Identifier: GPL-2.0-or-later
"""Listen on a unix stream socket.

Every user can traverse the run directory, so the socket file's mode decides who can connect. The owner of the listener
then authorizes each accepted connection.
"""

from __future__ import annotations

import errno
import os
import socket
from collections.abc import Callable
from pathlib import Path
from typing import Protocol

MAX_ACCEPTS_PER_TURN = 16
"""Connections accepted per loop iteration. Batching is cheaper, but a larger batch would delay other work."""


MODE = 0o660
"""Only the owner and the run directory's group, haclient, can connect, so other users cannot use up connections."""

MODE_FOR_EVERYBODY = 0o666
"""For the classic apphb socket, which serves any user's programs."""


def admit(path: Path, mode: int) -> None:
    """Set a bound socket's mode, and give it the group of its directory."""
    group = path.parent.stat().st_gid
    if os.geteuid() == 0 and path.stat().st_gid != group:
        os.chown(path, -1, group)
    os.chmod(path, mode)


def bind_in_place(unbound: socket.socket, path: Path, mode: int, backlog: int | None = None) -> None:
    """Bind a socket to `path`, and with a `backlog` listen on it.

    A dead worker's socket is replaced atomically, so that clients never find the path missing. It is deleted first only
    if the file system has no other inode.
    """
    path.parent.mkdir(mode=0o755, parents=True, exist_ok=True)
    temporary = path.with_name(f".{path.name}.{os.getpid()}")
    temporary.unlink(missing_ok=True)
    try:
        unbound.bind(str(temporary))
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise
        path.unlink(missing_ok=True)
        unbound.bind(str(temporary))
    admit(temporary, mode)
    if backlog is not None:
        unbound.listen(backlog)
    os.replace(temporary, path)


class Host(Protocol):
    """The part of the event loop that a listener uses."""

    def watch(self, fd: int, on_readable: Callable[[], None], /) -> None: ...
    def unwatch(self, fd: int, /) -> None: ...


class Listener:
    """Accepts connections on a unix socket, and passes each to `on_accept` as a non-blocking socket.

    At most `backlog` connections can wait to be accepted; a further connect() fails with EAGAIN.
    """

    def __init__(
        self, path: Path, host: Host, on_accept: Callable[[socket.socket], None], backlog: int, mode: int = MODE
    ) -> None:
        self._path = path
        self._host = host
        self._on_accept = on_accept
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
        bind_in_place(self._socket, path, mode, backlog)
        host.watch(self._socket.fileno(), self._accept)

    def _accept(self) -> None:
        for _ in range(MAX_ACCEPTS_PER_TURN):
            try:
                stream, _ = self._socket.accept()
            except (BlockingIOError, ConnectionAbortedError):
                return
            stream.setblocking(False)
            self._on_accept(stream)

    def close(self) -> None:
        self._host.unwatch(self._socket.fileno())
        self._socket.close()
        self._path.unlink(missing_ok=True)
