# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes rmd.log and the output of the workers, in place of supervisor's handlers.

Problem. Opening or writing a file blocks while its disk hangs, and rmd must go on restarting workers.

Rule. A handler only queues its work. Before the loop sleeps, it starts a thread for the queue and waits a moment for
its end. So with a working disk the lines are in their files at once, and rmd has one thread when it forks. Lines that
cannot be written or do not fit into the queue are lost, and that is logged.
"""

from __future__ import annotations

import contextlib
import os
import stat
import threading
from collections import deque
from collections.abc import Callable
from functools import partial
from io import FileIO
from typing import Any

from supervisor import loggers

from ha.apphbd.io.stderr import to_stderr
from ha.lib.whole_file import write_all

FLUSH_S = 0.02
"""How long the loop waits for new lines to be written."""
LAST_LINES_S = 2.0
"""The same before rmd exits or re-executes itself."""

MAX_QUEUED_BYTES = 4 << 20
ENTRY_BYTES = 300
"""The memory that an entry of the queue takes besides its data."""
MAX_TAIL_BYTES = 1000

_tails: dict[str, bytes] = {}
"""The latest output for each file."""


class Writer:
    """Runs blocking calls in order, in a thread that exists only while there are some."""

    def __init__(self) -> None:
        self.clear()

    def clear(self) -> None:
        """Forget all work. A fork must do so, because it may become the next rmd."""
        self._calls: deque[tuple[Callable[[], None], int]] = deque()
        self._problems: deque[str] = deque()
        self._lock = threading.Lock()
        """Guards the queue and `_thread`, and is never held during a call."""
        self._thread: threading.Thread | None = None
        self._queued_bytes = 0
        self._lost = 0
        self._has_news = False

    def add(self, call: Callable[[], None], size: int = 0) -> None:
        """Queue a call. One that writes `size` bytes is dropped if the queue is full."""
        with self._lock:
            if size and self._queued_bytes > MAX_QUEUED_BYTES:
                self._lost += 1
                return
            self._calls.append((call, size + ENTRY_BYTES))
            self._queued_bytes += size + ENTRY_BYTES
        self._has_news = True

    def flush(self, timeout_s: float = FLUSH_S) -> None:
        """Have the queued calls run, and wait for them for a limited time. FLUSH_S is spent only on new ones."""
        if not self._has_news and timeout_s <= FLUSH_S:
            return
        with self._lock:
            if self._thread is None and self._calls:
                thread = threading.Thread(target=self._run, name="log", daemon=True)
                try:
                    thread.start()
                except RuntimeError:
                    return  # out of memory or processes: the next flush tries again
                self._thread = thread
            running = self._thread
        self._has_news = False
        if running is not None:
            running.join(timeout_s)

    def report(self, problem: str) -> None:
        self._problems.append(problem)

    def take_problems(self) -> list[str]:
        """Return the texts about lost lines that are yet to be logged."""
        return [self._problems.popleft() for _ in range(len(self._problems))]

    def _run(self) -> None:
        while (call := self._next()) is not None:
            try:
                call()
            except Exception as error:  # the thread must outlive it, or no line would be written again
                self.report(f"cannot write a log: {error!r}")

    def _next(self) -> Callable[[], None] | None:
        with self._lock:
            if self._calls:
                call, size = self._calls.popleft()
                self._queued_bytes -= size
                return call
            if self._lost:
                self.report(f"{self._lost} log entries were lost, because a disk did not keep up")
            self._thread, self._lost = None, 0
            return None


WRITER = Writer()
os.register_at_fork(after_in_child=WRITER.clear)


class LogFile(loggers.Handler):
    """A log file with the interface of supervisor's RotatingFileHandler. Only the writer's thread touches the file."""

    def __init__(self, filename: str, mode: str = "ab", max_bytes: int = 0, backups: int = 0) -> None:
        super().__init__()
        self._path, self._max_bytes, self._backups = filename, max_bytes, backups
        self._file: FileIO | None = None
        self._reported_error: int | None = None
        _tails.pop(filename, None)
        self.reopen()

    def emit(self, record: Any) -> None:
        is_output = self.fmt == "%(message)s" and isinstance(record.msg, bytes)
        data = record.msg if is_output else (self.fmt % record.asdict()).encode(errors="backslashreplace")
        _tails[self._path] = (_tails.get(self._path, b"") + data)[-MAX_TAIL_BYTES:]
        self._later(partial(self._append, data), len(data))

    def flush(self) -> None:
        """Do nothing, because the file has no buffer."""

    def close(self) -> None:
        self._later(self._close)

    def reopen(self) -> None:
        self.close()
        self._later(partial(self._append, b""))

    def remove(self) -> None:
        self.close()
        self._later(partial(_unless_missing, os.remove, self._path))

    def _later(self, call: Callable[[], None], size: int = 0) -> None:
        WRITER.add(partial(self._attempt, call), size)

    def _attempt(self, call: Callable[[], None]) -> None:
        try:
            call()
        except OSError as error:
            if error.errno != self._reported_error:
                self._reported_error = error.errno
                WRITER.report(f"cannot write {self._path}: {error.strerror}; its lines are lost meanwhile")

    def _append(self, data: bytes) -> None:
        if self._file is None:
            self._file = FileIO(os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o666), "w")
        write_all(self._file.fileno(), data)
        if data and 0 < self._max_bytes <= os.fstat(self._file.fileno()).st_size:
            self._rotate(self._file)

    def _rotate(self, file: FileIO) -> None:
        if not self._backups:
            file.truncate(0)
            return
        self._close()
        names = [self._path, *(f"{self._path}.{number}" for number in range(1, self._backups + 1))]
        for number in reversed(range(self._backups)):
            _unless_missing(os.replace, names[number], names[number + 1])
        self._append(b"")

    def _close(self) -> None:
        file, self._file = self._file, None
        if file is not None:
            file.close()


class Syslog(loggers.SyslogHandler):
    """supervisor's handler for `stdout_syslog`. syslog(3) blocks while the daemon waits for its disk."""

    def emit(self, record: Any) -> None:
        WRITER.add(partial(super().emit, record), len(record.msg))


def last_output(path: str | None) -> str:
    """Return the end of what the latest process with this log file has printed, even if it is not written yet."""
    return _tails.get(path or "", b"").decode("utf-8", "replace")


def write_stderr(line: str) -> None:
    """Write a line to standard error without blocking, also if that is a file."""
    try:
        is_file = stat.S_ISREG(os.fstat(2).st_mode)
    except OSError:
        return  # standard error is closed
    if is_file:
        WRITER.add(partial(to_stderr, line), len(line))
    else:
        to_stderr(line)


def _unless_missing(change: Callable[..., None], *paths: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        change(*paths)
