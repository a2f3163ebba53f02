# SPDX-License-Identifier: GPL-2.0-or-later
"""A command's connections to the nodes. Each leads to one process of `serving`.

Problem. A login and a start of Python cost more than most steps. But a connection that is kept may be dead without
any sign, as after a fencing, and a step whose answer is missing may have run.

Rule. A Ping precedes each call on a kept connection. If it gets no answer, the call goes over a new connection. A call
that has been sent is never sent again. During a silent call, an empty line is sent every few seconds. A machine that
has rebooted then resets the connection, and the call fails without waiting for its timeout.

The caller logs in for each step instead in these cases:

* The node has release 0.4.0 or earlier, or its `ha` does not start.
* The remote shell gives sh a terminal, which would echo and alter the calls.
* The remote shell runs under timeout(1), whose limit is meant for one step.
* A first login is silent until its input and all other connections have ended. The remote shell may collect its input
  or output, or allow only one login at a time. From then on, no connection is kept to any node.
"""

from __future__ import annotations

import contextlib
import os
import shlex
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence

import msgspec

from ha.admin import CONNECTION
from ha.admin.kit.wire import Answer, Call, Ended, Output, Ping, Ready, Wire, encode
from ha.lib.ssh import CONNECTION_LOST
from ha.lib.system_calls import MFD_CLOEXEC, memfd_create

PING_TIMEOUT_S = 5
KEEPALIVE_S = 5
LOGIN_WAIT_S = 15
"""A remote shell that is silent for this long, or for half of the call's timeout, may wait for the end of its input."""
START_TIMEOUT_S = 30
EXIT_WAIT_S = 2

_READY = shlex.quote(encode(Ready()).strip().decode())
_GREET = f"[ ! -t 0 ] || exit 1; echo; echo {_READY}\n".encode()
"""It is one line, so that a terminal's echo of it is not taken for the answer."""
_START = f"exec ha cluster serve {CONNECTION}\n".encode()


class CannotStart(OSError):
    """The remote shell cannot be started on this machine."""


class _Lost(Exception):
    """The connection has ended with this exit code, after printing these messages."""

    def __init__(self, code: int, messages: bytes) -> None:
        super().__init__(code, messages)
        self.code, self.messages = code, messages

    @property
    def is_refusal(self) -> bool:
        """True if a program has exited by itself. Otherwise ssh has failed, or a signal such as Ctrl-C has arrived."""
        return 0 <= self.code < 128


class _Connection:
    """The local process `line`, which runs sh on a node. Methods raise _Lost and TimeoutError."""

    def __init__(self, line: Sequence[str]) -> None:
        with contextlib.ExitStack() as files:
            self._stderr = files.enter_context(open(memfd_create("stderr", MFD_CLOEXEC), "a+b"))
            self._process = subprocess.Popen(line, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._stderr)
            assert self._process.stdin is not None and self._process.stdout is not None
            self._input = files.enter_context(self._process.stdin)
            output = files.enter_context(self._process.stdout)
            self._files = files.pop_all()
        os.set_blocking(self._input.fileno(), False)
        self._wire: Wire[Answer] = Wire(output.fileno(), self._input.fileno(), Answer)

    def log_in(self, timeout_s: float) -> bool:
        """Wait for an answer of sh. Return False if it has not come yet."""
        try:
            self._exchange(_GREET, timeout_s)
        except TimeoutError:
            return False
        return True

    def await_late_login(self, deadline: float) -> None:
        """End the input, and go on waiting for that answer."""
        self.end_input()
        self._receive(deadline)

    def start_server(self, timeout_s: float) -> bool:
        """Replace sh with the process of `serving`. Return False if the node cannot start that."""
        try:
            self._exchange(_START, min(START_TIMEOUT_S, timeout_s))
        except TimeoutError:
            return False
        except _Lost as lost:
            if not lost.is_refusal:
                raise
            return False
        return True

    def is_alive(self, timeout_s: float) -> bool:
        try:
            return self._exchange(encode(Ping()), min(PING_TIMEOUT_S, timeout_s)) == Ready()
        except (_Lost, TimeoutError):
            return False

    def call(self, call: Call, on_output: Callable[[Output], None], timeout_s: float) -> int:
        """Send a call, pass on its output, and return its exit code."""
        deadline = time.monotonic() + timeout_s
        self._send(encode(call), deadline)
        while isinstance(answer := self._receive_with_keepalives(deadline), Output):
            on_output(answer)
        return answer.code if isinstance(answer, Ended) else 0

    def end_input(self) -> None:
        self._input.close()

    def close(self, wait_s: float = 0) -> None:
        self._end_process(wait_s)
        self._files.close()

    def _exchange(self, data: bytes, timeout_s: float) -> Answer:
        deadline = time.monotonic() + timeout_s
        self._send(data, deadline)
        return self._receive(deadline)

    def _send(self, data: bytes, deadline: float) -> None:
        with contextlib.suppress(EOFError):  # the rest of the output has the reason
            self._wire.write(data, deadline)

    def _receive_with_keepalives(self, deadline: float) -> Answer:
        while (due_at := time.monotonic() + KEEPALIVE_S) < deadline:
            try:
                return self._receive(due_at)
            except TimeoutError:
                self._send(b"\n", deadline)
        return self._receive(deadline)

    def _receive(self, deadline: float) -> Answer:
        try:
            return self._wire.receive(deadline)
        except msgspec.MsgspecError as error:
            raise _Lost(CONNECTION_LOST, f"invalid answer: {error}".encode()) from error
        except EOFError as error:
            code = self._end_process(EXIT_WAIT_S)
            self._stderr.seek(0)
            raise _Lost(code, self._stderr.read() + self._wire.skipped()) from error

    def _end_process(self, wait_s: float) -> int:
        self.end_input()
        try:
            return self._process.wait(wait_s)
        except subprocess.TimeoutExpired:
            self._process.kill()
            return self._process.wait()


