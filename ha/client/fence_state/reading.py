# SPDX-License-Identifier: GPL-2.0-or-later
"""Asks this node's stonithd for its status."""

from __future__ import annotations

from ha.client.source.workers import ASK_TIMEOUT_MS, ask
from ha.root import Root
from ha.stonith.msg import FencingStatus, GetFencingStatus


def status(root: Root, timeout_ms: int = ASK_TIMEOUT_MS) -> FencingStatus:
    """Return the devices of each node, the last results of their tests, and what would hinder fencing."""
    return ask(
        root, "stonithd", FencingStatus, lambda number: GetFencingStatus(request_id=number), timeout_ms=timeout_ms
    )
