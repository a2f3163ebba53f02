# SPDX-License-Identifier: GPL-2.0-or-later
"""How long the cluster waits for a member that is alive and makes no progress."""

from __future__ import annotations

MARGIN_MS = 7_000
"""Longer than the restart of a worker, and than the time after which a hanging disk is reported as failed."""
DEADTIMES = 3
"""An unreachable member is excluded within this many deadtimes, so that one is never taken for stalled."""
BYTES_PER_MS = 100
"""The least speed at which a node is expected to send, store or schedule a CIB."""


def patience_ms(deadtime_ms: int) -> int:
    """Return the time after which a wait without any progress is a stall."""
    return MARGIN_MS + DEADTIMES * deadtime_ms


def allowance_ms(cib_bytes: int) -> int:
    """Return the time that is added for a CIB of this size, because one step with it shows no progress."""
    return cib_bytes // BYTES_PER_MS
