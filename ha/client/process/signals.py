# SPDX-License-Identifier: GPL-2.0-or-later
"""Signals during a command that must undo a temporary change before it ends."""

from __future__ import annotations

import contextlib
import signal
from collections.abc import Iterator


@contextlib.contextmanager
def unwound_by_signals() -> Iterator[None]:
    """Turn the first SIGHUP or SIGTERM into an exception, as Python does with Ctrl-C, and ignore later ones."""
    numbers = (signal.SIGHUP, signal.SIGTERM)

    def leave(number: int, frame: object) -> None:
        for each in numbers:
            signal.signal(each, signal.SIG_IGN)
        raise SystemExit(128 + number)

    before = [signal.signal(each, leave) for each in numbers]
    try:
        yield
    finally:
        for each, handler in zip(numbers, before, strict=True):
            signal.signal(each, handler)
