# SPDX-License-Identifier: GPL-2.0-or-later
"""Sends readiness and watchdog notifications to systemd. Source: sd_notify(3), sd_watchdog_enabled(3)."""

from __future__ import annotations

import os
import socket
from collections.abc import Mapping

VARIABLES = ("NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID")
"""systemd's environment variables. Only rmd and apphbd keep them."""


class Systemd:
    """A client of systemd's NOTIFY_SOCKET. If that variable is not set, every call does nothing."""

    def __init__(self, environment: Mapping[str, str]) -> None:
        address = environment.get("NOTIFY_SOCKET", "")
        self._address = "\0" + address[1:] if address.startswith("@") else address
        usec = environment.get("WATCHDOG_USEC", "")
        self.watchdog_ms = int(usec) // 1000 if self._address and usec.isdigit() else 0
        """WatchdogSec, or 0 if it is not set. WATCHDOG_PID is ignored, because the pid changes in a takeover."""

    @property
    def present(self) -> bool:
        return bool(self._address)

    @property
    def watchdog_interval_ms(self) -> int:
        return self.watchdog_ms // 2

    def tell(self, *lines: str) -> bool:
        """Send a notification. Return False if systemd is absent, or if its queue is full."""
        if not self._address:
            return False
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM | socket.SOCK_CLOEXEC | socket.SOCK_NONBLOCK) as out:
            try:
                out.sendto("\n".join(lines).encode(errors="replace"), self._address)
            except OSError:
                return False
        return True

    def ready(self, status: str) -> None:
        self.tell("READY=1", f"MAINPID={os.getpid()}", f"STATUS={status}")

    def status(self, text: str) -> None:
        """Set the text that `systemctl status` shows, also after a failure."""
        self.tell(f"STATUS={' '.join(text.split())}")

    def stopping(self) -> None:
        self.tell("STOPPING=1")

    def watchdog(self, timeout_ms: int | None = None) -> bool:
        """Send a ping. `timeout_ms` is the time allowed until the next one, in place of WatchdogSec."""
        return self.tell("WATCHDOG=1", *([] if timeout_ms is None else [f"WATCHDOG_USEC={timeout_ms * 1000}"]))
