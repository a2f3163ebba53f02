# SPDX-License-Identifier: GPL-2.0-or-later
"""The state of the simulated tie-breaker: the content of its register, and its injected faults."""

from __future__ import annotations

from msgspec import Struct


class Register(Struct):
    """A compare-and-swap register that all nodes share."""

    version: int = 0
    data: bytes = b""
    is_dead: bool = False
    """Every request times out."""
    lost_answers: float = 0.0
    """The fraction of requests that are carried out, but whose answer is lost."""
    delay_us: int = 5_000
    """The round-trip time of a request."""
    unreachable: set[str] = set()
    """The nodes whose requests time out."""

    def repair(self) -> None:
        """Remove all faults, and keep the content."""
        self.is_dead, self.lost_answers, self.delay_us = False, 0.0, 5_000
        self.unreachable.clear()
