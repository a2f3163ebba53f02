# SPDX-License-Identifier: GPL-2.0-or-later
"""The checkers of a node that has lost its only peer.

They take from the cluster only the moment at which a node finds itself alone. What it runs, and whether its peer is
fenced, they learn from the agents and the switch.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from ha.lib.machine import Effect
from ha.sim.agenda import MS
from ha.sim.agents import AgentCall, State
from ha.sim.computer import Computer
from ha.sim.guarantees import membership_event
from ha.sim.node import Node
from ha.sim.pairs.setup import NODES, Pair
from ha.sim.plan import REPLICA
from ha.sim.process import Process
from ha.sim.watchdog import EXPIRED
from ha.sim.world import Violation, Watcher, World

KEEPS, PROOF, STOPS, RACE = "survivor", "takeover without proof", "stop without quorum", "needless wait"
"""The names of the violations."""

REACTION_MS = 8_000
"""Enough for a monitor's interval, the restart of a worker, an election, and a few operations."""
REQUEST_MS = 1_500
"""Enough for an election, and for the request to reach the fence agent."""
FAILED_ATTEMPT_MS = 10_000
"""Enough for every level to fail with its retries, or for a tie-breaker to answer."""


def peer_of(node: str) -> str:
    return NODES[NODES[0] == node]


class TakeoverNeedsProof(Watcher):
    """Checks that a node takes nothing over on a guess, even if the guess is right, as `SingleInstance` would accept.

    What a node had when it lost power is not started or promoted on its peer. With fencing, a node that has booted
    starts nothing at all. Both end when the nodes meet, or the other one is fenced or confirmed to be down.
    """

    def __init__(self, world: World, *, has_fencing: bool) -> None:
        self._world, self._has_fencing = world, has_fencing
        self._held: dict[str, set[tuple[str, str]]] = {name: set() for name in NODES}
        """By node: the starts and promotions that it has begun and not undone, as operation and resource."""
        self._lost: dict[str, int] = {}
        self._unmet: dict[str, int] = {}
        """The nodes that have lost power, and those whose peer has booted, each with its fencings until then."""

    def confirm(self, node: str) -> None:
        """Report that an operator has confirmed that this node is down."""
        self._unmet.pop(node, None)
        if self._lost.pop(node, None) is not None:
            self._held[node].clear()

    def powered_off(self, node: Node) -> None:
        self._lost.setdefault(node.name, self._world.switch.confirmations[node.name])

    def powered_on(self, node: Node) -> None:
        if self._has_fencing:
            self._unmet[peer_of(node.name)] = self._world.switch.confirmations[peer_of(node.name)]

    def carrying_out(self, process: Process, effect: Effect) -> None:
        event = membership_event(process, effect)
        if event is not None and event.view is not None and len(event.view.members) == len(NODES):
            for name in NODES:
                self.confirm(name)

    def agent_begins(self, node: Computer, call: AgentCall) -> None:
        action, peer = (call.operation, call.resource_id), peer_of(node.name)
        if call.operation in ("stop", "demote"):
            self._held[node.name] -= {("promote", call.resource_id)}
            self._held[node.name] -= {("start", call.resource_id)} if call.operation == "stop" else set()
        if call.operation not in ("start", "promote"):
            return
        fencings, text = self._world.switch.confirmations[peer], f"{' of '.join(action)} on {node.name}"
        if self._unmet.get(peer) == fencings:
            raise Violation(PROOF, f"{text}, which has neither met nor fenced {peer} since it booted")
        if self._lost.get(peer) == fencings and action in self._held[peer] and peer not in self._world.switch.blocked:
            raise Violation(PROOF, f"{text}, although {peer} had it, and is not fenced")
        if call.unique or call.operation == "promote":
            self._held[node.name].add(action)


