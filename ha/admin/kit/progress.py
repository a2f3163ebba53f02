# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports the steps of a command, and a command that has not finished."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import TypeAlias

from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit

Report: TypeAlias = Callable[[str], None]
"""Shows the operator a line of progress."""


def silent(_text: str) -> None:
    """A Report that shows nothing."""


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
