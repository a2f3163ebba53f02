# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets a command wait, and defines its clock. The module `time` is the real one."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Protocol, TypeVar

T = TypeVar("T")


class Clock(Protocol):
    def time(self) -> float: ...
    def monotonic(self) -> float: ...
    def sleep(self, seconds: float, /) -> None: ...


def wait_while(obstacle: Callable[[], T], timeout_s: float, poll_s: float = 0.1, clock: Clock = time) -> T:
    """Call `obstacle` until its result is false or the time is up, and at least once. Return the last result."""
    deadline = clock.monotonic() + timeout_s
    while (found := obstacle()) and clock.monotonic() < deadline:
        clock.sleep(poll_s)
    return found
