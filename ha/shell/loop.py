# SPDX-License-Identifier: GPL-2.0-or-later
"""The event loop of a worker: its clock, file descriptors, timers, I/O threads, log and event queue.

I/O adapters and links use it to wait without blocking, and post events to it. `ha.shell.worker` takes the events from
the queue and gives them to the core. Only the methods named `*_threadsafe` may be called from another thread.
"""

from __future__ import annotations

import contextlib
import os
import select
import time
import weakref
from collections import deque
from collections.abc import Callable
from functools import partial

from ha.ipc import disk_files
from ha.ipc.disks import DiskFault
from ha.ipc.journal import Journal
from ha.lib.log_events import DiskFailed, DiskRecovered, LogEvent
from ha.lib.machine import (
    Event,
    Finished,
    Instant,
    Level,
)
from ha.root import Root
from ha.shell.threads import Threads
from ha.shell.timers import Timers

MAX_SKEW_MS = 1_000
"""How far the clocks of two processors may differ, as they do after a virtual machine has migrated."""

IO_THREADS = 4


def boot_time_ms() -> Instant:
    return time.clock_gettime_ns(time.CLOCK_BOOTTIME) // 1_000_000


class Loop:
    def __init__(self, worker: str, root: Root) -> None:
        self.worker = worker
        self.root = root
        self.node = root.node_name()
        self.events: deque[Event] = deque()
        """Events that the core has not been given yet."""
        self.timers = Timers(self.post)
        self.threads = Threads(f"{worker}-io", IO_THREADS, self.call_threadsafe)
        self._journal = Journal(worker, self.node, root)
        self._epoll = select.epoll()
        self._watched: dict[int, int] = {}
        self._readers: dict[int, Callable[[], None]] = {}
        self._writers: dict[int, Callable[[], None]] = {}
        self._from_threads: deque[Callable[[], None]] = deque()
        self._last_now: Instant = 0
        self._wake_read, self.wake_fd = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)
        """A write to `wake_fd` ends `poll`."""
        self.watch(self._wake_read, self._woken)

    # For adapters ----------------------------------------------------------------------------------------------------

    def now(self) -> Instant:
        """Return the current time, which never decreases. A clock that goes back by MAX_SKEW_MS ends the worker."""
        now = boot_time_ms()
        assert now > self._last_now - MAX_SKEW_MS, f"CLOCK_BOOTTIME went back from {self._last_now} to {now}"
        self._last_now = max(self._last_now, now)
        return self._last_now

    def wall_offset_ms(self) -> int:
        return time.time_ns() // 1_000_000 - boot_time_ms()

    def post(self, event: Event) -> None:
        """Queue an event for the core. Call it only from the loop's thread."""
        self.events.append(event)

    def post_threadsafe(self, event: Event) -> None:
        self.call_threadsafe(lambda: self.events.append(event))

    def call_threadsafe(self, call: Callable[[], None]) -> None:
        self._from_threads.append(call)
        try:
            os.write(self.wake_fd, b"!")
        except BlockingIOError:
            return  # the pipe is full, so the loop will wake up anyway

    def finish(self, operation: str, outcome: object) -> None:
        self.post(Finished(operation, outcome))

    def in_thread(self, operation: str, call: Callable[..., object], *args: object) -> None:
        """Run `call(*args)` in an I/O thread and post Finished with what it returns, or with the OSError it raises.

        Any other exception is a broken invariant and ends the worker.
        """
        self.threads.run(partial(call, *args), partial(self.finish, operation))

    def watch(self, fd: int, on_readable: Callable[[], None]) -> None:
        self._readers[fd] = on_readable
        self._reselect(fd)

    def watch_writable(self, fd: int, on_writable: Callable[[], None] | None) -> None:
        """Call `on_writable` whenever the descriptor can be written to. None stops that."""
        if on_writable is None:
            if self._writers.pop(fd, None) is None:
                return
        else:
            self._writers[fd] = on_writable
        self._reselect(fd)

    def unwatch(self, fd: int) -> None:
        self._readers.pop(fd, None)
        self._writers.pop(fd, None)
        self._reselect(fd)

    def call_at(self, deadline: Instant, call: Callable[[], None]) -> None:
        self.timers.call_at(deadline, call)

    def note(self, level: Level, text: str, event: LogEvent | None = None) -> None:
        """Write a line to the log. A disk's fault is also recorded for the status."""
        self._journal.write(level, text, self.now(), event)
        if isinstance(event, DiskFailed):
            self.record_disk_fault(DiskFault(event.path, event.reason, self.worker))
        elif isinstance(event, DiskRecovered):
            self.record_disk_fault(None)

    def record_disk_fault(self, fault: DiskFault | None) -> None:
        try:
            disk_files.record_fault(self.root, self.worker, fault)
        except OSError as error:
            self.note("error", f"cannot record the state of the disk, so the status may show it wrongly: {error}")

    # For the worker --------------------------------------------------------------------------------------------------

    def poll(self, until: Instant) -> Instant:
        """Wait for a descriptor or a timer, at most until `until`, and run what is ready. Return the time."""
        timeout_ms = 0 if self.events else max(0, self.timers.next_deadline(until) - self.now())
        for descriptor, ready in self._epoll.poll(timeout_ms / 1000):
            # Errors and hang-ups go to both handlers, which learn the cause by reading or writing.
            if ready & ~select.EPOLLOUT and (reader := self._readers.get(descriptor)):
                reader()
            if ready & ~select.EPOLLIN and (writer := self._writers.get(descriptor)):
                writer()
        now = self.now()
        self.timers.run_due(now)
        return now

    def poll_readers(self, until: Instant) -> None:
        """Like `poll`, but serve only readable descriptors and finished I/O threads."""
        for descriptor, _ in self._epoll.poll(max(0, until - self.now()) / 1000):
            if reader := self._readers.get(descriptor):
                reader()

    def flush_log(self) -> None:
        self._journal.flush()

    def close(self) -> None:
        """Release the loop in a process that goes on. The pipe stays until the last I/O thread can no longer use it."""
        self.threads.close()
        self._epoll.close()
        self._journal.close()
        for descriptor in (self._wake_read, self.wake_fd):
            weakref.finalize(self, os.close, descriptor).atexit = False

    def _woken(self) -> None:
        try:
            os.read(self._wake_read, 4096)
        except BlockingIOError:
            return
        while self._from_threads:
            self._from_threads.popleft()()

    def _reselect(self, fd: int) -> None:
        events = (select.EPOLLIN if fd in self._readers else 0) | (select.EPOLLOUT if fd in self._writers else 0)
        known = self._watched.get(fd, 0)
        if events:
            self._watched[fd] = events
            if not known:
                self._epoll.register(fd, events)
            elif events != known:
                self._epoll.modify(fd, events)
        elif known:
            del self._watched[fd]
            with contextlib.suppress(OSError):  # the kernel has already removed a closed descriptor
                self._epoll.unregister(fd)
