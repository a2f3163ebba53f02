# SPDX-License-Identifier: GPL-2.0-or-later
"""How `ha` begins. `ha status` is asked again and again, and click takes longer to load than it to answer: without
options it does without. All else, and its help, is click's (`ha.cli.ha.root_group`)."""

from __future__ import annotations

import sys


def main() -> int | None:
    if sys.argv[1:] == ["status"]:
        from ha.cli.ha.status import show
        from ha.root import Root, RootError

        try:
            return show(Root.choose())
        except RootError:
            pass  # click's says it
    from ha.cli.ha.root_group import main as by_click

    by_click()
    return None
