# SPDX-License-Identifier: GPL-2.0-or-later
"""Waits for a step, and reports a command that has not finished."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator
from typing import TypeAlias, TypeVar

from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.client.process.clock import Clock

T = TypeVar("T")
Report: TypeAlias = Callable[[str], None]
"""Shows the operator a line of progress."""


def silent(_text: str) -> None:
    """A Report that shows nothing."""


def wait_while(obstacle: Callable[[], T], timeout_s: float, poll_s: float = 0.1, clock: Clock = time) -> T:
    """Call `obstacle` until its result is false or the time is up, and at least once. Return the last result."""
    deadline = clock.monotonic() + timeout_s
    while (found := obstacle()) and clock.monotonic() < deadline:
        clock.sleep(poll_s)
    return found


@contextlib.contextmanager
def unfinished(state: Callable[[], str], remedy: str = "To finish, run the same command again") -> Iterator[None]:
    """Add to a failure or to Ctrl-C the `state` that is left, unless that is empty. It ends with its separator."""
    try:
        yield
    except (ClientError, KeyboardInterrupt) as error:
        if not (left := state()):
            raise
        cause = error if isinstance(error, ClientError) else ClientError(Exit.ERROR, "interrupted")
        raise caused_by([cause], f"{cause}\n{left}", remedy) from error
