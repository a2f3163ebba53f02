# SPDX-License-Identifier: GPL-2.0-or-later
"""Send log records to logd without ever blocking. Records that do not fit the queue are dropped and counted."""

from __future__ import annotations

import os
import select
import socket
import time
from collections import deque
from typing import Any

import msgspec

from ha.ipc import messages
from ha.ipc.limits import MAX_DATAGRAM_BYTES
from ha.lib.log_events import LogEvent, fields_of
from ha.lib.machine import Instant, Level
from ha.logd.msg import RECORDS_SOCKET, Record
from ha.root import Root

MAX_HELD_RECORDS = 2_000
"""Records queued while logd is down or slow. Beyond this, the newest are dropped and counted."""

MAX_TEXT_CHARACTERS = 8_000
MAX_EVENT_BYTES = 16_000
assert MAX_TEXT_CHARACTERS * 4 + MAX_EVENT_BYTES < MAX_DATAGRAM_BYTES


def _within_limit(fields: dict[str, Any]) -> dict[str, Any] | None:
    """Return an event's fields, or None if they do not fit into a datagram. Its text is logged in either case."""
    return fields if len(msgspec.msgpack.encode(fields)) <= MAX_EVENT_BYTES else None


class Journal:
    """A worker's connection to logd. With HA_LOG_STDERR set, all but debug records also go to standard error."""

    def __init__(self, worker: str, node: str, root: Root) -> None:
        self._worker = worker
        self._node = node
        self._path = root.socket_address(RECORDS_SOCKET)
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK)
        self._held: deque[Record] = deque()
        self._dropped = 0
        self._copies_to_stderr = "HA_LOG_STDERR" in os.environ

    def write(
        self, level: Level, text: str, now: Instant, event: LogEvent | None = None, *, is_in_journal: bool = False
    ) -> None:
        """Queue a line. `is_in_journal`: the caller has written it to systemd's journal, so logd must not."""
        text = text.encode(errors="backslashreplace").decode()  # it may name a path that is not UTF-8
        record = Record(
            at_ms=time.time_ns() // 1_000_000,
            boot_ms=now,
            module=self._worker,
            node=self._node,
            pid=os.getpid(),
            level=level,
            text=text[:MAX_TEXT_CHARACTERS],
            dropped=self._dropped,
            event=None if event is None else _within_limit(fields_of(event)),
            is_in_journal=is_in_journal,
        )
        if self._copies_to_stderr and level != "debug":
            self._to_stderr(f"{self._node} {self._worker}: {level}: {record.text}\n")
        if len(self._held) >= MAX_HELD_RECORDS:
            self._dropped += 1
            return
        self._held.append(record)
        self._dropped = 0
        self.flush()

    def flush(self) -> None:
        """Send queued records until the socket is full. The worker's loop calls this on every iteration."""
        while self._held:
            try:
                self._socket.sendto(messages.encode(self._held[0]), self._path)
            except (FileNotFoundError, ConnectionRefusedError, BlockingIOError, PermissionError):
                return
            self._held.popleft()

    def close(self) -> None:
        self.flush()
        self._socket.close()

    @staticmethod
    def _to_stderr(line: str) -> None:
        try:
            if select.select([], [2], [], 0)[1]:
                os.write(2, line.encode("utf-8", "replace"))
        except OSError:
            return  # standard error is closed, so there is nowhere to report this
