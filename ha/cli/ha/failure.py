# SPDX-License-Identifier: GPL-2.0-or-later
"""Turn the errors of `ha.client` into a message and an exit code."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from ha.cli.render import terminal
from ha.client.errors import ClientError, caused_by
from ha.client.exit_codes import Exit
from ha.root import RootError


@contextlib.contextmanager
def exit_on_error(program: str) -> Iterator[None]:
    """Turn a ClientError or an invalid root directory into a message and an exit code."""
    try:
        yield
    except (ClientError, RootError) as error:
        code = error.code if isinstance(error, ClientError) else Exit.USAGE
        raise SystemExit(terminal.error(program, str(error), code, error.remedy)) from error


@contextlib.contextmanager
def repeatable(state: str) -> Iterator[None]:
    """After a failure or Ctrl-C, also report the `state` that is left, and that the command can be run again."""
    try:
        yield
    except (ClientError, KeyboardInterrupt) as error:
        cause = error if isinstance(error, ClientError) else ClientError(Exit.ERROR, "interrupted")
        raise caused_by([cause], f"{cause}\n{state}. ", "To finish, run the same command again") from error
