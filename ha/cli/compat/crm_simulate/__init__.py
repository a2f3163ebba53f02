# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_simulate`: what the cluster would do, and how it would look afterwards.

options        the command line, and what is wrong with it
command        the order in which things are done
report         what is told: lines for people, elements for programs
status         how the cluster looks, in both forms
scores         the scores, as the engine reports them
dot            the transition as a picture for Graphviz
injections     made-up events
"""

from __future__ import annotations

import gc
from collections.abc import Sequence

from ha.pe.io.collector import paused_collector


def main(argv: Sequence[str] | None = None) -> int:
    """The command, from its first import to its end without the garbage collector: it would look through the same
    modules and clusters a dozen times for a tenth of the time, and find nothing."""
    with paused_collector():
        from ha.cli.compat.crm_simulate.command import run

        code = run(argv)
        if argv is None:  # this process ends, and nobody has to look through it all once more
            gc.freeze()
        return code
