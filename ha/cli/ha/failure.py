# SPDX-License-Identifier: GPL-2.0-or-later
"""Turn the errors of `ha.client` into a message and an exit code."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from ha.cli.render import terminal
from ha.client.errors import ClientError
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
