# SPDX-License-Identifier: GPL-2.0-or-later
"""Removes deadlocks from the transition graph, so that every transition can complete. An extension.

Problem. Orderings can form a cycle, for example from contradictory constraints or a probe on a guest that restarts. An
action can also wait for one that is not in the graph. Pacemaker's transition then stalls until it times out, and the
next transition is the same.

Rule. A cycle is broken where that is harmless: after a probe, or at an optional ordering. Any action that still cannot
get its inputs is marked unrunnable and left out, so that it is reported as blocked.
"""

from __future__ import annotations

from ha.lib.reachability import reachable
from ha.pe.model.action import IF_REQUIRED_ON_SAME_NODE, ORDERED, PSEUDO, RUNNABLE
from ha.pe.model.cluster import Action, Relation, Resource


class Synapse:
    """An action in the graph, with the `inputs` that it waits for. `lead` and `text` are its XML before and after its
    id.
    """

    __slots__ = ("action", "inputs", "lead", "priority", "text")

    def __init__(self, action: Action, priority: int, lead: str, text: str, inputs: list[Relation]) -> None:
        self.action = action
        self.priority = priority
        self.lead = lead
        self.text = text
        self.inputs = inputs


def completable(synapses: list[Synapse]) -> list[Synapse]:
    """Return the synapses that can run to completion, in their original order. Inputs are removed to break cycles."""
    stuck = _stuck(synapses)
    if not stuck:
        return synapses
    concerned = _tied_to(stuck, synapses)
    whole = synapses
    while stuck:
        cycle = _find_cycle(stuck)
        opened = cycle is not None and _break_cycle(cycle)
        if not opened:
            synapses = _without_one_deadlock(synapses, stuck, cycle)
        stuck = _stuck(synapses)
    return synapses if synapses is whole else _without_idle(synapses, concerned)


def _tied_to(stuck: dict[int, Synapse], synapses: list[Synapse]) -> set[int]:
    """Return the ids of all actions connected to the stuck ones, by orderings or a shared outermost resource."""
    tied: dict[int, list[int]] = {}
    of_resource: dict[Resource, int] = {}
    for synapse in synapses:
        id, resource = synapse.action.id, synapse.action.resource
        neighbours = [relation.action.id for relation in synapse.inputs]
        if resource is not None:
            neighbours.append(of_resource.setdefault(resource.outermost, id))
        for neighbour in neighbours:
            tied.setdefault(id, []).append(neighbour)
            tied.setdefault(neighbour, []).append(id)
    return set(reachable(stuck, tied))


def _stuck(synapses: list[Synapse]) -> dict[int, Synapse]:
    """Return the synapses whose inputs can never all complete, by action id, in graph order."""
    waiting: dict[int, int] = {}
    followers: dict[int, list[Synapse]] = {}
    ready: list[Synapse] = []
    for synapse in synapses:
        if not synapse.inputs:
            ready.append(synapse)
            continue
        waiting[synapse.action.id] = len(synapse.inputs)
        for relation in synapse.inputs:
            followers.setdefault(relation.action.id, []).append(synapse)
    for synapse in ready:
        for follower in followers.get(synapse.action.id, ()):
            id = follower.action.id
            waiting[id] -= 1
            if waiting[id] == 0:
                ready.append(follower)
    if len(ready) == len(synapses):
        return {}
    return {synapse.action.id: synapse for synapse in synapses if waiting.get(synapse.action.id)}


def _find_cycle(stuck: dict[int, Synapse]) -> list[tuple[Synapse, Relation]] | None:
    """Return one cycle among the stuck synapses, found by depth-first search, or None if there is no cycle.

    Each element is a synapse with the input by which it waits for the next one.
    """
    finished: set[int] = set()
    for start in stuck.values():
        path: list[tuple[Synapse, Relation]] = []
        places: dict[int, int] = {}
        trail = [(start, iter(start.inputs))]
        while trail:
            synapse, inputs = trail[-1]
            places.setdefault(synapse.action.id, len(trail) - 1)
            following = next((r for r in inputs if r.action.id in stuck and r.action.id not in finished), None)
            if following is None:
                trail.pop()
                finished.add(synapse.action.id)
                places.pop(synapse.action.id)
                if path:
                    path.pop()
                continue
            path.append((synapse, following))
            place = places.get(following.action.id)
            if place is not None:
                return path[place:]
            follower = stuck[following.action.id]
            trail.append((follower, iter(follower.inputs)))
    return None


