# SPDX-License-Identifier: GPL-2.0-or-later
"""Checks whether a node has requested to shut down. Several stages need this."""

from __future__ import annotations

from ha.pe.model.cluster import Node


def shutdown_requested(node: Node) -> bool:
    """Return True if the node has requested a clean shutdown, through its "shutdown" attribute."""
    return node.attributes.get("shutdown", "0") != "0"
