# SPDX-License-Identifier: GPL-2.0-or-later
"""How much longer the workers of a large cluster wait before they repeat a message.

Problem. When n nodes start together, each has questions from all others to answer, so an answer takes n times as long.
With fixed timeouts every question is repeated, and the repeats alone can keep all nodes too busy to answer in time.

Rule. The timeouts of exchanges between all nodes grow with their number, so that one node's rate of repeats does not.
"""

from __future__ import annotations

NODES_PER_FACTOR = 8


def size_factor(nodes: int) -> int:
    """Return the factor for such a timeout: 1 for up to 8 nodes, 2 for up to 16, and so on."""
    return max(1, -(-nodes // NODES_PER_FACTOR))


def is_large(nodes: int) -> bool:
    """Return True if the cluster omits redundant messages, with which a small one gets over a lost message sooner."""
    return nodes > NODES_PER_FACTOR