class Survivor(Watcher):
    """Checks a healthy node from the moment at which its peer fails, until one of them is fenced, or `end` is called.

    `dependents` gives for a resource the resources that must stop with it, including itself.
    """

    def __init__(self, world: World, name: str, pair: Pair, dependents: Mapping[str, set[str]]) -> None:
        self._world, self._pair, self._dependents = world, pair, dependents
        self.node, self._peer = world.nodes[name], peer_of(name)
        self._had: dict[str, State] = dict(self.node.agents.states)
        self._fencings, self._requests = world.switch.confirmations.total(), world.switch.requests[self._peer]
        self._has_ended = False
        self._alone_us: int | None = None
        self._is_quorate = True
        self._disturbed_us = 0
        self._is_delayed = False
        self._waited_ms = 0
        """How long the node was alone without calling a fence agent."""
        self._failed: set[str] = set()
        self._released: set[str] = set()
        """The resources that need not run any more."""
        self._revoked: set[str] = set()
        self.is_fencing_hopeless = False
        """Every attempt to fence fails at once."""
        self.does_switch_answer = True
        """Otherwise an attempt may end with the question whether the switch has an outlet for the peer."""

    @property
    def is_watched(self) -> bool:
        return not self._has_ended and self._world.switch.confirmations.total() == self._fencings

    @property
    def is_untouched(self) -> bool:
        """True if the node must still run exactly what it ran before."""
        return self._pair.keeps_resources(self.node.name) and not (self._has_ended or self._failed or self._released)

    def end(self) -> None:
        self._has_ended = True

    def on_failure(self, resource_id: str) -> None:
        """Report that a resource fails here. It and its dependents may stop, and must then run again."""
        self._failed |= self._dependents[resource_id]
        self._disturbed_us = self._world.agenda.now_us

    def release(self, resource_ids: Iterable[str]) -> None:
        """Report that these resources were told to stop or to move."""
        self._released.update(*(self._dependents[each] for each in resource_ids))

    def on_revocation(self, resource_id: str) -> None:
        """Report that this node has acknowledged the revocation of a resource's ticket."""
        self._revoked.add(resource_id)
        self._disturbed_us = self._world.agenda.now_us

    def on_delay(self, until_us: int) -> None:
        """Report a fault of a worker or a disk, which may delay the node's work, but is no reason to stop anything."""
        self._disturbed_us, self._is_delayed = max(self._disturbed_us, until_us), True

    def powered_off(self, node: Node) -> None:
        """Without a tie-breaker the peer never has the quorum to rely on a watchdog, so that reset helps nobody."""
        if node is self.node and self.is_watched and node.why_off == EXPIRED and not self._pair.has_tie_breaker:
            raise Violation(KEEPS, f"the watchdog resets {node.name}, which is healthy")
        self._has_ended |= node is self.node

    def carrying_out(self, process: Process, effect: Effect) -> None:
        event = membership_event(process, effect)
        if process.host is self.node.host and event is not None and (view := event.view) is not None:
            self._is_quorate = view.quorate
            if len(view.members) > 1:
                self._alone_us = None
            elif self._alone_us is None:
                self._alone_us = self._world.agenda.now_us

    def agent_begins(self, node: Computer, call: AgentCall) -> None:
        if node is not self.node or call.operation not in ("stop", "demote") or not self.is_watched:
            return
        if self._pair.keeps_resources(node.name) and call.resource_id not in self._failed | self._released:
            raise Violation(KEEPS, f"{call.operation} of {call.resource_id} on {node.name}, which is healthy")

    def check_progress(self) -> None:
        """Raise Violation if the node has had the time for something, and has not done it."""
        if self._alone_us is None or not self.is_watched:
            return
        now_us, pair, name = self._world.agenda.now_us, self._pair, self.node.name
        alone_ms, calm_ms = (now_us - self._alone_us) // MS, (now_us - max(self._alone_us, self._disturbed_us)) // MS
        wait_ms = pair.longest_wait_ms(self._peer, after_restart=self._is_delayed)
        must_fence = pair.device and self.does_switch_answer and not (pair.has_tie_breaker or self._is_delayed)
        has_called = self._world.switch.requests[self._peer] != self._requests
        if not has_called:
            self._waited_ms = alone_ms
        elif not self._is_delayed:
            wait_ms = min(wait_ms, self._waited_ms + REQUEST_MS)
        if must_fence and alone_ms > wait_ms + REQUEST_MS and not has_called:
            raise Violation(RACE, f"{name} has been alone for {alone_ms} ms, and has not begun to fence {self._peer}")
        if pair.keeps_resources(name) and calm_ms > REACTION_MS:
            self._check_resources(calm_ms)
        has_lost = not self._is_quorate and (self.is_fencing_hopeless or pair.has_tie_breaker)
        if has_lost and pair.stops_resources(name) and calm_ms > wait_ms + FAILED_ATTEMPT_MS:
            self._check_stopped(calm_ms)

    def _check_resources(self, calm_ms: int) -> None:
        for resource_id, state in self._had.items():
            found = self.node.agents.state(resource_id)
            if resource_id in self._revoked and found != "stopped":
                raise Violation(STOPS, f"{resource_id} still runs on {self.node.name} without its ticket")
            if resource_id not in self._released and found != state:
                raise Violation(KEEPS, f"{resource_id} is not {state} again on {self.node.name} after {calm_ms} ms")

    def _check_stopped(self, calm_ms: int) -> None:
        """With fencing, as in Pacemaker, a stop waits for the stops of its dependents on the unfenced peer."""
        states, has_fencing = self.node.agents.states, self._pair.means != "none"
        for resource_id, state in states.items():
            others = self._dependents[resource_id] - {resource_id}
            if has_fencing and any(name not in self._had or name in self._released for name in others):
                continue
            may_stay = self._pair.policy == "demote" and resource_id == REPLICA and state == "started"
            if state != "stopped" and not may_stay:
                raise Violation(STOPS, f"{resource_id} is {state} on {self.node.name} after {calm_ms} ms")
