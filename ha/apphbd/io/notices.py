# SPDX-License-Identifier: GPL-2.0-or-later
"""Receives the sd_notify datagrams of external programs, and checks who sent them.

Problem. With one NOTIFY_SOCKET for all programs, as in systemd, any local user could flood it and make healthy programs
look hung. An unnamed socket pair is no option, because the protocol needs an address.

Rule. Each program has its own socket, which rmd creates and passes to apphbd.

* Only the program's user can write to it (mode 0600). Programs that share a user can still flood each other.
* A flood costs apphbd limited time: after MAX_NOTICES_PER_TURN datagrams the socket is paused for PAUSE_MS.
* rmd keeps the socket open too, so datagrams queue up while apphbd restarts. If the queue is full
  (net.unix.max_dgram_qlen, 10 by default), the sender blocks until apphbd is back.

The sender is checked when the datagram is read. A child that exits right after sending, as systemd-notify does, may be
gone by then. Its datagram is rejected, as in systemd. Source: sd_notify(3), unix(7), SCM_CREDENTIALS.
"""

from __future__ import annotations

import socket
from collections.abc import Callable
from typing import Protocol

from ha.apphbd.io.ancestry import descends
from ha.apphbd.model.notices import MAX_NOTICE_BYTES, NoticeError, parse
from ha.apphbd.msg import ExpectProgram, Gone, Notice
from ha.ipc.credentials import ANCILLARY_BYTES, sender_of
from ha.ipc.log_limits import Moderation
from ha.lib.machine import Instant, Level, Message

MAX_NOTICES_PER_TURN = 16
PAUSE_MS = 20


class Host(Protocol):
    """The callbacks that the sockets need from apphbd's loop."""

    def now(self) -> Instant: ...
    def watch(self, fd: int, on_readable: Callable[[], None], /) -> None: ...
    def unwatch(self, fd: int, /) -> None: ...
    def noticed(self, notice: Notice) -> None: ...
    def note(self, level: Level, text: str, /) -> None: ...


class Line:
    """The NOTIFY_SOCKET of one external program."""

    def __init__(self, program: ExpectProgram, inbox: socket.socket, host: Host) -> None:
        self.module = program.module
        self.pid = program.pid
        self.inbox = inbox
        self._main_pid = program.main_pid
        self._access = program.access
        self._host = host
        self._complaints = Moderation(f"rejected notifications of {program.module}")

    def read(self) -> None:
        """Read up to MAX_NOTICES_PER_TURN waiting datagrams.

        Attached descriptors (FDSTORE, BARRIER) are not received, so the kernel closes them. That completes a BARRIER.
        """
        for _ in range(MAX_NOTICES_PER_TURN):
            try:
                data, ancillary, flags, _ = self.inbox.recvmsg(MAX_NOTICE_BYTES, ANCILLARY_BYTES)
            except BlockingIOError:
                return
            if refusal := self._take(data, ancillary, flags):
                self._complain(refusal)

    def _take(self, data: bytes, ancillary: list[tuple[int, int, bytes]], flags: int) -> str:
        """Validate a datagram and pass it on. Return the reason for rejecting it, or "" if it was accepted."""
        sender = sender_of(ancillary)
        if sender is None:
            return "without credentials"
        if not self._may_send(sender.pid):
            return f"pid {sender.pid} may not send notifications for it (HA_NOTIFY {self._access})"
        if flags & socket.MSG_TRUNC:
            return f"longer than {MAX_NOTICE_BYTES} bytes"
        try:
            notice, wrong = parse(data, self.module, self.pid)
        except NoticeError as error:
            return str(error)
        for text in wrong:
            self._complain(text)
        if notice.main_pid is not None:
            if not descends(notice.main_pid, self.pid):
                return f"MAINPID {notice.main_pid} is not one of its processes"
            self._main_pid = notice.main_pid
        self._host.noticed(notice)
        return ""

    def _may_send(self, pid: int) -> bool:
        return pid == self._main_pid or (self._access == "all" and descends(pid, self.pid))

    def _complain(self, text: str) -> None:
        now = self._host.now()
        if left_out := self._complaints.summary(now):
            self._host.note("warning", left_out)
        if self._complaints.admits(now):
            self._host.note("warning", f"{self.module} (pid {self.pid}): rejecting a notification: {text}")


class Notices:
    def __init__(self, host: Host) -> None:
        self._host = host
        self._lines: dict[tuple[str, int], Line] = {}
        self._paused: dict[Line, None] = {}
        self.due: Instant | None = None
        """When the paused sockets must be read again; None if none is paused."""

    def on_rmd_message(self, message: Message, descriptor: int | None) -> None:
        """Add or remove a program's socket according to a message from rmd. Takes ownership of `descriptor`."""
        inbox = None if descriptor is None else socket.socket(fileno=descriptor)
        match message:
            case ExpectProgram(module=module, pid=pid) if inbox is not None:
                self._forget((module, pid))
                self._lines[(module, pid)] = line = Line(message, inbox, self._host)
                self._host.watch(inbox.fileno(), lambda: self._on_readable(line))
            case Gone(module=module, pid=pid):
                self._forget((module, pid))
            case _ if inbox is not None:
                inbox.close()

    def _forget(self, key: tuple[str, int]) -> None:
        line = self._lines.pop(key, None)
        if line is not None:
            self._paused.pop(line, None)
            self._host.unwatch(line.inbox.fileno())
            line.inbox.close()

    def _on_readable(self, line: Line) -> None:
        line.read()
        self._host.unwatch(line.inbox.fileno())
        self._paused[line] = None
        if self.due is None:
            self.due = self._host.now() + PAUSE_MS

    def read_paused(self) -> None:
        """Read the paused sockets and watch them again. The loop calls this before any timer fires."""
        self.due = None
        paused, self._paused = self._paused, {}
        for line in paused:
            line.read()
            self._host.watch(line.inbox.fileno(), lambda line=line: self._on_readable(line))  # type: ignore[misc]
