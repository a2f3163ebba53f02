# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes to the log files and to syslog. I/O threads do the writing, so a full or slow disk never blocks the loop.

Before each batch, the inode of a file is compared with that of its path. A rotated file is then reopened.
"""

from __future__ import annotations

import errno
import os
import socket
import stat
import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ha.ipc.disks import HANGS, WRITE_TIMEOUT_MS, failure_note, recovery_note
from ha.ipc.log_limits import Trouble
from ha.lib.machine import Instant, Note
from ha.logd.model import ReopenFiles, Target, Write, Written
from ha.shell.loop import Loop

LAST_LINES_S = 1.0
"""How long a stopping logd waits for writes in flight."""
SYSLOG_TIMEOUT_S = 1.0


class File:
    """An append-only log file that is reopened when it has been renamed or removed.

    If `is_private` returns True when the file is opened, only its owner keeps access to it.
    """

    def __init__(self, path: Path, mode: int, is_private: Callable[[], bool] = lambda: False) -> None:
        self.path = path
        self._mode = mode
        self._is_private = is_private
        self._descriptor = -1
        self._lock = threading.Lock()

    def write(self, lines: tuple[str, ...]) -> Written:
        """Append the lines. Raises OSError; some lines may then have been written, but never a partial line."""
        data = "".join(f"{line}\n" for line in lines).encode("utf-8", "backslashreplace")
        with self._lock:
            self._open()
            start = os.fstat(self._descriptor).st_size
            try:
                self._write_all(data)
            except OSError:
                # Undo the write: a partial line would merge with the next one, and look forged.
                if stat.S_ISREG(os.fstat(self._descriptor).st_mode):
                    os.ftruncate(self._descriptor, start)
                raise
        return Written()

    def reopen(self) -> Written:
        with self._lock:
            self._close()
            self._open()
        return Written()

    def _write_all(self, data: bytes) -> None:
        view = memoryview(data)
        while view:
            written = os.write(self._descriptor, view)
            if written == 0:
                raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))
            view = view[written:]

    def _open(self) -> None:
        if self._descriptor >= 0 and not self._is_current():
            self._close()
        if self._descriptor < 0:
            self.path.parent.mkdir(parents=True, exist_ok=True)
            flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC
            self._descriptor = os.open(self.path, flags, self._mode)
            found = os.fstat(self._descriptor)
            if stat.S_ISREG(found.st_mode) and found.st_uid == os.geteuid() and self._is_private():
                os.fchmod(self._descriptor, found.st_mode & stat.S_IRWXU)

    def _is_current(self) -> bool:
        try:
            named = self.path.stat()
        except FileNotFoundError:
            return False
        held = os.fstat(self._descriptor)
        return (held.st_dev, held.st_ino) == (named.st_dev, named.st_ino)

    def _close(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1


class Syslog:
    """The datagram socket of syslog or of the journal. Source: syslog(3), RFC 3164."""

    def __init__(self, path: Path, *, may_be_absent: bool = False) -> None:
        self.path = path
        self._may_be_absent = may_be_absent

    def write(self, lines: tuple[str, ...]) -> Written:
        """Send the lines. Raises OSError, also if the receiver does not take one in time."""
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC) as out:
            out.settimeout(SYSLOG_TIMEOUT_S)
            try:
                out.connect(str(self.path))
            except (FileNotFoundError, ConnectionRefusedError):
                if self._may_be_absent:  # a machine need not run a syslog daemon, and the log file has the lines
                    return Written()
                raise
            for line in lines:
                out.send(line.encode("utf-8", "backslashreplace"))
        return Written()

    def reopen(self) -> Written:
        return Written()


class FileWatch:
    """Reports a log file whose writes fail or hang, as the other workers report their state."""

    def __init__(self, loop: Loop, path: Path) -> None:
        self._loop = loop
        self._path = str(path)
        self._began_at: Instant | None = None
        self._is_timer_set = False
        self._trouble = Trouble()

    def on_begun(self) -> None:
        self._began_at = self._loop.now()
        if not self._is_timer_set:
            self._check_hang()

    def on_ended(self, outcome: object) -> None:
        self._began_at = None
        if isinstance(outcome, OSError):
            self._fail(outcome.strerror or str(outcome))
        elif self._trouble.is_over():
            self._log(recovery_note(self._loop.node, self._path))

    def _check_hang(self) -> None:
        self._is_timer_set = False
        if self._began_at is None:
            return
        if self._loop.now() >= self._began_at + WRITE_TIMEOUT_MS:
            self._fail(HANGS)
        else:
            self._is_timer_set = True
            self._loop.call_at(self._began_at + WRITE_TIMEOUT_MS, self._check_hang)

    def _fail(self, reason: str) -> None:
        if self._trouble.goes_on(self._loop.now()):
            self._log(failure_note(self._loop.node, self._path, reason, "lines are missing from this log"))

    def _log(self, note: Note) -> None:
        self._loop.note(note.level, note.text, note.event)


class Outlets:
    """Serves Write and ReopenFiles."""

    requests: tuple[type, ...] = (Write, ReopenFiles)

    def __init__(self, targets: dict[Target, File | Syslog]) -> None:
        self._targets = targets
        self._in_flight = 0
        self._idle = threading.Condition()

    def open(self, loop: Loop) -> None:
        self._loop = loop
        log = self._targets.get("log")
        self._watch = None if log is None else FileWatch(loop, log.path)

    def execute(self, operation: str, request: object) -> None:
        match request:
            case Write(target, lines):
                with self._idle:
                    self._in_flight += 1
                watch = self._watch if target == "log" else None
                if watch is not None:
                    watch.on_begun()
                self._loop.threads.run(partial(self._write, target, lines), partial(self._on_written, operation, watch))
            case ReopenFiles():
                self._loop.in_thread(operation, self._reopen)
            case _:
                raise AssertionError(request)

    def close(self) -> None:
        """Wait for the writes in flight, with a timeout: a failed disk may be the reason for the shutdown."""
        with self._idle:
            self._idle.wait_for(lambda: self._in_flight == 0, LAST_LINES_S)

    def _write(self, target: Target, lines: tuple[str, ...]) -> Written:
        try:
            return self._targets[target].write(lines)
        finally:
            with self._idle:
                self._in_flight -= 1
                self._idle.notify_all()

    def _on_written(self, operation: str, watch: FileWatch | None, outcome: object) -> None:
        if watch is not None:
            watch.on_ended(outcome)
        self._loop.finish(operation, outcome)

    def _reopen(self) -> Written:
        for target in self._targets.values():
            target.reopen()
        return Written()
