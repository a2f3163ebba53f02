# SPDX-License-Identifier: GPL-2.0-or-later
"""Predicts the cluster's actions by running the scheduler and simulating its transitions until none is left."""

from __future__ import annotations

import gc

from lxml.etree import _Element as Element
from msgspec import Struct

from ha.client.plan.cluster_player import ClusterPlayer
from ha.client.plan.model import Step
from ha.pe.core.engine import decide_on
from ha.pe.core.reading import read
from ha.pe.model.cluster import Cluster
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.simulate.summary import TransitionSummary

MAX_TRANSITIONS = 6
"""A cluster that is not idle after this many transitions is assumed to oscillate, and the prediction stops."""


class Prediction(Struct, frozen=True):
    """The predicted actions of the cluster."""

    summary: tuple[str, ...]
    """The lines of the first transition's summary."""
    steps: tuple[Step, ...]
    rests: bool
    """True if the cluster is idle after the last step."""


class _Recorder(ClusterPlayer):
    """Simulates one transition and records its actions in an order that respects their dependencies."""

    def __init__(self, cib: EditedCib, graph: bytes, cluster: Cluster, transition: int) -> None:
        super().__init__(cib, graph, (), lambda name: cluster.find(name) is not None, _discard, _discard)
        self.transition = transition
        self.recorded: list[Step] = []

    def _do(self, action: Element) -> None:
        step = step_of(action, self.transition)
        if step is not None:
            self.recorded.append(step)
        super()._do(action)


def _discard(output: object) -> None:
    """Discard the player's progress output."""


def step_of(action: Element, transition: int) -> Step | None:
    """Return the plan step for an action of the graph, or None for a pseudo action or internal bookkeeping."""
    node, operation = str(action.get("on_node")), str(action.get("operation"))
    if action.tag == "crm_event" and operation == "stonith":
        return Step(transition=transition, operation="fence", node=node)
    primitive = action.find("primitive")
    if action.tag != "rsc_op" or primitive is None:
        return None
    attributes = action.find("attributes")
    interval_ms = int(attributes.get("CRM_meta_interval") or 0) if attributes is not None else 0
    return Step(
        transition=transition, operation=operation, resource=str(primitive.get("id")), node=node,
        interval_ms=interval_ms, is_probe=operation == "monitor" and not interval_ms,
    )  # fmt: skip


def predict(cib: bytes, now_s: int) -> Prediction:
    """Predict the actions for this CIB, assuming that all succeed. Raises `ha.pe.model.document.CibError`."""
    edited = EditedCib(cib)
    summary: tuple[str, ...] = ()
    steps: list[Step] = []
    for transition in range(1, MAX_TRANSITIONS + 1):
        lines, recorded, finished = _play_transition(edited, transition, now_s)
        summary = summary or lines
        steps.extend(recorded)
        if not recorded or not finished:
            return Prediction(summary, tuple(steps), finished)
        gc.collect()  # a scheduler run leaves reference cycles, which would double the memory in use
    return Prediction(summary, tuple(steps), False)


def _play_transition(edited: EditedCib, transition: int, now_s: int) -> tuple[tuple[str, ...], list[Step], bool]:
    """Decide and play one transition. Return its summary (of the first only), its steps, and whether it finished."""
    cluster = read(edited.text(), now_s)
    graph = decide_on(cluster).graph_xml
    summary = tuple(item.text for item in TransitionSummary(cluster).items()) if transition == 1 else ()
    recorder = _Recorder(edited, graph, cluster, transition)
    finished = recorder.play()
    return summary, recorder.recorded, finished
