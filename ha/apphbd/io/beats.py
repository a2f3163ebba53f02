# SPDX-License-Identifier: GPL-2.0-or-later
"""Receives the workers' heartbeat datagrams, and checks each against the sender's pid as the kernel reports it.

Only rmd's workers have the other end of the socket pair. Source: unix(7), SCM_CREDENTIALS.
"""

from __future__ import annotations

import os
import select
import socket
from collections.abc import Callable

from ha.apphbd.msg import BEATS_VARIABLE, Beat, Goodbye
from ha.ipc import codec
from ha.ipc.credentials import ANCILLARY_BYTES, sender_of

MAX_DATAGRAMS_PER_TURN = 128
"""The most datagrams read in one turn of the loop, so that a flood cannot delay apphbd's timers."""

MAX_BEAT_BYTES = 4096
"""A longer datagram is refused."""

MAX_REFUSALS_NOTED = 20
"""Only this many rejected datagrams are logged."""


def inherited_line() -> socket.socket | None:
    """Return this process's end of the heartbeat socket, or None if rmd did not start the process.

    The environment variable is removed, so that child processes do not see it.
    """
    descriptor = os.environ.pop(BEATS_VARIABLE, None)
    return None if descriptor is None else socket.socket(fileno=int(descriptor))


class Beats:
    def __init__(
        self, inbox: socket.socket, heard: Callable[[Beat | Goodbye], None], note: Callable[[str], None]
    ) -> None:
        self._inbox = inbox
        self._poll = select.poll()
        self._poll.register(inbox, select.POLLIN)
        self._buffer = memoryview(bytearray(MAX_BEAT_BYTES))
        self._heard = heard
        self._note = note
        self._refusals = 0

    def fileno(self) -> int:
        return self._inbox.fileno()

    def readable(self) -> None:
        """Read the waiting datagrams. Usually there are none, so poll first, which is cheaper than an exception."""
        if not self._poll.poll(0):
            return
        for _ in range(MAX_DATAGRAMS_PER_TURN):
            try:
                length, ancillary, flags, _ = self._inbox.recvmsg_into([self._buffer], ANCILLARY_BYTES)
            except BlockingIOError:
                return
            refusal = self._take(self._buffer[:length], ancillary, flags)
            if refusal:
                self._refusals += 1
                if self._refusals <= MAX_REFUSALS_NOTED:
                    self._note(f"rejecting a heartbeat: {refusal}")

    def _take(self, data: memoryview, ancillary: list[tuple[int, int, bytes]], flags: int) -> str:
        """Validate a datagram and pass it on. Return the reason for rejecting it, or "" if it was accepted."""
        peer = sender_of(ancillary)
        if peer is None or flags & socket.MSG_TRUNC:
            return "the datagram is too long" if peer else "without credentials"
        try:
            message = codec.decode(data)
        except codec.CodecError as error:
            return f"from pid {peer.pid}: {error}"
        if not isinstance(message, Beat | Goodbye):
            return f"pid {peer.pid} sent {type(message).__name__}"
        if message.pid != peer.pid:
            return f"pid {peer.pid} claims to be pid {message.pid}"
        if isinstance(message, Beat) and not 0 < message.warntime_ms <= message.deadline_ms:
            times = f"warntime {message.warntime_ms}, deadline {message.deadline_ms} ms"
            return f"{message.module} (pid {peer.pid}): {times}"
        if message.module == "rmd":
            return f"pid {peer.pid} claims to be rmd"
        self._heard(message)
        return ""
