# SPDX-License-Identifier: GPL-2.0-or-later
"""The lock for writers of the CIB's shared memory: a named POSIX semaphore that is recovered when its holder dies.

Problem. A semaphore has no owner, so it stays taken forever if its holder is killed.

Rule. Each writer records its state in a slot of the control segment's intent table:

    idle -> trying (under a shared flock) -> sem_wait with a timeout -> holding -> sem_post -> idle

A writer whose wait times out takes an exclusive flock, which the kernel releases if that writer dies too. It waits
until no live process is trying or holding. If the semaphore is still 0 then, its holder has died, and it is posted. A
slot's process is live if it exists, has the recorded start time, and is neither a zombie nor exiting.
"""

from __future__ import annotations

import fcntl
import mmap
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import posix_ipc

from ha.cib.io.layout import MODE, TABLE_OFFSET, SharedMemoryError
from ha.lib import proc

SLOTS = 64
_SLOT_WORDS = 3
IDLE, TRYING, HOLDING = 0, 1, 2
TRY_S = 0.02
LOCK_TIMEOUT_S = 5.0
_POLL_S = 0.001


def start_time(pid: int) -> int:
    """Return a process's start time in clock ticks since boot, or 0 if it is dead, a zombie or exiting."""
    try:
        stat = proc.Process(pid).stat()
    except OSError:
        return 0
    return 0 if stat.has_exited or stat.is_exiting else stat.start_ticks


class WriterLock:
    """One process's handle on the writers' lock. It is not thread-safe, and must be created after fork to own its
    flock.
    """

    def __init__(self, control: mmap.mmap, semaphore_name: str, lock_file: Path) -> None:
        self._words = memoryview(control)[TABLE_OFFSET : TABLE_OFFSET + SLOTS * _SLOT_WORDS * 8].cast("Q")
        lock_file.parent.mkdir(parents=True, exist_ok=True)
        self._flock = os.open(lock_file, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, MODE)
        try:
            self._semaphore = posix_ipc.Semaphore(semaphore_name, flags=posix_ipc.O_CREAT, mode=MODE, initial_value=1)
        except posix_ipc.Error as error:
            raise SharedMemoryError(f"semaphore {semaphore_name}: {error}") from error
        self._slot = self._claim()

    def close(self) -> None:
        self._set(self._slot, IDLE, 0, 0)
        self._semaphore.close()
        os.close(self._flock)
        self._words.release()

    def _get(self, slot: int) -> tuple[int, int, int]:
        at = slot * _SLOT_WORDS
        return self._words[at], self._words[at + 1], self._words[at + 2]

    def _set(self, slot: int, state: int, pid: int, start: int) -> None:
        at = slot * _SLOT_WORDS
        self._words[at + 1] = pid
        self._words[at + 2] = start
        self._words[at] = state

    def _is_alive(self, slot: int) -> bool:
        _, pid, start = self._get(slot)
        return pid != 0 and start_time(pid) == start

    def _claim(self) -> int:
        """Take an idle slot of the intent table that no live process owns, and return its number. Raises
        SharedMemoryError.
        """
        fcntl.flock(self._flock, fcntl.LOCK_EX)
        try:
            for slot in range(SLOTS):
                if self._get(slot)[0] == IDLE and not self._is_alive(slot):
                    self._set(slot, IDLE, os.getpid(), start_time(os.getpid()))
                    return slot
        finally:
            fcntl.flock(self._flock, fcntl.LOCK_UN)
        raise SharedMemoryError(f"all {SLOTS} places for writers of the CIB are taken")

    def _state(self, state: int) -> None:
        self._words[self._slot * _SLOT_WORDS] = state

    @contextmanager
    def held(self) -> Iterator[None]:
        """Hold the lock within a `with` block.

        Raises SharedMemoryError if a live holder keeps it for LOCK_TIMEOUT_S.
        """
        self._take()
        try:
            yield
        finally:
            self._semaphore.release()
            self._state(IDLE)

    def _take(self) -> None:
        deadline = time.monotonic() + LOCK_TIMEOUT_S
        while True:
            fcntl.flock(self._flock, fcntl.LOCK_SH)
            self._state(TRYING)
            fcntl.flock(self._flock, fcntl.LOCK_UN)
            try:
                self._semaphore.acquire(TRY_S)
            except posix_ipc.BusyError:
                self._state(IDLE)
                if time.monotonic() > deadline:
                    raise SharedMemoryError("the holder of the CIB's shared memory does not let go") from None
                self.recover(deadline)
            else:
                self._state(HOLDING)
                return

    def recover(self, deadline: float) -> bool:
        """Release the semaphore if its holder has died, and return True in that case."""
        if not self._exclusive(deadline):
            return False
        try:
            while any(self._get(slot)[0] != IDLE and self._is_alive(slot) for slot in range(SLOTS)):
                if time.monotonic() > deadline:
                    return False
                time.sleep(_POLL_S)
            lost = bool(self._semaphore.value == 0)
            if lost:
                self._semaphore.release()
            for slot in range(SLOTS):
                if self._get(slot)[0] != IDLE:
                    self._set(slot, IDLE, 0, 0)
            return lost
        finally:
            fcntl.flock(self._flock, fcntl.LOCK_UN)

    def _exclusive(self, deadline: float) -> bool:
        while time.monotonic() <= deadline:
            try:
                fcntl.flock(self._flock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                return True
            except BlockingIOError:
                time.sleep(_POLL_S)
        return False
