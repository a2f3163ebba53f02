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

from ha.cli.compat.crm_simulate.command import run
from ha.pe.io.collector import paused_collector


def main(argv: Sequence[str] | None = None) -> int:
    """Run crm_simulate with the garbage collector paused, which would cost a tenth of the time and free nothing."""
    with paused_collector():
        code = run(argv)
        if argv is None:  # this process ends, and nobody has to look through it all once more
            gc.freeze()
        return code
