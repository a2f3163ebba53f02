# SPDX-License-Identifier: GPL-2.0-or-later
"""A client of QEMU's monitor (QMP), which works a guest's power switch and cables."""

from __future__ import annotations

import json
import socket
import threading


class Monitor:
    def __init__(self, connection: socket.socket) -> None:
        self._connection, self._answers = connection, connection.makefile("rb")
        self._lock = threading.Lock()
        self._is_negotiated = False

    def execute(self, command: str, **arguments: object) -> None:
        """Send a command, and wait until QEMU has carried it out. Raises AssertionError if it fails."""
        with self._lock:
            if not self._is_negotiated:
                self._exchange("qmp_capabilities", {})
                self._is_negotiated = True
            self._exchange(command, arguments)

    def _exchange(self, command: str, arguments: dict[str, object]) -> None:
        self._connection.sendall(json.dumps({"execute": command, "arguments": arguments}).encode())
        for answer in map(json.loads, self._answers):
            assert "error" not in answer, f"QEMU refuses {command}: {answer['error']}"
            if "return" in answer:
                return
        raise AssertionError(f"QEMU has ended before {command}")

    def close(self) -> None:
        self._answers.close()
        self._connection.close()


def qemu_arguments(descriptor: int) -> tuple[str, ...]:
    """Return the arguments with which QEMU serves its monitor on an inherited socket."""
    return "-chardev", f"socket,id=monitor,fd={descriptor}", "-mon", "chardev=monitor,mode=control"
