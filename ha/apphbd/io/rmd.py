# SPDX-License-Identifier: GPL-2.0-or-later
"""apphbd's link to rmd, and the first half of a takeover.

rmd forks apphbd and gives it one end of a SOCK_SEQPACKET socket pair. To replace rmd, apphbd kills it and its workers,
waits for their exit, and raises Takeover. The code that forked apphbd catches that (`ha.rmd.io.takeover`).
"""

from __future__ import annotations

import os
import select
import signal
import socket
import time
from collections.abc import Iterable

from ha.apphbd.io.process_groups import kill_groups, members_of
from ha.apphbd.io.realtime import hurry_to_end
from ha.apphbd.model import ReplaceRmd
from ha.ipc import codec
from ha.ipc.limits import MAX_DATAGRAM_BYTES
from ha.lib import system_calls
from ha.lib.machine import Message

CHANNEL_VARIABLE = "HA_RMD_CHANNEL"
"""The environment variable with apphbd's descriptor of the channel and rmd's pid, such as "5:4711"."""

SHORT_LIVES_VARIABLE = "HA_RMD_SHORT_LIVES"
"""The environment variable that counts how many rmds in a row have died early. It is inherited across takeovers."""

STALL_TIMEOUT_VARIABLE = "HA_RMD_STALL_TIMEOUT_MS"
"""The environment variable in which rmd passes `stall_timeout_ms` of rmd.cf to apphbd."""

END_TIMEOUT_MS = 5_000
"""A killed process that has not exited after this time is stuck in the kernel, and must not be replaced."""


class Takeover(Exception):
    """rmd and its workers have exited, so this process must become rmd. Only `ha.rmd.io.child` catches this."""

    def __init__(self, reason: str, short_lives: int) -> None:
        super().__init__(reason)
        self.reason = reason
        self.short_lives = short_lives
        """How many rmds in a row have died early. It is passed on to the new rmd's apphbd."""


class NotReplaced(Exception):
    """The takeover failed, because rmd or one of its workers did not exit."""


class Rmd:
    """The channel to the parent rmd, and its pidfd. The constructor raises ProcessLookupError if rmd has exited."""

    def __init__(self, channel: socket.socket, pid: int) -> None:
        self.channel = channel
        self.pid = pid
        self.life = system_calls.pidfd_open(pid)
        """rmd's pidfd, which becomes readable when rmd exits."""
        if os.getppid() != pid:
            raise ProcessLookupError(pid)
        channel.setblocking(False)

    @classmethod
    def from_environment(cls) -> Rmd | None:
        """Return the link to the rmd that started apphbd, or None if apphbd runs alone."""
        value = os.environ.get(CHANNEL_VARIABLE)
        if value is None:
            return None
        descriptor, _, pid = value.partition(":")
        return cls(socket.socket(fileno=int(descriptor)), int(pid))

    def send(self, message: Message) -> bool:
        """Send a message to rmd. Return False if its socket is full or closed."""
        try:
            self.channel.send(codec.encode(message), socket.MSG_NOSIGNAL)
        except (BlockingIOError, BrokenPipeError, ConnectionResetError):
            return False
        return True

    def receive(self) -> tuple[Message, int | None] | None:
        """Return the next message and its attached descriptor, or None if no message is waiting.

        Raises EOFError if rmd has closed the channel, or CodecError.
        """
        try:
            data, descriptors, _, _ = socket.recv_fds(self.channel, MAX_DATAGRAM_BYTES, 1, socket.MSG_CMSG_CLOEXEC)
        except BlockingIOError:
            return None
        except ConnectionResetError:
            return self.receive()  # the kernel reports this once, ahead of the messages that rmd sent before its exit
        if not data:
            raise EOFError
        try:
            return codec.decode(data), descriptors[0] if descriptors else None
        except codec.CodecError:
            for descriptor in descriptors:
                os.close(descriptor)
            raise


def short_lives() -> int:
    text = os.environ.get(SHORT_LIVES_VARIABLE, "")
    return int(text) if text.isascii() and text.isdigit() and len(text) < 10 else 0


def take_stall_timeout_ms() -> int:
    """Return rmd's stall timeout, or 0 without rmd. Remove it from the environment, which a takeover would pass on."""
    return int(os.environ.pop(STALL_TIMEOUT_VARIABLE, "0"))


def end_and_await(request: ReplaceRmd, *, again: bool = False) -> None:
    """Kill rmd, its workers and the process groups of its programs, and wait for their exit. Raises NotReplaced.

    A retry passes `again` and only waits, because the pids were killed before and may have been reused.
    """
    watched: dict[int, int] = {}
    try:
        _end_and_await(request, watched, again=again)
    finally:
        for descriptor in watched:
            os.close(descriptor)


def _end_and_await(request: ReplaceRmd, watched: dict[int, int], *, again: bool) -> None:
    """Do the work of `end_and_await`, adding every pidfd that it opens to `watched`."""
    _watch((request.pid, *request.workers), watched)
    if not again:
        for descriptor, pid in watched.items():  # a program that has changed its user has lost its PR_SET_PDEATHSIG
            _kill(descriptor)
            hurry_to_end(pid)
        kill_groups(request.programs)
    _watch(members_of(request.programs), watched)  # after the kill, so that they cannot fork any more
    # Wait, so that no worker ever runs twice.
    poll = select.poll()
    for descriptor in watched:
        poll.register(descriptor, select.POLLIN)
    deadline = time.monotonic() + END_TIMEOUT_MS / 1000
    left = dict(watched)
    while left:
        ready = poll.poll(max(0.0, deadline - time.monotonic()) * 1000)
        if not ready:
            names = ", ".join(str(pid) for pid in left.values())
            raise NotReplaced(f"pid {names} did not exit within {END_TIMEOUT_MS} ms")
        for descriptor, _ in ready:
            poll.unregister(descriptor)
            del left[descriptor]


def _watch(pids: Iterable[int], watched: dict[int, int]) -> None:
    for pid in set(pids).difference(watched.values()):
        try:
            watched[system_calls.pidfd_open(pid)] = pid
        except ProcessLookupError:
            continue  # it has ended


def _kill(descriptor: int) -> None:
    try:
        system_calls.pidfd_send_signal(descriptor, signal.SIGKILL)
    except ProcessLookupError:
        return  # it ended by itself
