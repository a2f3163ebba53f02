# SPDX-License-Identifier: GPL-2.0-or-later
"""The codes in `ha.crm.msg.Stall.cause`, which say what a crmd is waiting for."""

from __future__ import annotations

# The DC waits for a member.
REPLICATION = "replication"
"""Its cib does not acknowledge a change, and the other members are too few to commit it."""
JOIN = "join"
"""Its crmd has not reported which resources run there, which holds back a start."""
ACTION = "action"
"""Its crmd does not acknowledge an action, or has gone down before reporting the result."""
LAGGING = "lagging"
"""Its cib is behind. The DC does not wait for it, so this is the only cause that holds up nothing."""

# The DC waits for its own node.
CIB, PENGINE, TENGINE = "cib", "pengine", "tengine"
"""That worker does not answer."""
STORAGE = "storage"
"""The cib works, but cannot commit, although no member is stalled."""
MEMBERSHIP = "membership"
"""ccm has neither confirmed the view nor reported a new one."""
UNKNOWN = "unknown"
"""A scheduler run is due and does not begin."""

# Another member waits.
DC = "dc"
"""The DC does not acknowledge the result of an operation."""
ELECTION = "election"
"""The view has quorum and no DC."""


def operation_wait(operation: str, resource: str, node: str, timeout_ms: int) -> str:
    """Return the DC's sentence for an operation that it waits for. `ha status` omits it if it lists the operation."""
    return f"{operation} of {resource} on {node} (timeout {-(-timeout_ms // 1000)} s)"
