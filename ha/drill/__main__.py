# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads a Plan, the resources' first starts and their latest starts as three lines of JSON, and writes a Report."""

import os
import sys

NICENESS = 10
"""With more, a busy node would let the programs time out, and the job would be slow to die when it is killed."""

if __name__ == "__main__":
    os.nice(NICENESS)  # before the imports, which are most of a small drill
    from ha.drill.job import main
    from ha.drill.leftovers import without_leftovers

    with without_leftovers():
        main(sys.stdin.buffer, sys.stdout.buffer)
    os._exit(0)  # a thread may still wait for a dead mount