class Connections:
    """Keeps a connection for each command line that runs sh on a node. Several threads may call at the same time."""

    def __init__(self) -> None:
        self._idle: dict[tuple[str, ...], _Connection] = {}
        self._can_connect: dict[tuple[str, ...], bool] = {}
        """Has no entry before the first successful login."""
        self._stalled: set[tuple[str, ...]] = set()
        """The lines whose first login is late, or has succeeded late. While there is one, no connection is kept."""
        self._lock = threading.Lock()
        """Guards `_idle`."""

    def call(
        self, line: Sequence[str], call: Call, on_output: Callable[[Output], None], timeout_s: float
    ) -> int | None:
        """Send a call, pass on its output, and return its exit code. Raises TimeoutError and CannotStart.

        If the connection fails, the output and the exit code are those of the remote shell. None means that the call
        was not sent, and needs a login of its own.
        """
        try:
            with self._borrowed(tuple(line), timeout_s) as connection:
                return None if connection is None else connection.call(call, on_output, timeout_s)
        except _Lost as lost:
            on_output(Output(lost.messages, is_stderr=True))
            return lost.code or CONNECTION_LOST

    def close(self) -> None:
        """End all connections, and wait briefly for their processes."""
        with self._lock:
            connections, self._idle = self._idle.values(), {}
        for connection in connections:
            connection.end_input()
        deadline = time.monotonic() + EXIT_WAIT_S
        for connection in connections:
            connection.close(deadline - time.monotonic())

    @contextlib.contextmanager
    def _borrowed(self, line: tuple[str, ...], timeout_s: float) -> Iterator[_Connection | None]:
        """Yield a connection that has just answered, or None. After an exception it is closed, as it may be busy."""
        if self._stalled or self._can_connect.get(line) is False or os.path.basename(line[0]) == "timeout":
            yield None
            return
        with contextlib.ExitStack() as cleanup:
            with self._lock:
                connection = self._idle.pop(line, None)
            if connection is not None:
                cleanup.callback(connection.close)
            if connection is None or not connection.is_alive(timeout_s):
                cleanup.close()
                try:
                    connection = _Connection(line)
                except OSError as error:
                    raise CannotStart(error.errno, error.strerror) from error
                cleanup.callback(connection.close)
                if not self._open(line, connection, timeout_s):
                    yield None
                    return
            yield connection
            with self._lock:
                if not self._stalled and self._idle.setdefault(line, connection) is connection:
                    cleanup.pop_all()

    def _open(self, line: tuple[str, ...], connection: _Connection, timeout_s: float) -> bool:
        try:
            is_interactive = self._log_in(line, connection, timeout_s)
        except _Lost as lost:
            if not lost.is_refusal:
                raise
            return False  # a forced command may refuse sh, and still allow the step
        self._can_connect[line] = is_open = is_interactive and connection.start_server(timeout_s)
        return is_open

    def _log_in(self, line: tuple[str, ...], connection: _Connection, timeout_s: float) -> bool:
        """Return False if sh has answered only after the end of its input and of the other connections."""
        deadline = time.monotonic() + timeout_s
        is_first = line not in self._can_connect
        if connection.log_in(min(LOGIN_WAIT_S, timeout_s / 2) if is_first else timeout_s):
            return True
        if not is_first:
            raise TimeoutError
        self._stalled.add(line)
        self.close()
        try:
            connection.await_late_login(deadline)
        except (_Lost, TimeoutError):
            self._stalled.discard(line)  # the node is unreachable, which shows nothing about the remote shell
            raise
        return False
