# SPDX-License-Identifier: GPL-2.0-or-later
"""A client of Heartbeat's API at the register socket, for commands such as cl_status."""

from __future__ import annotations

import os
import socket
import time

from ha.heartbeat.model.api import FAILED, HEADER, MAGIC, MAX_API_MESSAGE_BYTES, MORE, OK, REQUEST, RESPONSE
from ha.heartbeat.model.wire import Fields, WireError, decode_delivered, encode_unsigned
from ha.root import Root

REGISTER = "/run/heartbeat/register"


class ApiError(Exception):
    """A request to heartbeat has failed. The text gives the cause."""


class NotRunning(ApiError):
    """heartbeat is not listening at the register socket, or has closed the connection."""


class ApiTimeout(ApiError):
    """heartbeat did not answer in time."""


class Refused(ApiError):
    """heartbeat has rejected the request as invalid or not permitted, or has no answer to it."""


class ApiClient:
    """A signed-on connection to heartbeat: `with ApiClient(root) as heartbeat: heartbeat.ask("nodelist")`.

    An empty `name` signs on as a casual (unnamed) client. Raises ApiError.
    """

    def __init__(self, root: Root, name: str = "", timeout_ms: int = 5_000) -> None:
        self._name = name or str(os.getpid())
        self._timeout_ms = timeout_ms
        self._received = bytearray()
        self._stream = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC)
        self._stream.settimeout(timeout_ms / 1000)
        try:
            self._stream.connect(str(root.path(REGISTER)))
            self.signon = self.ask("signon")[0]
        except PermissionError as error:
            self._stream.close()
            raise ApiError(f"cannot connect to heartbeat at {root.path(REGISTER)}: permission denied") from error
        except OSError as error:
            self._stream.close()
            raise NotRunning(f"Heartbeat is not running: {root.path(REGISTER)}: {error.strerror}") from error
        except ApiError:
            self._stream.close()
            raise

    def __enter__(self) -> ApiClient:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def close(self) -> None:
        self._stream.close()

    def ask(self, reqtype: str, timeout_ms: int = 0, **fields: str) -> list[Fields]:
        """Send a request and return all messages of its response. Raises Refused, ApiTimeout or NotRunning."""
        request = [
            ("t", REQUEST),
            ("reqtype", reqtype),
            ("from_id", self._name),
            ("pid", str(os.getpid())),
            ("uid", str(os.getuid())),
            ("gid", str(os.getgid())),
            *fields.items(),
        ]
        self.send(Fields(request))
        deadline = time.monotonic() + (timeout_ms or self._timeout_ms) / 1000
        answers: list[Fields] = []
        while True:
            answer = self.receive(deadline)
            if reqtype == "clientstatus" and answer.text("t") == "respond-cstatus":
                return [answer]  # it comes as a message of its own
            if answer.text("t") != RESPONSE or answer.text("reqtype") != reqtype:
                continue  # an event
            if answer.text("result") not in (OK, MORE):
                raise Refused(answer.text("failreason", FAILED))
            answers.append(answer)
            if answer.text("result") == OK:
                return answers

    def send(self, message: Fields) -> None:
        data = encode_unsigned(message)
        self._stream.settimeout(self._timeout_ms / 1000)
        try:
            self._stream.sendall(HEADER.pack(len(data), MAGIC) + data)
        except TimeoutError as error:
            raise ApiTimeout(f"heartbeat has not read the request within {self._timeout_ms} ms") from error
        except OSError as error:
            raise NotRunning(f"heartbeat closed the connection: {error.strerror}") from error

    def receive(self, deadline: float) -> Fields:
        """Return the next event or response message, waiting until `deadline` by time.monotonic().

        After ApiTimeout, a partly received message is kept for the next call.
        """
        length, magic = HEADER.unpack(self._first(HEADER.size, deadline))
        if magic != MAGIC or length > MAX_API_MESSAGE_BYTES:
            raise ApiError("the process at the register socket does not use the Heartbeat API")
        message = self._first(HEADER.size + length, deadline)[HEADER.size :]
        del self._received[: HEADER.size + length]
        try:
            return decode_delivered(message)
        except WireError as error:
            raise ApiError(f"invalid message from heartbeat: {error}") from error

    def _first(self, length: int, deadline: float) -> bytes:
        while len(self._received) < length:
            left_s = deadline - time.monotonic()
            if left_s <= 0:
                raise ApiTimeout("timed out waiting for heartbeat")
            self._stream.settimeout(left_s)
            try:
                data = self._stream.recv(65536)
            except TimeoutError as error:
                raise ApiTimeout("timed out waiting for heartbeat") from error
            except OSError as error:
                raise NotRunning(f"heartbeat closed the connection: {error.strerror}") from error
            if not data:
                raise NotRunning("heartbeat closed the connection")
            self._received += data
        return bytes(self._received[:length])
