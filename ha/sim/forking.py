# SPDX-License-Identifier: GPL-2.0-or-later
"""Continues a simulation in a copy of the process, so that the original stays as it is."""

from __future__ import annotations

import gc
import os
import pickle
import traceback
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")


class ForkError(Exception):
    """A forked run has ended without a result."""


def in_fork(action: Callable[[], T]) -> T:
    """Call `action` in a copy of this process, and return its result. Raises ForkError if it gives none."""
    reading, writing = os.pipe()
    pid = os.fork()
    if pid == 0:
        status = 1
        try:
            os.close(reading)
            gc.disable()  # a collection would touch, and thus copy, most of the parent's memory
            with open(writing, "wb") as pipe:
                pickle.dump(action(), pipe)
            status = 0
        except Exception:
            traceback.print_exc()
        finally:
            os._exit(status)
    os.close(writing)
    with open(reading, "rb") as pipe:
        data = pipe.read()
    if code := os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]):
        raise ForkError(f"a forked run has ended with status {code}, and without a result")
    result: T = pickle.loads(data)
    return result
