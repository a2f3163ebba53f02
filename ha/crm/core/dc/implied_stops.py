# SPDX-License-Identifier: GPL-2.0-or-later
"""Has clones notified of the demotions and stops that a fencing implies.

Problem. The scheduler creates these notifications in the graph that fences the node. But there is no such graph for a
fencing by hand, for that of a stalled member, or for that of the peer in a two-node cluster. And a graph may end with
its DC, just after the fencing. The node's history is deleted by then, so no later graph has its stops.

Rule. Before it deletes the history, the DC marks the node with its instances that have notify=true. Every graph has
their notifications while the mark lasts. It lasts until the remaining instances have answered the post-stop. The mark
is in the status, so the next DC goes on with it. A notification may be repeated, but is not lost.
"""

from __future__ import annotations

from ha.cib.language.implied_stops import ATTRIBUTE, implied_stops_text, parse_implied_stops
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.history import is_promoted
from ha.crm.model.status import NodeRecord
from ha.lrm.msg import OperationResult

POST_STOP = ("post", "stop")


class ImpliedStops:
    def __init__(self, local: LocalState, shared: SharedParts) -> None:
        self._configuration = local.configuration
        self._status, self._nodes, self._actions = shared.status, shared.nodes, shared.actions
        self._answered: dict[str, set[tuple[str, str]]] = {}
        """For each marked node: the pairs of primitive and other node that have been notified of its stop."""

    def on_fenced(self, node: str) -> None:
        """Mark the node with its instances. Call this before its history is deleted."""
        record = self._status.copy.nodes.get(node)
        if record is not None and (names := record.active_among(self._configuration.current.notified)):
            ended = {name: is_promoted(record.resources[name].operations.values()) for name in names}
            self._answered.pop(node, None)
            self._write(record, _marked(record) | ended)

    def on_result(self, result: OperationResult) -> None:
        """Note the answer to a post-stop. Call this before its action ends. A failed agent is not called again."""
        action = self._actions.by_key.get(result.user_data)
        if action is None or result.operation != "notify" or result.status in ("cancelled", "not connected"):
            return
        request, nodes = action.request, self._status.copy.nodes
        if (request.meta.get("notify_type"), request.meta.get("notify_operation")) != POST_STOP:
            return
        for stopped in request.meta.get("notify_stop_uname", "").split():
            if stopped in nodes and _marked(nodes[stopped]):
                self._answered.setdefault(stopped, set()).add((_primitive(result.resource.id), request.node))

    def review(self) -> None:
        """Remove from the marks what needs no more notifications. Call this only while the CIB is ready."""
        for record in self._status.copy.nodes.values():
            if marked := _marked(record):
                self._write(record, {name: role for name, role in marked.items() if self._is_due(record, name)})

    def _is_due(self, fenced: NodeRecord, name: str) -> bool:
        primitive = _primitive(name)
        if primitive not in self._configuration.current.notified or fenced.is_active(name):
            return False
        answered = {node for each, node in self._answered.get(fenced.name, ()) if each == primitive}
        waiting = (each.name for each in self._status.copy.nodes.values() if _has_instance(each, primitive))
        # A node in maintenance gets no notification. The others must not get theirs again in every transition.
        return any(not (node in answered or (answered and self._nodes.is_in_maintenance(node))) for node in waiting)

    def _write(self, record: NodeRecord, instances: dict[str, bool]) -> None:
        if self._status.copy.set_state(record.name, {ATTRIBUTE: implied_stops_text(instances)}):
            self._status.make_urgent()


def _marked(record: NodeRecord) -> dict[str, bool]:
    return parse_implied_stops(record.attributes.get(ATTRIBUTE))


def _primitive(name: str) -> str:
    return name.partition(":")[0]


def _has_instance(record: NodeRecord, primitive: str) -> bool:
    names = (name for name in record.resources if _primitive(name) == primitive)
    return record.in_cluster and any(map(record.is_active, names))
