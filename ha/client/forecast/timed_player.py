# SPDX-License-Identifier: GPL-2.0-or-later
"""Plays a transition in which every action takes its whole timeout, a start may fail, and a node may be unfenceable."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from typing import NamedTuple

from lxml.etree import _Element as Element

from ha.cib.language.node_names import node_key
from ha.cib.language.values import integer
from ha.lrm.model.queue import STARTS
from ha.pe.core.status.failcounts import base_name
from ha.pe.simulate.cluster_player import ClusterPlayer
from ha.pe.simulate.edited_cib import EditedCib
from ha.pe.simulate.play import Step

Durations = Mapping[tuple[str, str], int]
"""The last measured milliseconds, by primitive and operation."""
FAILED_START = "failed start"


class Elapsed(NamedTuple):
    """The time along the longest chain of actions up to some point."""

    total_ms: int = 0
    fencing_ms: int = 0
    """The part of `total_ms` that is fencing."""
    measured_ms: int | None = None
    has_unmeasured: bool = False


class Performed(NamedTuple):
    """An action that an agent or a fence device has carried out."""

    operation: str
    resource: str
    """The resource's id without an instance number. Empty for fencing."""
    node: str
    end: Elapsed


def latest(times: Iterable[Elapsed]) -> Elapsed:
    """Return the time at which all of these chains have ended."""
    chains = list(times)
    longest = max(chains, key=lambda each: each[:2])
    measured = [each.measured_ms for each in chains if each.measured_ms is not None]
    return Elapsed(*longest[:2], max(measured, default=None), any(each.has_unmeasured for each in chains))


class TimedPlayer(ClusterPlayer):
    """Plays a transition and adds up its times.

    `fencing_ms` receives a node and all that the transition fences. It returns the time to fence that node, or None if
    that is impossible.

    `futile_starts` has the connections to lost remote nodes, each with the number of nodes that try it in turn. Such a
    start is performed as "connect", and the actions that wait for it are left to the next transition.

    `exit_codes` has the starts that fail, by primitive and `node_key`. Such a start is performed as FAILED_START. It
    holds back only the actions that wait for it, so that many failures do not need as many transitions.
    """

    def __init__(
        self, cib: EditedCib, graph: bytes, is_known: Callable[[str], bool], start: Elapsed, durations: Durations,
        fencing_ms: Callable[[str, Collection[str]], int | None], futile_starts: Mapping[str, int],
        exit_codes: Mapping[tuple[str, str], int],
    ) -> None:  # fmt: skip
        super().__init__(cib, graph, (), is_known, lambda _: None, lambda _: None)
        self.performed: list[Performed] = []
        self._start = start
        self._durations = durations
        self._futile_starts = futile_starts
        self._exit_codes = exit_codes
        self._inputs = {action: step.inputs for step in self.left for action in step.actions}
        self._ends: dict[str, Elapsed] = {}
        targets = {str(action.get("on_node")) for action in self._inputs if _is_fencing(action)}
        self._fencing_ms: Callable[[str], int | None] = lambda target: fencing_ms(target, targets)

    def _is_ready(self, step: Step) -> bool:
        targets = (str(action.get("on_node")) for action in step.actions if _is_fencing(action))
        return super()._is_ready(step) and all(self._fencing_ms(target) is not None for target in targets)

    def _do(self, action: Element) -> None:
        end = latest((self._start, *(self._ends[id] for id in self._inputs[action])))
        operation, node = str(action.get("operation")), str(action.get("on_node"))
        primitive = action.find("primitive")
        if _is_fencing(action):
            took_ms = (self._fencing_ms(node) or 0) + 1000 * _number(action, "priority_fencing_delay")
            end = end._replace(total_ms=end.total_ms + took_ms, fencing_ms=end.fencing_ms + took_ms)
            self.performed.append(Performed("fence", "", node, end))
        elif action.tag == "rsc_op" and primitive is not None:
            resource = base_name(str(primitive.get("id")))
            if operation == "start" and resource in self._futile_starts:
                total_ms = end.total_ms + self._futile_starts[resource] * _number(action, "timeout")
                self.performed.append(Performed("connect", resource, node, end._replace(total_ms=total_ms)))
                return
            if operation not in ("cancel", "delete"):
                end = self._after(end, action, self._durations.get((resource, operation)))
            if operation in STARTS and (exit_code := self._exit_codes.get((resource, node_key(node)))):
                self.failures, operation = [f"{primitive.get('id')}_{operation}_0@{node}={exit_code}"], FAILED_START
            self.performed.append(Performed(operation, resource, node, end))
        elif action.tag == "crm_event":
            if operation == "stonith":
                self._unfence(action, node)
            self.performed.append(Performed(operation, "", node, end))
        self._ends[str(action.get("id"))] = end
        super()._do(action)
        if self.failures:
            self.failures, self.abort_priority = (), 0

    def _unfence(self, action: Element, node: str) -> None:
        """Record what the controller records, or the node would be unfenced in every transition."""
        state = self.cib.node_state(node)
        self.cib.set_transient(state, "#node-unfenced", "1")
        for name in ("all", "secure"):
            if (digests := _meta(action, f"digests_{name}")) is not None:
                self.cib.set_transient(state, f"#digests-{name}", digests)

    @staticmethod
    def _after(begin: Elapsed, action: Element, measured_ms: int | None) -> Elapsed:
        total_ms = begin.total_ms + _number(action, "timeout")
        if measured_ms is None:
            return begin._replace(total_ms=total_ms, has_unmeasured=True)
        return begin._replace(total_ms=total_ms, measured_ms=(begin.measured_ms or 0) + measured_ms)


def _is_fencing(action: Element) -> bool:
    is_stonith = action.tag == "crm_event" and action.get("operation") == "stonith"
    return is_stonith and _meta(action, "stonith_action") != "on"


def _meta(action: Element, name: str) -> str | None:
    attributes = action.find("attributes")
    return None if attributes is None else attributes.get(f"CRM_meta_{name}")


def _number(action: Element, name: str) -> int:
    return max(0, integer(_meta(action, name)) or 0)
