# SPDX-License-Identifier: GPL-2.0-or-later
"""What all resources look at in nodes, compared from one decision to the next."""

from __future__ import annotations

from typing import NamedTuple

from ha.pe.model.node import FEATURE_SET_ATTRIBUTE, Node


class NodeState(NamedTuple):
    """`rest` are those of its states that only its own resources, what has yet to be probed there, and its fencing
    depend on."""

    attributes: tuple[tuple[str, str], ...]
    online: bool
    rest: tuple[object, ...]


def state_of(node: Node, heeded: set[str]) -> NodeState:
    """`heeded` are the attributes that count for all resources, besides those whose names begin with #; but what a node
    speaks counts for who asks."""
    attributes = tuple(
        (name, value)
        for name, value in node.attributes.items()
        if name in heeded or (name.startswith("#") and name != FEATURE_SET_ATTRIBUTE)
    )
    return NodeState(
        attributes,
        node.online,
        rest=(
            node.score, node.unclean, node.shutdown, node.standby, node.maintenance, node.fail_standby,
            node.expected_up, node.seen, node.probes_allowed,
        ),
    )  # fmt: skip


def concerns_some(before: NodeState, after: NodeState) -> bool:
    """Whether only those can be concerned to which the node matters (`incremental.stable_placements`)."""
    return before.attributes == after.attributes
