# SPDX-License-Identifier: GPL-2.0-or-later
"""Counts work without a clock."""

import sys


def work_of(call):
    """Return the number of lines, calls and returns that `call` runs."""
    work = 0

    def trace(frame, event, argument):
        nonlocal work
        work += 1
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        call()
    finally:
        sys.settrace(previous)
    return work
