# SPDX-License-Identifier: GPL-2.0-or-later
"""Lets a command learn that one of its writes to the CIB waits for a fencing."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from contextvars import ContextVar

_on_delayed: ContextVar[Callable[[], None]] = ContextVar("on_delayed", default=lambda: None)


@contextlib.contextmanager
def noting_delayed_writes(on_delayed: Callable[[], None]) -> Iterator[None]:
    """Within this context, call `on_delayed` once for each write that waits until this node's only peer is fenced."""
    earlier = _on_delayed.set(on_delayed)
    try:
        yield
    finally:
        _on_delayed.reset(earlier)


def report_delayed_write() -> None:
    """Call the function that the innermost `noting_delayed_writes` was given, if there is one."""
    _on_delayed.get()()
