# SPDX-License-Identifier: GPL-2.0-or-later
"""The clock of a command that waits. The module `time` is the real one."""

from __future__ import annotations

from typing import Protocol


class Clock(Protocol):
    def time(self) -> float: ...
    def monotonic(self) -> float: ...
    def sleep(self, seconds: float, /) -> None: ...
