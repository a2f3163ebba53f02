# SPDX-License-Identifier: GPL-2.0-or-later
"""A blocking connection to one worker of a node, for programs.

with Connection.open(root, "cib", program="ha") as cib:
    answer = cib.ask(Query(request_id=cib.new_request_id()), timeout_ms=30_000)
"""

from __future__ import annotations

import os
import select
import socket
import time
from collections import deque
from collections.abc import Callable
from types import TracebackType

from ha.ipc import codec
from ha.ipc.frames import FrameError, FrameReader, frame
from ha.ipc.hello import PROTOCOL, Hello, Refused, Welcome
from ha.ipc.limits import CLIENT_READ_BYTES, CONNECT_TIMEOUT_MS, MAX_FRAME_BYTES
from ha.machine import Message
from ha.root import Root

ONLY_ASKS = "HA_ONLY_ASKS"
"""In the environment of a program that must change nothing of the running cluster: `ha plan` says so to commands."""
QUESTIONS = ("Hello", "Get", "Query", "List", "Watch", "Subscribe")
"""How messages begin that change nothing."""

ROOT_PAIR = ("rmd", "apphbd")
"""While one of them lives, a worker that has died is started again."""
REDIAL_S = 0.01
MAX_SUCCESSORS = 3
"""So many are asked the same once more: a request that kills them all must end."""


class NotConnected(Exception):
    """The worker is not there, hung up, or does not let this program in. Tools exit with 102."""


class TimedOut(NotConnected):
    """No answer came in time. Tools exit with 124."""


class Gone(NotConnected):
    """The worker has died. Where the root pair lives, its successor listens within milliseconds."""


def listens(address: str) -> bool:
    """Whether somebody has this socket open."""
    probe = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC)
    try:
        probe.connect(address)
    except OSError:
        return False
    finally:
        probe.close()
    return True


class Connection:
    """One program's link to one worker. Not for threads."""

    def __init__(self, stream: socket.socket, welcome_timeout_ms: int, program: str, worker: str) -> None:
        self.worker = worker
        self._socket = stream
        self._successor: Callable[[], Connection] | None = None
        self._reader = FrameReader(MAX_FRAME_BYTES)
        self._arrived: deque[Message] = deque()
        self._requests = 0
        self._identity = f"{program}-{os.getpid()}-{time.time_ns():x}-{os.urandom(3).hex()}"
        self.send(Hello(protocol=PROTOCOL, kind="program", name=program))
        reply = self.receive(welcome_timeout_ms)
        if isinstance(reply, Refused):
            raise NotConnected(f"{worker} rejected the connection: {reply.reason}")
        if not isinstance(reply, Welcome):
            raise NotConnected(
                f"unexpected reply {type(reply).__name__} from {worker}: it may belong to another release"
            )
        self.node = reply.node

    @classmethod
    def open(cls, root: Root, worker: str, *, program: str, timeout_ms: int = CONNECT_TIMEOUT_MS) -> Connection:
        """Raises NotConnected with a sentence for the operator.

        An agent may ask in the moment in which the worker is replaced: that must not fail its resource.
        """
        deadline = time.monotonic() + timeout_ms / 1000
        while True:
            try:
                link = cls._dial(root.socket_address(worker), worker, program, timeout_ms)
                link._successor = lambda: cls.open(root, worker, program=program, timeout_ms=timeout_ms)
                return link
            except Gone:
                if time.monotonic() > deadline or not any(listens(root.socket_address(one)) for one in ROOT_PAIR):
                    raise
                time.sleep(REDIAL_S)

    @classmethod
    def _dial(cls, path: str, worker: str, program: str, timeout_ms: int) -> Connection:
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
            if ONLY_ASKS in os.environ:
                raise NotConnected(f"the {worker} of the running cluster is not available under 'ha plan'") from error
            raise NotConnected(
                f"no permission to connect to {worker} ({path}): run as root or as a member of group haclient"
            ) from error
        except OSError as error:
            stream.close()
            raise NotConnected(f"cannot connect to {worker} at {path}: {error}") from error
        except NotConnected:
            stream.close()
            raise

    def __enter__(self) -> Connection:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def close(self) -> None:
        self._socket.close()

    def fileno(self) -> int:
        """For select: readable when receive() may find something."""
        return self._socket.fileno()

    def new_request_id(self) -> str:
        """Never used before by any program on any node."""
        self._requests += 1
        return f"{self._identity}-{self._requests}"

    def send(self, message: Message) -> None:
        """Raises NotConnected."""
        if ONLY_ASKS in os.environ and not type(message).__name__.startswith(QUESTIONS):
            raise NotConnected(
                f"this command cannot be planned: it does not edit the CIB, and {self.worker} of the running cluster "
                "would execute it immediately"
            )
        try:
            self._socket.sendall(frame(codec.encode(message), MAX_FRAME_BYTES))
        except FrameError:
            raise
        except OSError as error:
            raise Gone(f"{self.worker} closed the connection: {error}") from error

    def receive(self, timeout_ms: int) -> Message:
        """The next message. Raises TimedOut, or NotConnected when the worker hung up or spoke nonsense."""
        deadline = time.monotonic() + timeout_ms / 1000
        while not self._arrived:
            left = deadline - time.monotonic()
            if left <= 0 or not select.select([self._socket], [], [], left)[0]:
                raise TimedOut(f"no answer from {self.worker} within {timeout_ms} ms")
            try:
                data = self._socket.recv(CLIENT_READ_BYTES)
                if not data:
                    raise Gone(f"{self.worker} closed the connection")
                self._arrived.extend(codec.decode(body) for body in self._reader.feed(data))
            except OSError as error:
                raise Gone(f"{self.worker} closed the connection: {error}") from error
            except (FrameError, ValueError) as error:
                raise NotConnected(f"{self.worker}: {error}") from error
        return self._arrived.popleft()

    def ask(self, request: Message, timeout_ms: int) -> Message:
        """Send a request and return the message that answers it: the one with the same request_id, if it has one.

        Other messages that come meanwhile are kept for receive().
        """
        self.send(request)
        wanted = getattr(request, "request_id", None)
        deadline = time.monotonic() + timeout_ms / 1000
        passed: list[Message] = []
        try:
            while True:
                left_ms = max(0, int((deadline - time.monotonic()) * 1000))
                message = self.receive(left_ms)
                if wanted is None or getattr(message, "request_id", None) == wanted:
                    return message
                passed.append(message)
        finally:
            self._arrived.extendleft(reversed(passed))

    def ask_patiently(self, request: Message, timeout_ms: int) -> Message:
        """The same, for a request that may be done twice, or whose id tells that it is done.

        A worker that dies over it has a successor within milliseconds, which is asked again.
        """
        for _ in range(MAX_SUCCESSORS):
            try:
                return self.ask(request, timeout_ms)
            except Gone:
                self._turn_to_successor()
        return self.ask(request, timeout_ms)

    def _turn_to_successor(self) -> None:
        """What was asked of its predecessor and has not been answered never will be."""
        assert self._successor is not None, "made by open"
        self.close()
        other = self._successor()
        self._socket, self._reader, self._arrived = other._socket, other._reader, other._arrived
