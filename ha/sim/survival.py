# SPDX-License-Identifier: GPL-2.0-or-later
"""Tests a status's claims about readiness: a copy of the converged cluster loses a random node.

* If the verdict is "well", or the forecast for that node says that all services survive, the copy must serve them all.
* If the forecast says that one stays down, the copy must not. Otherwise the warning is a false alarm.

No resource of the swarm is bound to one node, so none is exempt.
"""

from __future__ import annotations

from collections import Counter
from functools import partial
from random import Random

from ha.client.forecast.record import NodeLoss
from ha.client.status.model import Status
from ha.sim.cluster import Cluster
from ha.sim.forking import in_fork
from ha.sim.guarantees import NoRestarts
from ha.sim.world import Violation, Watcher, World

RECOVERY_LIMIT_MS = 240_000
"""It allows for two takeover graces."""
NOTICED_MS = 10_000
"""The time after which a copy counts as recovered at the earliest. Without quorum, its services stop only later."""
QUIET_MS = 20_000
"""A copy in which nothing has happened for this long, and no takeover grace runs, recovers nothing more."""


class Survival:
    """Raises Violation if a copy of the cluster contradicts a status."""

    def __init__(self, world: World, seed: int) -> None:
        self._world = world
        self._watchers = [each for each in world.watchers if not isinstance(each, NoRestarts)]
        """Those that stay in a copy. The ones that a run adds later, and NoRestarts, do not expect the loss."""
        self._chance = Random(seed)  # not the world's, whose runs must stay as they are
        self.tested: Counter[bool] = Counter()
        """How often the claim was that the services survive, and how often that they do not."""

    def check(self, status: Status) -> None:
        """Lose one of the online cluster nodes in a copy, if the status makes a claim about it."""
        members = [each.name for each in status.nodes if each.kind == "cluster" and each.state != "offline"]
        if len(members) < 2 or status.is_busy:
            return
        lost = self._chance.choice(members)
        loss = next((each for each in status.losses if each.node == lost and each.is_current), None)
        claim = status.verdict == "well" or (None if loss is None else loss.survives)
        if claim is None or (not claim and loss is not None and not _names_a_service(loss, _services(self._world))):
            return
        self.tested[claim] += 1
        down = in_fork(partial(_lose, self._world, lost, self._watchers))
        if claim and down:
            text = f"the verdict is {status.verdict!r} with readiness {status.readiness!r}, but without {lost}"
            raise Violation("readiness", f"{text} these stay down: {', '.join(down)}; forecast: {loss}")
        if not claim and not down:
            raise Violation("readiness", f"all services survive the loss of {lost}, against the forecast: {loss}")


def _names_a_service(loss: NodeLoss, services: set[str]) -> bool:
    """Return True if one of these stays down for a cause that lasts. A fence device may work again before its test."""
    down = (each for each in loss.effects if each.is_problem and each.resource in services)
    reasons = {reason.code for each in down for reason in each.reasons}
    return bool(reasons) and "node-unfenceable" not in reasons


def _lose(world: World, name: str, watchers: list[Watcher]) -> list[str]:
    """Cut a node's power for good, and return the services that are not back when the cluster has done what it can."""
    before = _services(world)
    world.watch_only(*watchers)
    world.nodes[name].is_held_off = True
    world.nodes[name].power_off("the loss that tests readiness")
    world.run_for(NOTICED_MS)

    def is_recovering() -> bool:
        if before <= _services(world):
            return not world.is_quiet(NOTICED_MS // 2)
        return not world.is_quiet(QUIET_MS) or _is_waiting(world)

    world.run_while(is_recovering, RECOVERY_LIMIT_MS, poll_ms=1_000)
    return sorted(before - _services(world))


def _is_waiting(world: World) -> bool:
    """Return True if a DC waits for something, such as the takeover grace or a watchdog."""
    return bool(Cluster(world).busy())


def _services(world: World) -> set[str]:
    """Return the resources that run, and those that are promoted, according to the agents."""
    states = [each for computer in world.computers.values() for each in computer.agents.states.items()]
    promoted = {f"{name} (promoted)" for name, state in states if state == "promoted"}
    return promoted | {name for name, state in states if state in ("started", "promoted")}
