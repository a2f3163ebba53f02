# SPDX-License-Identifier: GPL-2.0-or-later
"""The shell adapter for TLS channels. Threads load the library, read the key and resolve names."""

from __future__ import annotations

import ctypes
import signal
import socket
from functools import partial
from pathlib import Path

from ha.lib.environment.settings import TLS_PRIORITIES, setting
from ha.remote.io import gnutls
from ha.remote.io.key import KeyFileError, key_path, read_key
from ha.remote.io.opening import Address, Opening
from ha.remote.io.stream import Stream
from ha.remote.model.channel import Close, Data, Done, Exit, Failed, Open, Opened, Read, Write
from ha.shell.loop import Loop
from ha.shell.threads import Threads

RESOLVER_THREADS = 16
MAX_PORT = 65_535


class ChannelAdapter:
    """Serves the requests of `ha.remote.model.channel`. `library` is the file name of GnuTLS."""

    requests: tuple[type, ...] = (Open, Read, Write, Close, Exit)

    def __init__(self, library: str = gnutls.LIBRARY) -> None:
        self._library_name = library
        self._channels: dict[int, Opening | Stream] = {}
        self._lookups: dict[str, list[tuple[Opening, ctypes.CDLL, bytes]]] = {}
        """The names that are being resolved, with the channels that wait for each. Retries share one lookup."""

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._resolvers = Threads("resolver", RESOLVER_THREADS, loop.call_threadsafe)

    def execute(self, operation: str, request: object) -> None:
        match request:
            case Open():
                self._open(operation, request)
                return
            case Read(channel):
                self._read(operation, channel)
                return
            case Write(channel, records):
                if isinstance(stream := self._channels.get(channel), Stream):
                    stream.write(records)
                else:
                    assert stream is None, f"a Write before channel {channel} is open"
            case Close(channel):
                if (closed := self._channels.pop(channel, None)) is not None:
                    closed.close()
            case Exit():
                signal.raise_signal(signal.SIGTERM)  # the shell's clean shutdown
            case _:
                raise AssertionError(f"connectd was asked for {request!r}")
        self._loop.finish(operation, Done())

    def close(self) -> None:
        while self._channels:
            self._channels.popitem()[1].close()
        self._resolvers.close()

    def _read(self, operation: str, channel: int) -> None:
        stream = self._channels.get(channel)
        assert not isinstance(stream, Opening), f"a Read before channel {channel} is open"
        if stream is None:
            self._loop.finish(operation, Failed("closed", "the connection is closed"))
        else:
            stream.read(partial(self._finish, operation, channel))

    def _finish(self, operation: str, channel: int, outcome: Stream | Data | Failed) -> None:
        if isinstance(outcome, Stream):
            self._channels[channel] = outcome
        elif isinstance(outcome, Failed):
            self._channels.pop(channel, None)
        self._loop.finish(operation, Opened() if isinstance(outcome, Stream) else outcome)

    # The steps of an Open before there is a socket -------------------------------------------------------------------

    def _open(self, operation: str, request: Open) -> None:
        assert request.channel not in self._channels, request
        opening = Opening(self._loop, request, partial(self._finish, operation, request.channel))
        self._channels[request.channel] = opening
        if 0 < request.port <= MAX_PORT:
            prepare = partial(_prepare, self._library_name, key_path(self._loop.root))
            self._loop.threads.run(prepare, partial(self._on_prepared, opening))
        else:
            opening.fail(Failed("resolve", f"invalid port {request.port}: expected 1 to {MAX_PORT}"))

    def _on_prepared(self, opening: Opening, outcome: object) -> None:
        if isinstance(outcome, OSError):
            opening.fail(Failed("key" if isinstance(outcome, KeyFileError) else "library", str(outcome)))
            return
        assert isinstance(outcome, tuple)
        library, key = outcome
        host = opening.request.host
        try:
            addresses = _resolve(host, socket.AI_NUMERICHOST)
        except OSError:
            if host not in self._lookups:
                self._resolvers.run(partial(_resolve, host), partial(self._on_resolved, host))
            waiting = [each for each in self._lookups.get(host, ()) if each[0].is_pending]
            self._lookups[host] = [*waiting, (opening, library, key)]
        else:
            _connect(opening, library, key, addresses, self._priorities())

    def _on_resolved(self, host: str, outcome: object) -> None:
        for opening, library, key in self._lookups.pop(host):
            if isinstance(outcome, OSError):
                opening.fail(Failed("resolve", f"cannot resolve {host!r}: {outcome.strerror}"))
            else:
                assert isinstance(outcome, list)
                _connect(opening, library, key, outcome, self._priorities())

    def _priorities(self) -> str:
        return setting(self._loop.root, TLS_PRIORITIES) or gnutls.DEFAULT_PRIORITIES


def _prepare(library_name: str, key_file: Path) -> tuple[ctypes.CDLL, bytes]:
    """Return GnuTLS and the key, which is read for each connection. Raises LibraryError, KeyFileError."""
    return gnutls.load(library_name), read_key(key_file)


def _resolve(host: str, flags: int = 0) -> list[Address]:
    """Return the host's addresses in the system's order of preference. Raises OSError."""
    try:
        found = socket.getaddrinfo(host, None, type=socket.SOCK_STREAM, flags=flags)
    except UnicodeError as error:
        raise socket.gaierror(socket.EAI_NONAME, "invalid host name") from error
    return list(dict.fromkeys((family, address) for family, _, _, _, address in found))


def _connect(opening: Opening, library: ctypes.CDLL, key: bytes, addresses: list[Address], priorities: str) -> None:
    if not opening.is_pending:
        return
    try:
        session = gnutls.Session(library, key, priorities)
    except gnutls.LibraryError as error:
        opening.fail(Failed("library", str(error)))
    else:
        opening.connect(session, addresses)
