# SPDX-License-Identifier: GPL-2.0-or-later
"""Servers on loopback for connectd's TLS adapter, and a loop that drives the adapter as the shell does."""

import contextlib
import ctypes
import itertools
import socket
import threading
from ctypes import byref, c_size_t, c_void_p

from ha.remote.io import gnutls
from ha.remote.io.adapter import ChannelAdapter
from ha.remote.model.channel import Data, Open, Read
from ha.shell.loop import Loop

TIMEOUT_MS = 20_000
SERVER = 1
KEY_CALLBACK = ctypes.CFUNCTYPE(ctypes.c_int, c_void_p, ctypes.c_char_p, c_void_p)


def why_no_gnutls():
    try:
        gnutls.load()
    except gnutls.LibraryError as error:
        return str(error)
    return ""


class Driver:
    """Executes requests on a ChannelAdapter, and polls its loop until they finish."""

    def __init__(self, root, adapter=None):
        self.loop = Loop("connectd", root)
        self.adapter = adapter or ChannelAdapter()
        self.adapter.open(self.loop)
        self.outcomes = {}
        self._operations = itertools.count()

    def begin(self, request):
        operation = str(next(self._operations))
        self.adapter.execute(operation, request)
        return operation

    def turn(self):
        self.loop.poll(self.loop.now() + 20)
        while self.loop.events:
            finished = self.loop.events.popleft()
            assert finished.operation not in self.outcomes, f"finished twice: {finished}"
            self.outcomes[finished.operation] = finished.outcome

    def wait(self, operation):
        deadline = self.loop.now() + TIMEOUT_MS
        while operation not in self.outcomes:
            assert self.loop.now() < deadline, "the request did not finish"
            self.turn()
        return self.outcomes[operation]

    def do(self, request):
        return self.wait(self.begin(request))

    def open(self, port, channel=1, host="127.0.0.1", timeout_ms=TIMEOUT_MS):
        return self.do(Open(channel, host, port, timeout_ms))

    def read(self, size, channel=1):
        data = bytearray()
        while len(data) < size:
            outcome = self.do(Read(channel))
            assert isinstance(outcome, Data), outcome
            data += outcome.data
        return bytes(data)

    def close(self):
        self.adapter.close()
        self.loop.close()


@contextlib.contextmanager
def serving(handle, host="127.0.0.1"):
    """Yield the port of a server that calls `handle` with its first connection, in a thread."""

    def accept():
        with contextlib.suppress(OSError), listener.accept()[0] as connection:  # the client may hang up at any time
            handle(connection)

    with socket.create_server((host, 0), family=socket.AF_INET6 if ":" in host else socket.AF_INET) as listener:
        threading.Thread(target=accept, daemon=True).start()
        yield listener.getsockname()[1]
        listener.shutdown(socket.SHUT_RDWR)


class PskPeer:
    """The server's side of a session, on a blocking socket. Raises OSError if the session fails."""

    def __init__(self, connection, key, priorities="NORMAL:+DHE-PSK:+PSK"):
        self.socket = connection
        self.identity = None
        self._key = key
        self._library = library = gnutls.load()
        self._session, credentials = c_void_p(), c_void_p()
        self._callback = KEY_CALLBACK(self._find_key)
        library.gnutls_init(byref(self._session), SERVER | gnutls.NO_SIGNAL)
        library.gnutls_psk_allocate_server_credentials(byref(credentials))
        library.gnutls_psk_set_server_credentials_function(credentials, self._callback)
        library.gnutls_credentials_set(self._session, gnutls.CREDENTIALS_PSK, credentials)
        library.gnutls_priority_set_direct(self._session, priorities.encode(), None)
        library.gnutls_transport_set_int2(self._session, connection.fileno(), connection.fileno())
        self._checked(library.gnutls_handshake(self._session))

    def _find_key(self, session, identity, datum):
        self.identity = identity
        allocate = ctypes.CDLL(None).malloc  # GnuTLS frees the key
        allocate.restype = c_void_p
        copy = allocate(c_size_t(len(self._key)))
        ctypes.memmove(copy, self._key, len(self._key))
        key = gnutls.Datum.from_address(datum)
        key.data, key.size = copy, len(self._key)
        return 0

    def _checked(self, code):
        if code < 0:
            raise OSError(self._library.gnutls_strerror(code).decode())
        return code

    def receive(self):
        """Return the data of one record, or b"" after the client's closing alert."""
        buffer = ctypes.create_string_buffer(gnutls.RECORD_BYTES)
        size = self._checked(self._library.gnutls_record_recv(self._session, buffer, len(buffer)))
        return buffer.raw[:size]

    def send(self, data):
        for start in range(0, len(data), gnutls.RECORD_BYTES):
            record = data[start : start + gnutls.RECORD_BYTES]
            self._checked(self._library.gnutls_record_send(self._session, record, len(record)))

    def echo(self):
        while record := self.receive():
            self.send(record)
