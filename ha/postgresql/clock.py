# SPDX-License-Identifier: GPL-2.0-or-later
"""Waiting for a server. Tests replace the clock, so that a timeout takes no time."""

from __future__ import annotations

import time
from collections.abc import Callable

FOREVER_S = 86400
"""For waits that the cluster ends, with the timeout of the operation."""


class Clock:
    def now(self) -> float:
        return time.monotonic()

    def sleep(self, seconds: float) -> None:
        time.sleep(seconds)

    def wait_until(self, condition: Callable[[], object], timeout_s: float = FOREVER_S) -> bool:
        """Poll with pauses that grow with the wait. Return False after the timeout."""
        began = self.now()
        while not condition():
            waited_s = self.now() - began
            if waited_s >= timeout_s:
                return False
            self.sleep(min(0.01 + waited_s / 5, 0.5))
        return True
