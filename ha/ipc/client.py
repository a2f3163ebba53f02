# SPDX-License-Identifier: GPL-2.0-or-later
"""A blocking connection to one worker of a node, for programs.

with Connection.open(root, "cib", program="ha") as cib:
    answer = cib.ask(Query(request_id=cib.new_request_id()), timeout_ms=30_000)
"""

from __future__ import annotations

import contextlib
import os
import select
import socket
import time
from collections import deque
from collections.abc import Callable

from ha.ipc import messages
from ha.ipc.frames import FrameError, FrameReader, frame
from ha.ipc.hello import PROTOCOL, Hello, Refused, Welcome
from ha.ipc.limits import CLIENT_READ_BYTES, CONNECT_TIMEOUT_MS, MAX_FRAME_BYTES
from ha.ipc.other_cluster import other_cluster_refusal
from ha.lib.errors import Error
from ha.lib.machine import Message
from ha.root import Root

READ_ONLY_VARIABLE = "HA_ONLY_ASKS"
"""The environment variable that restricts a program to read-only requests. `ha plan` sets it for its commands."""
READ_ONLY_PREFIXES = ("Hello", "Get", "Query", "List", "Watch", "Subscribe")
"""Name prefixes of the message types that change nothing."""

ROOT_PAIR = ("rmd", "apphbd")
"""While either of these daemons runs, a dead worker will be restarted."""
RECONNECT_INTERVAL_S = 0.01
MAX_RESENDS = 3
"""How many restarted workers get the same request again. The limit stops a request that crashes each of them."""

IsProgress = Callable[[Message], bool]


class NotConnected(Error):
    """The worker is not running, closed the connection, or rejected this program. Tools exit with 102."""


class TimedOut(NotConnected):
    """The worker did not reply in time. Tools exit with 124."""


class Rejected(NotConnected):
    """The worker runs, but does not serve this program or its user."""


class Gone(NotConnected):
    """The worker has died. If rmd or apphbd is running, a new worker listens within milliseconds."""


def listens(address: str) -> bool:
    """Return True if a process accepts connections on the unix socket at `address`."""
    probe = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC)
    try:
        probe.connect(address)
    except OSError:
        return False
    finally:
        probe.close()
    return True


