# SPDX-License-Identifier: GPL-2.0-or-later
"""Waiting for a condition of real processes: the one place where a test lets real time pass."""

from __future__ import annotations

import os
import select
import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")

POLL_MS = 5
SLOWNESS = float(os.environ.get("HA_TEST_SLOWNESS", "1"))
"""The factor by which all timeouts are stretched. An emulated machine sets it."""


def wait_for(condition: Callable[[], T], what: str, timeout_s: float = 20) -> T:
    """Return the first true value of `condition`. After `timeout_s`, raise an AssertionError that names `what`."""
    timeout_s *= SLOWNESS
    deadline = time.monotonic() + timeout_s
    while True:
        value = condition()
        if value:
            return value
        assert time.monotonic() < deadline, f"within {timeout_s:g} s it did not happen that {what}"
        select.select([], [], [], POLL_MS / 1000)
