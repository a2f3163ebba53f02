# SPDX-License-Identifier: GPL-2.0-or-later
"""Pauses the garbage collector while the scheduler runs."""

from __future__ import annotations

import gc
from collections.abc import Iterator
from contextlib import contextmanager


@contextmanager
def paused_collector() -> Iterator[None]:
    """Disable the cyclic garbage collector for the duration of the `with` block.

    A scheduler run creates hundreds of thousands of objects, which all stay alive until it ends. Scanning them frees
    nothing, and takes a quarter of the time with 32 nodes and 1,000 primitives.
    """
    was_enabled = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_enabled:
            gc.enable()
