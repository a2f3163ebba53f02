# SPDX-License-Identifier: GPL-2.0-or-later
"""Non-blocking writes to standard error. A terminal or pipe that is not read must not stall rmd or apphbd."""

from __future__ import annotations

import os
import select


def to_stderr(line: str) -> None:
    """Write up to PIPE_BUF bytes of `line` to standard error, or drop it if the write would block (pipe(7))."""
    try:
        if select.select([], [2], [], 0)[1]:
            os.write(2, line.encode("utf-8", "replace")[: select.PIPE_BUF])
    except OSError:
        return  # standard error is closed
