# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_simulate`: show what the cluster would do, and its status afterwards.

options     the command line and its validation
command     the steps of a simulation
source      the input CIB, and --in-place
injections  synthetic events
report      the text and XML output
status      the cluster's status in both forms
scores      the scheduler's scores and utilization
dot         the transition as a Graphviz file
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
