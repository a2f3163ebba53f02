# SPDX-License-Identifier: GPL-2.0-or-later
"""Waiting for a condition of real processes: the one place where a test lets real time pass."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import TypeVar

from tests.polling import attempts

T = TypeVar("T")

POLL_S = 0.005
SLOWNESS = float(os.environ.get("HA_TEST_SLOWNESS", "1"))
"""The factor by which all timeouts are stretched. An emulated machine sets it."""


def wait_for(condition: Callable[[], T], what: str, timeout_s: float = 20) -> T:
    """Return the first true value of `condition`. After `timeout_s`, raise an AssertionError that names `what`."""
    timeout_s *= SLOWNESS
    for _ in attempts(timeout_s, POLL_S):
        if value := condition():
            return value
    raise AssertionError(f"within {timeout_s:g} s it did not happen that {what}")
