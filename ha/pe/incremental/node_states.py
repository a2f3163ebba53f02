# SPDX-License-Identifier: GPL-2.0-or-later
"""The properties of a node that are compared between scheduler runs, to find out which components a change affects."""

from __future__ import annotations

from typing import NamedTuple

from ha.pe.model.cluster import Node
from ha.pe.model.node import FEATURE_SET_ATTRIBUTE


class NodeState(NamedTuple):
    """A node's properties as of one scheduler run."""

    attributes: tuple[tuple[str, str], ...]
    """The node attributes on which all resources depend."""
    online: bool
    flags: tuple[object, ...]
    """States such as standby, which affect only the node's own resources, its outstanding probes and its fencing."""


def state_of(node: Node, global_attributes: set[str]) -> NodeState:
    """Return the node's state, with the `global_attributes` and the built-in attributes, whose names begin with #.

    The feature set is left out, because it affects only the components whose rules use it.
    """
    attributes = tuple(
        (name, value)
        for name, value in node.attributes.items()
        if name in global_attributes or (name.startswith("#") and name != FEATURE_SET_ATTRIBUTE)
    )
    return NodeState(
        attributes,
        node.online,
        flags=(
            node.score, node.unclean, node.shutdown, node.standby, node.maintenance, node.fail_standby,
            node.expected_up, node.seen, node.probes_allowed,
        ),
    )  # fmt: skip


def is_local_change(before: NodeState, after: NodeState) -> bool:
    """Return True if a node's change affects only the components for which that node is
    relevant (`stable_placements`).
    """
    return before.attributes == after.attributes