class Connection:
    """A program's blocking connection to one worker. It is not thread-safe."""

    def __init__(self, stream: socket.socket, welcome_timeout_ms: int, program: str, worker: str) -> None:
        self.worker = worker
        self._socket = stream
        self._reopen: Callable[[], Connection] | None = None
        self._reader = FrameReader(MAX_FRAME_BYTES)
        self._arrived: deque[Message] = deque()
        self._requests = 0
        self._identity = f"{program}-{os.getpid()}-{time.time_ns():x}-{os.urandom(3).hex()}"
        self.send(Hello(protocol=PROTOCOL, kind="program", name=program))
        reply = self.receive(welcome_timeout_ms)
        if not isinstance(reply, Welcome):
            raise NotConnected(
                f"unexpected reply {type(reply).__name__} from {worker}: it may belong to another release"
            )
        self.node = reply.node

    @classmethod
    def open(cls, root: Root, worker: str, *, program: str, timeout_ms: int = CONNECT_TIMEOUT_MS) -> Connection:
        """Connect to a worker. Raises NotConnected with a message for the operator.

        While the worker is being restarted, the connection is retried until the timeout. Otherwise an agent that calls
        a tool at that moment would fail its resource.
        """
        if refusal := other_cluster_refusal():
            raise NotConnected(str(refusal)) from refusal
        deadline = time.monotonic() + timeout_ms / 1000
        while True:
            try:
                link = cls._connect(root.socket_address(worker), worker, program, timeout_ms)
                link._reopen = lambda: cls.open(root, worker, program=program, timeout_ms=timeout_ms)
                return link
            except Gone:
                if time.monotonic() > deadline or not any(listens(root.socket_address(one)) for one in ROOT_PAIR):
                    raise
                time.sleep(RECONNECT_INTERVAL_S)

    @classmethod
    def _connect(cls, path: str, worker: str, program: str, timeout_ms: int) -> Connection:
        stream = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC)
        stream.settimeout(timeout_ms / 1000)
        try:
            stream.connect(path)
            return cls(stream, timeout_ms, program, worker)
        except (FileNotFoundError, ConnectionRefusedError) as error:
            stream.close()
            kind = NotConnected if isinstance(error, FileNotFoundError) else Gone
            raise kind(f"the cluster is not running on this node: no {worker} at {path}") from error
        except PermissionError as error:
            stream.close()
            if READ_ONLY_VARIABLE in os.environ:
                raise NotConnected(f"the {worker} of the running cluster is not available under 'ha plan'") from error
            raise NotConnected(
                f"no permission to connect to {worker} ({path}): ", "run as root or as a member of group haclient"
            ) from error
        except OSError as error:
            stream.close()
            raise NotConnected(f"cannot connect to {worker} at {path}: {error}") from error
        except NotConnected:
            stream.close()
            raise

    def __enter__(self) -> Connection:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def close(self) -> None:
        self._socket.close()

    def fileno(self) -> int:
        """Return the socket's descriptor, for select(). When it is readable, receive() may find a message."""
        return self._socket.fileno()

    def new_request_id(self) -> str:
        """Return a request id that is unique across all programs and nodes."""
        self._requests += 1
        return f"{self._identity}-{self._requests}"

    def send(self, message: Message) -> None:
        """Send a message. Raises NotConnected."""
        if READ_ONLY_VARIABLE in os.environ and not type(message).__name__.startswith(READ_ONLY_PREFIXES):
            raise NotConnected(
                f"this command cannot be planned: it does not edit the CIB, and {self.worker} of the running cluster "
                "would execute it immediately"
            )
        try:
            self._socket.sendall(frame(messages.encode(message), MAX_FRAME_BYTES))
        except FrameError:
            raise
        except OSError as error:
            if isinstance(error, ConnectionError):
                self._raise_unread_rejection()
            raise Gone(f"{self.worker} closed the connection: {error}") from error

    def receive(self, timeout_ms: int) -> Message:
        """Return the next message. Raises TimedOut, or NotConnected if the worker disconnected or sent invalid data."""
        deadline = time.monotonic() + timeout_ms / 1000
        while not self._arrived:
            left = deadline - time.monotonic()
            if left <= 0 or not select.select([self._socket], [], [], left)[0]:
                raise TimedOut(f"no answer from {self.worker} within {timeout_ms} ms")
            self._read()
        message = self._arrived.popleft()
        self._raise_if_rejection(message)
        return message

    def _read(self) -> None:
        """Read once from the socket, and queue the complete messages. Raises NotConnected."""
        try:
            data = self._socket.recv(CLIENT_READ_BYTES)
            if not data:
                raise Gone(f"{self.worker} closed the connection")
            self._arrived.extend(messages.decode(body) for body in self._reader.feed(data))
        except OSError as error:
            raise Gone(f"{self.worker} closed the connection: {error}") from error
        except (FrameError, ValueError) as error:
            raise NotConnected(f"{self.worker}: {error}") from error

    def _raise_unread_rejection(self) -> None:
        """Raise Rejected if the worker has closed the connection because it rejected an earlier request."""
        with contextlib.suppress(Gone):  # the end of the data; the caller reports the closed connection
            while select.select([self._socket], [], [], 0)[0]:
                self._read()
        for message in self._arrived:
            self._raise_if_rejection(message)

    def _raise_if_rejection(self, message: Message) -> None:
        if isinstance(message, Refused):
            raise Rejected(f"{self.worker} rejected the connection: {message.reason}")

    def ask(self, request: Message, timeout_ms: int, is_progress: IsProgress | None = None) -> Message:
        """Send a request and return the reply with the same request_id, or the next message if it has no id.

        Other messages that arrive meanwhile are kept for receive(). A reply for which `is_progress` is true only
        restarts the timeout.
        """
        self.send(request)
        wanted = getattr(request, "request_id", None)
        deadline = time.monotonic() + timeout_ms / 1000
        passed: list[Message] = []
        try:
            while True:
                left_ms = max(0, int((deadline - time.monotonic()) * 1000))
                message = self.receive(left_ms)
                if wanted is not None and getattr(message, "request_id", None) != wanted:
                    passed.append(message)
                elif is_progress is not None and is_progress(message):
                    deadline = time.monotonic() + timeout_ms / 1000
                else:
                    return message
        finally:
            self._arrived.extendleft(reversed(passed))

    def ask_with_retry(self, request: Message, timeout_ms: int, is_progress: IsProgress | None = None) -> Message:
        """Send a request and return its reply; if the worker dies first, resend it to the restarted worker.

        Use it only for requests that are idempotent, or that the worker deduplicates by their id.
        """
        for _ in range(MAX_RESENDS):
            try:
                return self.ask(request, timeout_ms, is_progress)
            except Gone:
                self._reconnect()
        return self.ask(request, timeout_ms, is_progress)

    def _reconnect(self) -> None:
        """Connect to the restarted worker. Requests that the dead worker left unanswered get no reply."""
        assert self._reopen is not None, "made by open"
        self.close()
        other = self._reopen()
        self._socket, self._reader, self._arrived = other._socket, other._reader, other._arrived
