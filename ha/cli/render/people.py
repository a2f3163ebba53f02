# SPDX-License-Identifier: GPL-2.0-or-later
"""Print lines of text that people read, with control characters escaped."""

import sys

from ha.lib.escaping import printable_columns


def echo(line: str, *, err: bool = False) -> None:
    """Print one line with its control characters escaped, to standard error if `err`."""
    print(printable_columns(line), file=sys.stderr if err else sys.stdout, flush=True)
