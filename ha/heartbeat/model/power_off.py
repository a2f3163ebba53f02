# SPDX-License-Identifier: GPL-2.0-or-later
"""The times of power-off detection, and the settings of the cluster layer with which it has no effect."""

from __future__ import annotations

from ha.heartbeat.model.ha_cf import Times

ON_COROSYNC = "corosync decides when a node is lost"
MIN_DEADTIME_MS = 4_000
"""A shorter deadtime ends before a typical fence agent has answered."""
MIN_KEEPALIVES = 4


def overdue_ms(times: Times) -> int:
    """Return the silence after which a node is probed. If it does not respond, its fence device is asked."""
    return max(times.keepalive_ms * 3 // 2, times.deadtime_ms // 10)


def deadtime_obstacle(times: Times) -> str:
    """Return why the deadtime is too short for a question to a fence device, or "" if it is long enough."""
    least_ms = max(MIN_DEADTIME_MS, MIN_KEEPALIVES * times.keepalive_ms)
    return f"deadtime is shorter than {least_ms} ms" if times.deadtime_ms < least_ms else ""
