# SPDX-License-Identifier: GPL-2.0-or-later
"""The pid file, which allows one rmd per node. rmd holds a flock(2) on it, so a stale file does no harm."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import signal
import time
from collections.abc import Callable
from pathlib import Path
from types import FrameType, TracebackType

from ha.lib import proc

MAX_PID_DIGITS = 20
HOLDER_ATTEMPTS = 20


class AlreadyRunning(Exception):
    """Another rmd is running for this node. `pid` is None if the pid file does not contain a number."""

    def __init__(self, path: Path, pid: int | None) -> None:
        super().__init__(f"rmd is already running{f' with pid {pid}' if pid else ''} ({path})")
        self.pid = pid


class PidFile:
    """The locked pid file, as the context manager that python-daemon expects."""

    def __init__(self, path: Path, wait_ms: int = 0) -> None:
        """`wait_ms` is how long `acquire` waits for another rmd to release the lock."""
        self.path = path
        self._wait_ms = wait_ms
        self._descriptor = -1

    def __enter__(self) -> PidFile:
        self.acquire()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.release()

    def acquire(self) -> None:
        """Lock the file and write this process's pid into it. Raises AlreadyRunning, or OSError."""
        while True:
            descriptor = os.open(self.path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
            try:
                self._lock(descriptor)
                # An exiting rmd removes the file, so check that the locked file is still the one at this path.
                if _same_file(descriptor, self.path):
                    break
            except BaseException:
                os.close(descriptor)
                raise
            os.close(descriptor)
        self._descriptor = descriptor
        self.write()

    def adopt(self, descriptor: int) -> None:
        """Take over a descriptor that already holds the lock, inherited in a reload."""
        self._descriptor = descriptor
        self.write()

    def write(self) -> None:
        """Write this process's pid into the locked file."""
        # Write before truncating: on a full disk the freed space might be lost, and a takeover would fail.
        os.ftruncate(self._descriptor, os.pwrite(self._descriptor, f"{os.getpid()}\n".encode(), 0))

    def fileno(self) -> int:
        return self._descriptor

    def release(self) -> None:
        if self._descriptor >= 0:
            self.path.unlink(missing_ok=True)
            os.close(self._descriptor)
            self._descriptor = -1

    def _lock(self, descriptor: int) -> None:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return
        except BlockingIOError as error:
            if not self._wait_ms:
                raise AlreadyRunning(self.path, read_pid(self.path)) from error
        previous = signal.signal(signal.SIGALRM, _give_up_waiting)
        signal.setitimer(signal.ITIMER_REAL, self._wait_ms / 1000)
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        except TimeoutError as error:
            raise AlreadyRunning(self.path, read_pid(self.path)) from error
        finally:
            signal.setitimer(signal.ITIMER_REAL, 0)
            signal.signal(signal.SIGALRM, previous)


def _give_up_waiting(number: int, frame: FrameType | None) -> None:
    raise TimeoutError


def _same_file(descriptor: int, path: Path) -> bool:
    try:
        named = path.stat()
    except FileNotFoundError:
        return False
    held = os.fstat(descriptor)
    return (held.st_dev, held.st_ino) == (named.st_dev, named.st_ino)


def read_pid(path: Path) -> int | None:
    """Return the number in a pid file, or None if the file is missing or has no number."""
    try:
        with path.open("rb") as file:
            text = file.read(MAX_PID_DIGITS).strip()
    except FileNotFoundError:
        return None
    return int(text) if text.isdigit() else None


def locker(path: Path) -> int | None:
    """Return the pid of the process that has locked a pid file, without touching the lock. Raises OSError.

    The kernel's table decides, because the file may have been emptied or overwritten. If the process is not visible
    there, the number in the file is returned.
    """
    named = read_pid(path)
    try:
        candidates = proc.exclusive_lockers(path.stat().st_ino)
    except (FileNotFoundError, PermissionError):  # rmd has removed the file, or /proc is restricted
        return named
    if named in candidates:
        return named
    return next((pid for pid in candidates if _has_open(pid, path)), named)


def _has_open(pid: int, path: Path) -> bool:
    """Compare by name, because a stat(2) of the process's other files could hang."""
    wanted = os.path.realpath(path)
    with contextlib.suppress(*proc.GONE, PermissionError):
        for link in proc.Process(pid).descriptors():
            with contextlib.suppress(*proc.GONE):
                if os.readlink(link) == wanted:
                    return True
    return False


def holder(path: Path, if_unlocked: Callable[[], None] = lambda: None) -> int | None:
    """Return the pid of the rmd that has locked this pid file, or None if it is not locked. Raises OSError.

    If the file exists and is not locked, `if_unlocked` is called while no rmd can lock it.
    """
    try:
        descriptor = os.open(path, os.O_RDWR | os.O_CLOEXEC)
    except (FileNotFoundError, NotADirectoryError):
        return None
    try:
        for _ in range(HOLDER_ATTEMPTS):
            if _test_lock(descriptor):
                if_unlocked()
                return None
            if (pid := locker(path)) or not _same_file(descriptor, path):
                return pid
            time.sleep(0.01)  # rmd is about to write its pid, or has just exited
    finally:
        os.close(descriptor)
    raise OSError(errno.EBUSY, "it is locked, but does not name the process", str(path))


def _test_lock(descriptor: int) -> bool:
    """Return True if no rmd has the lock. The test takes a shared one, so that another test does not mistake it."""
    try:
        fcntl.flock(descriptor, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
