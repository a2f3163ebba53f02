# SPDX-License-Identifier: GPL-2.0-or-later
"""The Python client of apphbd, with which a program of any user has itself monitored.

    with Application.register(Root.choose(), "backup", "nightly", interval_ms=60_000) as application:
        for file in files:
            copy(file)
            application.beat()

Leaving the block normally ends the monitoring. If the program dies in the block, or sends no heartbeat within the
interval, apphbd reports a failure to rmd, `ha apphb watch` and all other subscribers. The client uses Heartbeat's
classic protocol, whose socket is open to every user.
"""

from __future__ import annotations

import errno
import os
import select
import socket
import time
from types import TracebackType

from msgspec import Struct

from ha.apphbd.model.applications import ANSWER_BYTES, SOCKET, ProtocolError, encode, error_of
from ha.apphbd.msg import AppBeat, AppBoot, AppInterval, AppRequest, AppUnregister, AppWarn, Register
from ha.ipc.client import NotConnected
from ha.root import Root

ANSWER_TIMEOUT_S = 5.0
AGAIN_TIMEOUT_S = 1.0
"""The timeout for each answer when a heartbeat has to register the program again."""

PATIENCE_S = 10.0
"""After this long without an apphbd, `beat` raises NotConnected. A restart of apphbd takes one or two seconds."""
RETRY_S = 0.02
"""The pause between two attempts to reach a restarting apphbd."""


class Refused(Exception):
    """apphbd has rejected a request. `error` is the errno."""

    def __init__(self, request: AppRequest, error: int) -> None:
        super().__init__(f"apphbd rejected {type(request).__name__}: {os.strerror(error)}")
        self.error = error


class _Settings(Struct, frozen=True):
    """The settings that the program sends each time it registers."""

    name: str
    instance: str
    interval_ms: int
    warntime_ms: int
    reset: bool

    def requests(self) -> list[AppRequest]:
        requests: list[AppRequest] = [
            Register(name=self.name, instance=self.instance, pid=os.getpid(), uid=os.geteuid(), gid=os.getegid()),
            AppInterval(interval_ms=self.interval_ms),
        ]
        if self.warntime_ms:
            requests.append(AppWarn(warntime_ms=self.warntime_ms))
        if self.reset:
            requests.append(AppBoot(reset=True))
        return requests


class Application:
    """A program's registration with apphbd. If apphbd restarts, the next heartbeat renews it. Not thread-safe."""

    def __init__(self, root: Root, settings: _Settings) -> None:
        self._path = str(root.path(SOCKET))
        self._settings = settings
        self._link: socket.socket | None = None
        self._lost_at_s: float | None = None

    @classmethod
    def register(
        cls, root: Root, name: str, instance: str, *, interval_ms: int, warntime_ms: int = 0, reset: bool = False
    ) -> Application:
        """Register this process with apphbd. Raises NotConnected or Refused.

        The program has failed after `interval_ms` without a heartbeat, and is reported as late after `warntime_ms` (0:
        never). With `reset`, its failure resets the node; only root may request that.
        """
        application = cls(root, _Settings(name, instance, interval_ms, warntime_ms, reset))
        application._open(ANSWER_TIMEOUT_S)
        return application

    def beat(self) -> None:
        """Send a heartbeat. This does not wait, unless apphbd has restarted: then each answer may take up to a second.

        Raises NotConnected once apphbd has been unreachable for PATIENCE_S. Later calls still try to reconnect.
        """
        if self._link is not None:
            try:
                self._link.sendall(encode(AppBeat()))
                return
            except OSError:
                self._disconnect()
        self._register_again()

    def stay_registered(self) -> None:
        """Register again if apphbd has restarted, without sending a heartbeat. Raises like `beat`.

        Call this during long waits, or when relaying the heartbeats of another process. The deadline restarts with a
        new registration.
        """
        if self._link is not None:
            poll = select.poll()
            poll.register(self._link, select.POLLIN)
            if not poll.poll(0):  # apphbd only sends answers, so a readable socket means EOF
                return
            self._disconnect()
        self._register_again()

    def unregister(self) -> None:
        """End the monitoring. Raises NotConnected if no apphbd can be reached within ANSWER_TIMEOUT_S."""
        try:
            self._ask(AppUnregister())
        except NotConnected:  # apphbd has restarted, and would report this program's exit as a failure
            self._disconnect()
            self._await_successor()
            self._ask(AppUnregister())
        self._disconnect()

    def _await_successor(self) -> None:
        until_s = time.monotonic() + ANSWER_TIMEOUT_S
        while self._link is None:
            try:
                self._open(ANSWER_TIMEOUT_S)
            except NotConnected:
                if time.monotonic() >= until_s:
                    raise
                time.sleep(RETRY_S)

    def _register_again(self) -> None:
        now_s = time.monotonic()
        try:
            self._open(AGAIN_TIMEOUT_S)
        except NotConnected:
            if self._lost_at_s is None:
                self._lost_at_s = now_s
            if now_s - self._lost_at_s >= PATIENCE_S:
                raise

    def _open(self, timeout_s: float) -> None:
        link = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC)
        link.settimeout(timeout_s)
        self._link = link
        try:
            link.connect(self._path)
            for request in self._settings.requests():
                self._ask(request)
        except OSError as error:
            self._disconnect()
            raise NotConnected(f"cannot connect to apphbd at {self._path}: {error.strerror or error}") from error
        except BaseException:
            self._disconnect()
            raise
        self._lost_at_s = None

    def _disconnect(self) -> None:
        if self._link is not None:
            self._link.close()
            self._link = None

    def _ask(self, request: AppRequest) -> None:
        if self._link is None:
            raise NotConnected("the connection to apphbd is lost")
        try:
            data = encode(request)
        except ValueError as error:
            raise Refused(request, errno.EINVAL) from error
        try:
            self._link.sendall(data)
            answer = self._answer(self._link)
            refusal = error_of(answer)
        except (OSError, ProtocolError) as error:
            raise NotConnected(f"apphbd at {self._path}: {error}") from error
        if refusal:
            raise Refused(request, refusal)

    @staticmethod
    def _answer(link: socket.socket) -> bytes:
        answer = b""
        while len(answer) < ANSWER_BYTES:
            data = link.recv(ANSWER_BYTES - len(answer))
            if not data:
                raise ConnectionResetError("connection closed")
            answer += data
        return answer

    def __enter__(self) -> Application:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Unregister. After an exception, disconnect instead, which apphbd reports as a failure."""
        if kind is None:
            self.unregister()
        else:
            self._disconnect()
