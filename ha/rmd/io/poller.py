# SPDX-License-Identifier: GPL-2.0-or-later
"""The file descriptors that rmd's loop waits for, and their handlers."""

from __future__ import annotations

import os
import select
import signal
from collections.abc import Callable
from typing import Any

from supervisor.medusa import asyncore_25 as asyncore

from ha.ipc.log_limits import Moderation
from ha.rmd.io import clock
from ha.rmd.io.log import Log

MAX_REQUEST_BYTES = 256 * 1024
"""The largest request on supervisorctl's socket. A larger one closes the connection."""


class Poller:
    """Dispatches ready descriptors to rmd's own callbacks and to supervisor's dispatchers."""

    def __init__(self, log: Log) -> None:
        self._log = log
        self._readers: dict[int, Callable[[], None]] = {}
        self._writers: dict[int, Callable[[], None]] = {}
        self._served: dict[int, Any] = {}
        self._complaints = Moderation("rejected requests on supervisorctl's socket")
        self._wake_read, self._wake_write = os.pipe2(os.O_NONBLOCK | os.O_CLOEXEC)

    def wake_on_signals(self) -> None:
        signal.set_wakeup_fd(self._wake_write, warn_on_full_buffer=False)

    def close(self) -> None:
        signal.set_wakeup_fd(-1)
        os.close(self._wake_read)
        os.close(self._wake_write)

    def watch(self, descriptor: int, on_readable: Callable[[], None]) -> None:
        self._readers[descriptor] = on_readable

    def watch_writable(self, descriptor: int, on_writable: Callable[[], None] | None) -> None:
        if on_writable is None:
            self._writers.pop(descriptor, None)
        else:
            self._writers[descriptor] = on_writable

    def unwatch(self, descriptor: int) -> None:
        self._readers.pop(descriptor, None)
        self._writers.pop(descriptor, None)

    def prepare(self, dispatchers: dict[int, Any]) -> select.poll:
        """Return a poll object for supervisor's `dispatchers`, the watched descriptors and signals."""
        poll = select.poll()
        self._served = dispatchers
        for descriptor, dispatcher in self._served.items():
            mask = (select.POLLIN if dispatcher.readable() else 0) | (select.POLLOUT if dispatcher.writable() else 0)
            if mask:
                poll.register(descriptor, mask)
        poll.register(self._wake_read, select.POLLIN)
        for descriptor in {*self._readers, *self._writers}:
            mask = (select.POLLIN if descriptor in self._readers else 0) | (
                select.POLLOUT if descriptor in self._writers else 0
            )
            poll.register(descriptor, mask)
        return poll

    def dispatch(self, descriptor: int, mask: int) -> None:
        """Call the handler of a descriptor that poll has reported as ready."""
        if descriptor == self._wake_read:
            os.read(descriptor, 4096)
        elif descriptor in self._readers or descriptor in self._writers:
            if mask & ~select.POLLOUT and (reader := self._readers.get(descriptor)):
                reader()
            if mask & select.POLLOUT and (writer := self._writers.get(descriptor)):
                writer()
        elif (dispatcher := self._served.get(descriptor)) is not None:
            self._serve(dispatcher, mask)
        # Otherwise an earlier handler of this turn has closed the descriptor.

    def _serve(self, dispatcher: Any, mask: int) -> None:
        try:
            if mask & ~select.POLLOUT:
                dispatcher.handle_read_event()
                self._limit_request_size(dispatcher)
            if mask & select.POLLOUT:
                dispatcher.handle_write_event()
        except asyncore.ExitNow:
            raise
        except Exception:  # supervisor's own contract: the dispatcher logs what happened and closes itself
            dispatcher.handle_error()

    def _limit_request_size(self, dispatcher: Any) -> None:
        """Close a supervisorctl connection whose request is too large. supervisor's HTTP server has no limit of its
        own.
        """
        if not hasattr(dispatcher, "current_request"):
            return
        idle = dispatcher.current_request is None and not dispatcher.in_buffer and not dispatcher.ac_in_buffer
        gathered = 0 if idle else getattr(dispatcher, "gathered", 0) + dispatcher.ac_in_buffer_size
        dispatcher.gathered = gathered
        if gathered > MAX_REQUEST_BYTES:
            self._log_rejection(f"closing a supervisorctl connection: its request exceeds {MAX_REQUEST_BYTES} bytes")
            dispatcher.close()

    def _log_rejection(self, text: str) -> None:
        now = clock.now()
        if left_out := self._complaints.summary(now):
            self._log.warn(left_out)
        if self._complaints.admits(now):
            self._log.warn(text)
