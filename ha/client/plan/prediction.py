# SPDX-License-Identifier: GPL-2.0-or-later
"""Predicts the cluster's actions by running the scheduler and simulating its transitions until none is left."""

from __future__ import annotations

import gc
from typing import NamedTuple

from lxml.etree import _Element as Element
from msgspec import Struct

from ha.client.plan.deviations import snapshot
from ha.client.plan.model import Snapshot, Step
from ha.pe.core.engine import decide_on
from ha.pe.core.reading import read
from ha.pe.io.collector import paused_collector
from ha.pe.model.cluster import Cluster
from ha.pe.simulate.cluster_player import ClusterPlayer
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
    cib: bytes
    """The CIB after the last step."""
    end: Snapshot | None
    """The state in which the cluster becomes idle, if it does."""
    is_firm: bool
    """False if the actions depend on timing: some follow only after a fencing, a remote connection or another event."""


class _Recorder(ClusterPlayer):
    """Simulates one transition and records its actions in an order that respects their dependencies."""

    def __init__(self, cib: EditedCib, graph: bytes, cluster: Cluster, transition: int) -> None:
        super().__init__(cib, graph, (), lambda name: cluster.find(name) is not None, _discard, _discard)
        self.transition = transition
        self.recorded: list[Step] = []
        self.has_cleared = False

    def _do(self, action: Element) -> None:
        step = step_of(action, self.transition)
        if step is not None:
            self.recorded.append(step)
        self.has_cleared |= action.get("operation") == "clear_failcount"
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
        with paused_collector():
            played = _play_transition(edited, transition, now_s)
            if played.is_only_cleanup:  # as after a corrected parameter; the cluster then decides again at once
                played = _play_transition(edited, transition, now_s)
            # A scheduler run leaves reference cycles, which would double the memory in use. With the collector paused
            # they are still young, and a full collection would cost as much as the calling program is large.
            gc.collect(0)
        summary = summary or played.summary
        steps.extend(played.steps)
        if not played.steps or not played.is_finished:
            break
    end = played.start if played.is_finished and not played.steps else None
    connections = {each.get("id") for each in edited.status.iterfind("node_state[@remote_node]")}
    is_firm = not any(
        step.transition > 1 or step.operation == "fence" or step.resource in connections
        for step in steps
        if not step.is_minor
    )
    return Prediction(summary, tuple(steps), end is not None, edited.text(), end, is_firm)


class _Transition(NamedTuple):
    start: Snapshot
    summary: tuple[str, ...]
    """Empty unless this is the first transition."""
    steps: list[Step]
    is_finished: bool
    is_only_cleanup: bool
    """It has no steps, but forgets a failure."""


def _play_transition(edited: EditedCib, transition: int, now_s: int) -> _Transition:
    """Decide and play one transition."""
    cluster = read(edited.text(), now_s)
    start = snapshot(cluster)
    graph = decide_on(cluster).graph_xml
    summary = tuple(item.text for item in TransitionSummary(cluster).items()) if transition == 1 else ()
    recorder = _Recorder(edited, graph, cluster, transition)
    is_finished = recorder.play()
    is_only_cleanup = is_finished and recorder.has_cleared and not recorder.recorded
    return _Transition(start, summary, recorder.recorded, is_finished, is_only_cleanup)
