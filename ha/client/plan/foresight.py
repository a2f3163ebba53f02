# SPDX-License-Identifier: GPL-2.0-or-later
"""What the cluster will do, decided by its own policy engine and played on a copy until nothing is left to do."""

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
"""Who is not at rest by then swings between two states: no list of steps would be complete."""


class Foresight(Struct, frozen=True):
    summary: tuple[str, ...]
    steps: tuple[Step, ...]
    rests: bool


class _Recorder(ClusterPlayer):
    """Keeps the actions of one transition in the order in which they may be done."""

    def __init__(self, cib: EditedCib, graph: bytes, cluster: Cluster, transition: int) -> None:
        super().__init__(cib, graph, (), lambda name: cluster.find(name) is not None, _nothing, _nothing)
        self.transition = transition
        self.recorded: list[Step] = []

    def _do(self, action: Element) -> None:
        step = step_of(action, self.transition)
        if step is not None:
            self.recorded.append(step)
        super()._do(action)


def _nothing(told: object) -> None:
    """The plan tells it in its own words."""


def step_of(action: Element, transition: int) -> Step | None:
    """None for a mark, or for what the cluster does to its own records."""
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


def foresee(cib: bytes, now_s: int) -> Foresight:
    """Every action succeeds in it. Raises `ha.pe.model.document.CibError`."""
    edited = EditedCib(cib)
    summary: tuple[str, ...] = ()
    steps: list[Step] = []
    for transition in range(1, MAX_TRANSITIONS + 1):
        lines, recorded, finished = _play_transition(edited, transition, now_s)
        summary = summary or lines
        steps.extend(recorded)
        if not recorded or not finished:
            return Foresight(summary, tuple(steps), finished)
        gc.collect()  # a decision is full of cycles, and holds as much memory as the next one needs
    return Foresight(summary, tuple(steps), False)


def _play_transition(edited: EditedCib, transition: int, now_s: int) -> tuple[tuple[str, ...], list[Step], bool]:
    """Decide and play one transition. Return its summary (of the first only), its steps, and whether it finished."""
    cluster = read(edited.text(), now_s)
    graph = decide_on(cluster).graph_xml
    summary = tuple(item.text for item in TransitionSummary(cluster).items()) if transition == 1 else ()
    recorder = _Recorder(edited, graph, cluster, transition)
    finished = recorder.play()
    return summary, recorder.recorded, finished
