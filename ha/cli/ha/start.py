# SPDX-License-Identifier: GPL-2.0-or-later
"""The entry point of `ha`.

Monitoring calls `ha status` often, and toolsd serves it without click. Everything else goes to `ha.cli.ha.root_group`.
"""

from __future__ import annotations

import sys
from collections.abc import Sequence

from ha.cli.render import terminal
from ha.client.exit_codes import Exit
from ha.root import Root, RootError

_FLAGS = {"--check": "check", "--strict": "strict", "--full": "full", "--output-as=json": "as_json"}


def status_options(arguments: Sequence[str]) -> dict[str, bool] | None:
    """Return the options of an `ha status` that needs no option parser, or None for any other command line."""
    words = "\0".join(arguments).replace("\0--output-as\0json", "\0--output-as=json").split("\0")
    if words[0] != "status" or not all(word in _FLAGS for word in words[1:]):
        return None
    return {_FLAGS[word]: True for word in words[1:]}


def main() -> int | None:
    if (options := status_options(sys.argv[1:])) is not None:
        from ha.cli.ha.status import show  # it loads the scheduler and the checks, which most verbs do not need

        try:
            return show(Root.choose(), **options)
        except RootError as error:
            return terminal.error("ha", str(error), Exit.USAGE, error.remedy)
    # Imported here to keep click out of rmd's image, which contains this module.
    from ha.cli.ha.root_group import main as by_click

    by_click()
    return None
