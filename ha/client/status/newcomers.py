# SPDX-License-Identifier: GPL-2.0-or-later
"""Nodes that are configured and have never joined. The CIB does not have them. Pure functions."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from ha.client.problems import Problem, error, warning
from ha.client.status.links import ALIVE, Reception
from ha.client.status.model import NodeStatus
from ha.client.status.nodes import START
from ha.config.name_lists import listed
from ha.heartbeat.msg import NodeLine
from ha.pe.view import start_remedy


def never_joined(
    receptions: Mapping[str, Reception], joined: Collection[str], voters: Collection[str]
) -> Iterator[Problem]:
    """Yield a warning for each node that a member's cluster layer knows, and the CIB does not.

    `voters` are the nodes of the members' node lists. Any other, such as a deleted node that a ha.cf still names, has
    no vote to miss. `ha config check` reports such a line.
    """
    sightings: dict[str, dict[str, NodeLine]] = {}
    for member, reception in sorted(receptions.items()):
        for line in reception.peers(member):
            if line.node not in joined:
                sightings.setdefault(line.node, {})[member] = line
    for name, lines in sorted(sightings.items()):
        if any(line.is_new for line in lines.values()) or (voters and name not in voters):
            continue
        if any(line.state in ALIVE for line in lines.values()):
            text, remedy = f"{name} is running, but has not joined the cluster", f"to see why, run on {name}: ha status"
        else:
            text = f"{name} is configured and has never joined, so its vote is missing"
            remedy = (
                f"{start_remedy(name)}; if it runs already, open the cluster's port in the firewalls; "
                f"if it is not to join: ha node delete {name}"
            )
        yield warning("node-never-joined", [name], text, remedy)


def isolation_problems(node: str, lines: Sequence[NodeLine], addresses: Iterable[str]) -> Iterator[Problem]:
    """Yield an error if this node, which has never been a member, has peers and receives nothing from any of them."""
    peers = Reception(tuple(lines)).peers(node)
    if peers and not any(line.state in ALIVE or any(line.links.values()) for line in peers):
        names, where = listed(line.node for line in peers), listed(addresses)
        text = f"this node has not joined a cluster yet, and receives nothing from {names}"
        remedy = (
            f"check that the machines have power, that the addresses are right, that the firewalls let these UDP "
            f"packets pass in both directions, and that the keys are the same; "
            f"if the cluster does not run on {names}, run there: {START}"
        )
        yield error("no-peer-reachable", [node], f"{text}; it sends to {where}" if where else text, remedy)


def configured_nodes(node: str, lines: Sequence[NodeLine]) -> tuple[NodeStatus, ...]:
    """Return the nodes of the cluster layer, for a status whose CIB has none yet."""
    return tuple(
        NodeStatus(line.node, "pending" if line.node == node or line.state in ALIVE else "offline")
        for line in lines
        if line.kind == "normal"
    )
