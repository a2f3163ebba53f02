# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes a new transition wait for operations that an earlier transition started and that are still running.

An extension: Pacemaker schedules nothing until they have finished. Here each such operation is put into the graph
again, and its node answers the repeated request with the result of the running operation.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.pe.core.actions.operations import demote_action
from ha.pe.model.action import ALWAYS_IN_GRAPH, MIN_RUNNABLE, PSEUDO, actions_on_node
from ha.pe.model.cluster import Action, Node, Resource
from ha.pe.model.resource import with_descendants
from ha.pe.model.roles import Role

_ENDS = {"start": "running", "promote": "promoted"}
"""For each task in flight, the pseudo-action of the enclosing collection that must stay in the graph with it."""


def handle_pending_stop_or_demote(resource: Resource, node: Node) -> tuple[bool, bool]:
    """Return two flags: whether a stop, and whether a demote, of the resource is in flight on its assigned node.

    Such an operation cannot be cancelled, so the caller starts or promotes the resource again afterwards.
    """
    is_stopping = ("stop", node) in resource.in_flight
    is_demoting = ("demote", node) in resource.in_flight and resource.orig_role is Role.PROMOTED
    if is_stopping:
        resource.stop_unexpected = False
    if is_demoting:
        demote_action(resource, node, False)
    return is_stopping, is_demoting


def wait_for_in_flight(top: Resource) -> None:
    """Keep the resource's starts, promotions and probes that are in flight in the graph, so that others wait for them.

    Call this after all orderings are applied. The actions stay optional, because the resource already counts as started
    or promoted, and requiring them would restart its dependents.
    """
    for resource in with_descendants(top):
        for task, node in resource.in_flight:
            if task in _ENDS:
                for action in actions_on_node(resource, resource.key(task), node):
                    _keep_with_pseudo_actions(action, resource.outermost, _ENDS[task])
    for resource, probe in open_probes(top):
        # The resource may be active, so what it needs must not stop or demote before the result is known.
        _keep_with_pseudo_actions(probe, resource.outermost, "stopped")


def open_probes(top: Resource) -> Iterator[tuple[Resource, Action]]:
    """Yield the probes of erased histories, and those in flight, whose entries hide that a history was erased.

    They are matched by the primitive's id. An anonymous clone may probe a node with another instance than the one that
    has read the node's history.
    """
    parts = list(with_descendants(top))
    in_flight: dict[str, list[Node]] = {}
    for resource in parts:
        for task, node in resource.in_flight:
            if task == "monitor":
                in_flight.setdefault(resource.xml_id, []).append(node)
    for resource in parts:
        for node in (*top.cluster.refreshed.get(resource.xml_id, ()), *in_flight.get(resource.xml_id, ())):
            for probe in actions_on_node(resource, resource.key("monitor"), node):
                yield resource, probe


def _keep_with_pseudo_actions(action: Action, outermost: Resource, end: str) -> None:
    """Force `action` into the graph, together with the pseudo-actions that signal its completion.

    These are the `end` pseudo-actions within `outermost`, their notifications, and those for clone-min and
    require-all=false.
    """
    kept = [action]
    for each in kept:
        each.set(ALWAYS_IN_GRAPH)
        for relation in each.after:
            then = relation.action
            is_own = then.resource is not None and then.resource.outermost is outermost
            signals_completion = (is_own and then.uuid.endswith(f"_{end}_0")) or bool(relation.flags & MIN_RUNNABLE)
            if signals_completion and then.has(PSEUDO) and then not in kept:
                kept.append(then)
