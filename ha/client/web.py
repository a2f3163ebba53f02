# SPDX-License-Identifier: GPL-2.0-or-later
"""How mgmtd, the HTTP API and web console, is started on a node."""

from __future__ import annotations

import importlib.util
import sys

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.root import Root

LIBRARIES = ("litestar", "uvicorn")
"""The extra `web`."""


def require_libraries() -> None:
    """Raise ClientError if the extra `web` is not installed."""
    if missing := [name for name in LIBRARIES if importlib.util.find_spec(name) is None]:
        raise ClientError(
            Exit.NOT_INSTALLED,
            f"mgmtd needs {' and '.join(missing)}: in Heartbeat's source directory, run "
            f"{sys.executable} -m pip install '.[web]'",
        )


def command(root: Root, listen: str | None = None) -> list[str]:
    """Return the command line that runs mgmtd. It imports nothing from the current directory (-P)."""
    options = [] if listen is None else [f"--listen={listen}"]
    return [sys.executable, "-P", "-m", "ha.mgmtd", "--root", root.prefix or "/", *options]
