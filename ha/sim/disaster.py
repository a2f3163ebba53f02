# SPDX-License-Identifier: GPL-2.0-or-later
"""Simulates the loss of half of the nodes or more, after which an operator forces the survivors to continue.

The operator's confirmation is true: the lost nodes stay off until the network is healed and the survivors are running.
Then they are started together, and added to the cluster again.
"""

from __future__ import annotations

from random import Random

from ha.ccm.msg import GetMembership, MembershipEvent
from ha.sim.agenda import MS
from ha.sim.cluster import Cluster, OperatorError

TRIES = 4
"""How often the operator tries. The survivors refuse at first, and may be suffering other faults."""

ALONE_MS = 15_000
"""How long the lost nodes run before they are added again, so that they have time to do harm."""

ADDED_LIMIT_MS = 120_000


def lose_most(cluster: Cluster, chance: Random) -> list[str]:
    """Power off half of the nodes or more, and force the others to continue. Return the names of the lost nodes."""
    names = list(cluster.world.nodes)
    lost = sorted(chance.sample(names, chance.randrange((len(names) + 1) // 2, len(names))))
    for name in lost:
        cluster.power_off(name)
    left = [name for name in names if name not in lost]
    for _ in range(TRIES):
        cluster.world.run_for(chance.randrange(500, 10_000))
        node = chance.choice(left)
        try:
            answer = _go_on(cluster, node, lost)
        except OperatorError as error:
            answer = str(error)
        cluster.world.log(node, "operator", f"go on without {' '.join(lost)}: {answer}")
        if answer == "done":
            break
    return lost


def _go_on(cluster: Cluster, node: str, lost: list[str]) -> str:
    """Tell `node` to continue without those of the lost nodes that have votes. Return its answer."""
    view = cluster.ask(node, "ccm", GetMembership(), MembershipEvent).view
    named = [name for name in lost if view is not None and name in view.votes]
    return cluster.go_on_without(named, node) if named else "nobody is missed"


def take_back(cluster: Cluster, lost: list[str]) -> None:
    """Start the lost nodes, and add them to the cluster again. Raises OperatorError if that is refused for too long."""
    world = cluster.world
    node = next(name for name in world.nodes if name not in lost)
    world.run_for(ALONE_MS)
    cluster.start(lost)
    world.run_for(ALONE_MS)
    limit_us = world.agenda.now_us + ADDED_LIMIT_MS * MS
    for name in lost:
        while (answer := _add(cluster, name, node)) != "done":
            if world.agenda.now_us >= limit_us:
                raise OperatorError(f"{name} is not added: {answer}")
            world.run_for(1_000)


def _add(cluster: Cluster, name: str, node: str) -> str:
    try:
        return cluster.change_nodes("add", name, node)
    except OperatorError as error:
        return str(error)