def _break_cycle(cycle: list[tuple[Synapse, Relation]]) -> bool:
    """Remove the least harmful input from a cycle. Return False if none of its inputs may be removed."""
    best = min(cycle, key=lambda link: _harm(link[0].action, link[1]))
    if _harm(best[0].action, best[1]) > _MOST_HARM:
        return False
    best[0].inputs.remove(best[1])
    return True


_MOST_HARM = 2


def _harm(then: Action, relation: Relation) -> int:
    """Rate the harm of dropping an ordering: 0 or 1 if it follows a probe, 2 if it is optional, and 3 if it must be
    kept.
    """
    first = relation.action
    if first.task == "monitor" and first.meta.get("interval", "0") == "0":
        # Prefer to drop the wait for another resource's probe, because a start needs its own probe's result.
        same = first.resource is not None and first.resource is then.resource
        return 1 if same and then.task != "stop" else 0
    if relation.flags in (ORDERED, IF_REQUIRED_ON_SAME_NODE) and first.resource is not then.resource:
        return 2
    return 3


def _without_one_deadlock(
    synapses: list[Synapse], stuck: dict[int, Synapse], cycle: list[tuple[Synapse, Relation]] | None
) -> list[Synapse]:
    """Return the synapses without one cause of deadlock and everything that waits for it. Mark those actions
    unrunnable.

    The cause is the unbreakable `cycle` or, if that is None, the actions that have an input missing from the graph.
    """
    held: set[int] = set()
    if cycle is not None:
        held.update(synapse.action.id for synapse, _ in cycle)
    else:
        known = {synapse.action.id for synapse in synapses}
        held.update(
            synapse.action.id for synapse in stuck.values() if any(r.action.id not in known for r in synapse.inputs)
        )
    growing = True
    while growing:
        before = len(held)
        for id, synapse in stuck.items():
            if id not in held and any(relation.action.id in held for relation in synapse.inputs):
                held.add(id)
        growing = len(held) > before
    assert held, "a stuck action must be in a cycle or have a missing input"
    for id in held:
        stuck[id].action.clear(RUNNABLE)
    held |= _announcements(synapses, held)
    return [synapse for synapse in synapses if synapse.action.id not in held]


def _announces(action: Action) -> bool:
    """Return True if the action is a notification or a pseudo-action other than fencing, and so has no effect."""
    return action.task != "stonith" and (action.task == "notify" or action.has(PSEUDO))


def _without_idle(synapses: list[Synapse], concerned: set[int]) -> list[Synapse]:
    """Return the synapses without the `concerned` notifications and pseudo-actions that no real action precedes or
    follows.

    Otherwise they would be the only work left, and every transition would repeat them.
    """
    before = {s.action.id: [relation.action.id for relation in s.inputs] for s in synapses}
    after: dict[int, list[int]] = {}
    for follower, firsts in before.items():
        for first in firsts:
            after.setdefault(first, []).append(follower)
    work = [synapse.action.id for synapse in synapses if not _announces(synapse.action)]
    busy = {*reachable(work, before), *reachable(work, after)}
    idle = {s.action.id for s in synapses if s.action.resource is not None} & concerned - busy
    for synapse in synapses:
        synapse.inputs[:] = [relation for relation in synapse.inputs if relation.action.id not in idle]
    return [synapse for synapse in synapses if synapse.action.id not in idle]


def _announcements(synapses: list[Synapse], held: set[int]) -> set[int]:
    """Return the ids of the notifications and pseudo-actions that lead only to the blocked actions in `held`.

    They must be left out too, or every transition would repeat them.
    """
    followers: dict[int, list[int]] = {}
    for synapse in synapses:
        for relation in synapse.inputs:
            followers.setdefault(relation.action.id, []).append(synapse.action.id)
    idle: set[int] = set()
    waiting = sorted(held)
    by_id = {synapse.action.id: synapse for synapse in synapses}
    while waiting:
        for relation in by_id[waiting.pop()].inputs:
            first = relation.action
            if first.id in held or first.id in idle or first.id not in by_id:
                continue
            if _announces(first) and all(id in held or id in idle for id in followers[first.id]):
                idle.add(first.id)
                waiting.append(first.id)
    return idle
