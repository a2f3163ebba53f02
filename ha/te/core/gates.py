# SPDX-License-Identifier: GPL-2.0-or-later
"""Gates: the safety checks and limits that hold back an action whose inputs are done.

Problem. Thousands of actions may wait at once. Checking each of them after every result takes quadratic time.

Rule. An action waits in the queue of the first gate that is closed to it. A result reopens only the gates that its
action occupied, and these release only as many actions as they have room for.
"""

from __future__ import annotations

import heapq
import sys
from collections import Counter
from collections.abc import Iterator, Mapping
from typing import Literal, NamedTuple

from ha.te.model import Action


class Gate(NamedTuple):
    kind: Literal["fencing", "stop", "migrations", "actions", "node", "remote", "router", "batch"]
    name: str = ""
    """The resource for "stop", nothing for "batch", and otherwise the node."""
    lane: str = ""
    """For a node's limit: the kind of operation. Each has its own limit, so that hanging starts delay no stop."""


class Candidate(NamedTuple):
    """An action whose inputs are done. Candidates start in ascending order."""

    is_deferred_probe: bool
    """It is a probe that has had to wait for the node limit. Other actions overtake it, as they may recover a service.
    """
    is_new: bool
    """It does not repeat an operation that is still running."""
    synapse_id: int
    action_id: int


BATCH = Gate("batch")
REMOTE_SHARE = 4
"""A remote node's limit is the node limit divided by this, because pacemaker-remoted runs all requests at once."""
ROUTER_FACTOR = 2
"""The remote nodes of one connection host together get this multiple of the node limit."""


class Gates:
    """The gates of one transition, and the actions that wait at them. A limit of 0 means none."""

    def __init__(
        self, batch_limit: int, migration_limit: int, node_limit: int, action_limits: Mapping[str, int]
    ) -> None:
        self._action_limits = action_limits
        self._limits = {
            "batch": batch_limit, "migrations": migration_limit, "node": node_limit,
            "remote": -(-node_limit // REMOTE_SHARE), "router": node_limit * ROUTER_FACTOR,
        }  # fmt: skip
        self._occupants: Counter[Gate] = Counter()
        """For a limit: the running actions. For a safety check: the fencings or stops that have not succeeded yet."""
        self._queues: dict[Gate, list[Candidate]] = {}
        self._reopened: dict[Gate, None] = {}

    def register(self, action: Action) -> None:
        """Close the gate that only this action's success opens, if any. Call it for all actions before one starts."""
        if (gate := _opened_by(action)) is not None:
            self._occupants[gate] += 1

    def is_unsafe(self, action: Action) -> bool:
        """Return True if an action must wait for the fencing of its node or, as a start, for a stop of its resource."""
        return any(not self._room(gate) for gate in _safety_checks(action))

    def hold(self, candidate: Candidate, action: Action) -> bool:
        """Queue an action at the first gate that is closed to it. Return False if all are open."""
        for gate in (*_safety_checks(action), *self._limits_on(action)):
            if not self._room(gate):
                if gate.lane and action.is_probe:
                    candidate = candidate._replace(is_deferred_probe=True)
                heapq.heappush(self._queues.setdefault(gate, []), candidate)
                return True
        return False

    def on_started(self, action: Action) -> None:
        for gate in self._limits_on(action):
            self._occupants[gate] += 1

    def on_finished(self, action: Action, ok: bool) -> None:
        opened = _opened_by(action) if ok else None
        for gate in (*self._limits_on(action), *([opened] if opened is not None else [])):
            self._occupants[gate] -= 1
            assert self._occupants[gate] >= 0, f"more actions left {gate} than entered it"
            self._reopened[gate] = None

    def release(self) -> list[Candidate]:
        """Remove and return the actions for which their gates have room. Another gate may still be closed to them."""
        released: list[Candidate] = []
        if not self._room(BATCH):
            return released  # they would only move to its queue, and back
        for gate in list(self._reopened):
            queue = self._queues.get(gate, [])
            count = min(self._room(gate), len(queue))
            released += [heapq.heappop(queue) for _ in range(count)]
            if not count:  # otherwise the room may stay unused, and is offered again
                del self._reopened[gate]
        return released

    def _room(self, gate: Gate) -> int:
        """Return how many actions may pass a gate now."""
        occupants = self._occupants.get(gate, 0)
        if gate.kind in ("fencing", "stop"):
            return 0 if occupants else sys.maxsize
        limit = self._action_limits[gate.name] if gate.kind == "actions" else self._limits[gate.kind]
        return max(0, limit - occupants) if limit > 0 else sys.maxsize

    def _limits_on(self, action: Action) -> Iterator[Gate]:
        if action.kind == "pseudo_event":
            return
        if action.task in ("migrate_to", "migrate_from"):
            yield Gate("migrations", action.node)
        if action.kind == "rsc_op" and self._action_limits:
            yield from (Gate("actions", node) for node in _busy_nodes(action) if node in self._action_limits)
        if action.kind == "rsc_op" and action.router not in ("", action.node):
            yield Gate("remote", action.node, _lane(action))
            yield Gate("router", action.router, _lane(action))
        elif action.kind == "rsc_op" and action.resource.get("class") != "stonith":
            yield Gate("node", action.node, _lane(action))
        yield BATCH


def _busy_nodes(action: Action) -> list[str]:
    """Return the members against whose action limits an operation counts."""
    if action.task in ("migrate_to", "migrate_from") and not action.router:
        return sorted({action.meta.get(end, action.node) for end in ("migrate_source", "migrate_target")})
    return [action.router or action.node]


def _lane(action: Action) -> str:
    if action.task in ("stop", "demote"):
        return "stops"
    return "others" if action.meta.get("interval", "0") == "0" else "monitors"


def _safety_checks(action: Action) -> Iterator[Gate]:
    if action.kind != "rsc_op":
        return
    yield Gate("fencing", action.node)
    if action.router:
        yield Gate("fencing", action.router)
    if action.task == "start" and "clone" not in action.meta:
        yield Gate("stop", action.resource_id)


def _opened_by(action: Action) -> Gate | None:
    if action.fences:
        return Gate("fencing", action.node)
    if action.kind == "rsc_op" and action.task == "stop" and "clone" not in action.meta:
        return Gate("stop", action.resource_id)
    return None
