# SPDX-License-Identifier: GPL-2.0-or-later
"""Every graph can complete: cycles are broken where that is harmless, and other deadlocked actions are blocked."""

from __future__ import annotations

from ha.pe.core.engine import schedule
from ha.pe.core.graph.completion import Synapse, completable
from ha.pe.model.action import FIRST_IMPLIES_THEN, ORDERED, PSEUDO, RUNNABLE
from ha.pe.model.cluster import Action, Relation, Resource
from tests.unit.pe.small_cib import NOW, cib, primitive


def actions(*tasks: str, resource: Resource | None = None) -> list[Action]:
    found = []
    for id, task in enumerate(tasks, 1):
        action = Action(id, f"R{id}_{task}_0", task, resource, None)
        action.set(RUNNABLE)
        if task == "mark":
            action.set(PSEUDO)
        found.append(action)
    return found


def graph(found: list[Action], *waits: tuple[int, int, int]) -> list[Synapse]:
    """`waits` are (then, first, flags), as indexes."""
    synapses = [Synapse(action, 0, "", "", []) for action in found]
    for then, first, flags in waits:
        synapses[then].inputs.append(Relation(found[first], flags))
    return synapses


def left(synapses: list[Synapse]) -> list[int]:
    return [synapse.action.id for synapse in synapses]


def test_a_completable_graph_is_unchanged() -> None:
    synapses = graph(actions("stop", "start"), (1, 0, FIRST_IMPLIES_THEN))
    assert completable(synapses) is synapses
    assert len(synapses[1].inputs) == 1


def test_a_cycle_is_broken_at_a_probe() -> None:
    synapses = completable(graph(actions("monitor", "stop", "start"), (0, 2, 1), (2, 1, 1), (1, 0, FIRST_IMPLIES_THEN)))
    assert left(synapses) == [1, 2, 3]
    assert [len(synapse.inputs) for synapse in synapses] == [1, 0, 1]


def test_a_cycle_is_never_broken_at_a_mandatory_ordering() -> None:
    found = actions("stop", "start", "start", "start")
    ring = ((1, 2, FIRST_IMPLIES_THEN), (2, 1, FIRST_IMPLIES_THEN), (3, 2, FIRST_IMPLIES_THEN))
    assert left(completable(graph(found, *ring))) == [1]
    assert [action.has(RUNNABLE) for action in found] == [True, False, False, False]


def test_an_action_with_a_missing_input_is_blocked_with_its_notifications() -> None:
    found = actions("mark", "notify", "start", "stop", "start")
    synapses = graph(found[:4], (1, 0, ORDERED), (2, 1, ORDERED))
    synapses[2].inputs.append(Relation(found[4], FIRST_IMPLIES_THEN))
    assert left(completable(synapses)) == [4]


def test_a_pseudo_event_that_other_actions_need_is_kept() -> None:
    found = actions("mark", "start", "start", "start")
    synapses = graph(found[:3], (1, 0, ORDERED), (2, 0, ORDERED))
    synapses[1].inputs.append(Relation(found[3], FIRST_IMPLIES_THEN))
    assert left(completable(synapses)) == [1, 3]


def test_orphaned_notifications_of_a_blocked_resource_are_dropped() -> None:
    some, other = schedule(cib(resources=primitive("A") + primitive("B")), NOW).cluster.resources
    found = actions("mark", "notify", "mark", "notify", "stop", "notify", "start", "start", resource=some)
    announced = ((1, 0, ORDERED), (2, 1, ORDERED), (4, 3, ORDERED), (5, 4, ORDERED))
    ring = ((6, 7, FIRST_IMPLIES_THEN), (7, 6, FIRST_IMPLIES_THEN))
    assert left(completable(graph(found[:6], *announced))) == [1, 2, 3, 4, 5, 6]
    assert left(completable(graph(found, *announced, *ring))) == [4, 5, 6]
    found[0].resource = found[1].resource = found[2].resource = other
    assert left(completable(graph(found, *announced, *ring))) == [1, 2, 3, 4, 5, 6], "another resource's are kept"
