# SPDX-License-Identifier: GPL-2.0-or-later
"""The sockets that rmd creates for apphbd: their private channel, and the socket for the workers' heartbeats."""

from __future__ import annotations

import contextlib
import os
import socket
from collections.abc import Callable

from ha.apphbd.io.pair_page import APPHBD_AT, RMD_AT, map_page
from ha.apphbd.io.pulse import make_page
from ha.apphbd.msg import Beat
from ha.ipc import codec
from ha.ipc.limits import MAX_DATAGRAM_BYTES
from ha.lib.machine import Instant, Message
from ha.rmd.model import APPHBD, Settings

BUSY_DEADLINE_MS = 8_000
"""The heartbeat deadline that rmd announces before a slow step, such as loading code or looking up a user."""


class BeatLine:
    """The socket pair on which all workers send heartbeats to apphbd. It lasts as long as rmd.

    It has no name in the file system, so no other process can flood it and make healthy workers look hung. The kernel
    attaches the sender's pid to each datagram (unix(7), SO_PASSCRED).
    """

    def __init__(self) -> None:
        self._receiving, self._sending = socket.socketpair(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC)
        self._receiving.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        self._receiving.setblocking(False)
        self._sending.setblocking(False)

    def end_of(self, worker: str) -> int:
        """Return the descriptor that `worker` inherits: the receiving end for apphbd, else the sending end."""
        return (self._receiving if worker == APPHBD else self._sending).fileno()

    def drain(self) -> None:
        """Discard queued heartbeats before a new apphbd starts, because their senders may have exited since."""
        with contextlib.suppress(BlockingIOError):
            while True:
                self._receiving.recv(MAX_DATAGRAM_BYTES)


class Channel:
    """rmd's end of the socket pair to apphbd. Each new apphbd gets a new pair, and a new heartbeat page.

    `on_beat` is called for each heartbeat that is sent as a message, which includes those around a slow step.
    """

    def __init__(self, settings: Settings, on_beat: Callable[[], None] = lambda: None) -> None:
        self._settings = settings
        self._on_beat = on_beat
        self._ours: socket.socket | None = None
        self._theirs: socket.socket | None = None
        self._page: memoryview | None = None
        self._owes_deadline = True
        """apphbd has not been sent rmd's normal deadline, or has been sent a longer one since."""

    def open(self) -> None:
        """Create a new socket pair, before apphbd is forked."""
        self.close()
        self._ours, self._theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET | socket.SOCK_CLOEXEC)
        self._ours.setblocking(False)

    def adopt(self, descriptor: int) -> None:
        """After a reload, use the inherited descriptor to reach the old apphbd until that is replaced."""
        self._ours = socket.socket(fileno=descriptor)
        self._ours.setblocking(False)

    def detach(self) -> int | None:
        """Give up rmd's end and return its descriptor, for the next image in a reload. Return None if it is closed."""
        descriptor = None if self._ours is None else self._ours.detach()
        self._ours = None
        return descriptor

    def close_child_end(self) -> None:
        """Close apphbd's end in rmd after the fork, so that each side gets EOF when the other exits."""
        if self._theirs is not None:
            self._theirs.close()
            self._theirs = None

    @property
    def theirs(self) -> int:
        assert self._theirs is not None
        return self._theirs.fileno()

    @property
    def descriptor(self) -> int | None:
        return None if self._ours is None else self._ours.fileno()

    def close(self) -> None:
        for end in (self._ours, self._theirs):
            if end is not None:
                end.close()
        self._ours = self._theirs = self._page = None

    def share_page(self) -> None:
        """Send a new apphbd rmd's first heartbeat, with the page for later ones. Without a page, all are messages."""
        try:
            descriptor = make_page("rmd")
            try:
                page = map_page(descriptor)
                self._page = page if self.send(self._heartbeat(busy=False), descriptor) else None
            finally:
                os.close(descriptor)
        except OSError:
            self.beat()

    def pulse(self, now: Instant) -> None:
        """Write rmd's heartbeat to the page, or send it if the page is not enough."""
        if self._page is None or self._owes_deadline:
            self.beat()
        else:
            self._page[RMD_AT] = now

    def last_pulse_of_apphbd(self) -> Instant:
        """Return the time of apphbd's last heartbeat in the page, or 0 if there was none."""
        return 0 if self._page is None else self._page[APPHBD_AT]

    def beat(self, *, busy: bool = False) -> None:
        """Send rmd's heartbeat. With `busy`, extend the deadline for the next one to BUSY_DEADLINE_MS."""
        self._owes_deadline = not self.send(self._heartbeat(busy=busy)) or busy
        self._on_beat()

    def _heartbeat(self, *, busy: bool) -> Beat:
        return Beat(
            module="rmd",
            pid=os.getpid(),
            interval_ms=self._settings.pair_interval_ms,
            warntime_ms=BUSY_DEADLINE_MS if busy else self._settings.pair_warntime_ms,
            deadline_ms=BUSY_DEADLINE_MS if busy else self._settings.pair_deadline_ms,
        )

    def send(self, message: Message, descriptor: int | None = None) -> bool:
        """Send a message to apphbd, optionally with a copy of `descriptor`. Return False if apphbd is absent or not
        reading.

        A restarted apphbd is sent the whole state again, so a lost message needs no retry.
        """
        if self._ours is None:
            return False
        try:
            if descriptor is None:
                self._ours.send(codec.encode(message), socket.MSG_NOSIGNAL)
            else:
                socket.send_fds(self._ours, [codec.encode(message)], [descriptor], socket.MSG_NOSIGNAL)
        except (BlockingIOError, BrokenPipeError, ConnectionResetError):
            return False
        return True

    def receive(self) -> Message | None:
        """Return the next message, or None if none is waiting. Raises EOFError if apphbd has closed, or CodecError."""
        assert self._ours is not None
        try:
            data = self._ours.recv(MAX_DATAGRAM_BYTES)
        except BlockingIOError:
            return None
        except ConnectionResetError:
            return self.receive()  # the kernel reports this once, ahead of what apphbd sent before its exit
        if not data:
            raise EOFError
        return codec.decode(data)
