# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha status` without its option parser, so that toolsd can serve it without loading click."""

from __future__ import annotations

import gc

from ha.cli.render import terminal
from ha.cli.render.screen import standard_output
from ha.cli.render.status import status_lines
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.status.reading import read_status
from ha.pe.io.collector import paused_collector
from ha.root import Root


def show(root: Root, *, as_json: bool = False, check: bool = False, strict: bool = False, full: bool = False) -> int:
    """Print the status, and return the exit code. `strict` implies `check`."""
    try:
        with paused_collector():
            status = read_status(root)
            gc.freeze()  # the process is about to exit, so the scheduler's model need not be collected
    except ClientError as error:
        return terminal.error("ha status", str(error), error.code, error.remedy)
    if as_json:
        terminal.print_json(status)
    else:
        print("\n".join(status_lines(status, standard_output(), full=full)))
    has_failed = ((check or strict) and not status.passes_check) or (strict and bool(status.problems))
    return Exit.ERROR if has_failed else Exit.OK
