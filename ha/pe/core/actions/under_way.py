# SPDX-License-Identifier: GPL-2.0-or-later
"""Operations that an earlier transition has begun: what is ordered after them waits for them in this one, too.

Each is put into the graph once more, and its node lets the end of the first answer the second. Ours, not Pacemaker's,
which decides nothing until they have ended.
"""

from __future__ import annotations

from ha.pe.core.actions.operations import demote_action
from ha.pe.model.action import ALWAYS_IN_GRAPH, MIN_RUNNABLE, PSEUDO, actions_on_node
from ha.pe.model.cluster import Action, Node, Resource
from ha.pe.model.roles import Role

_ENDS = {"start": "running", "promote": "promoted", "monitor": "stopped"}
"""The mark by which a collection says that all its members have done it. What is being probed may be active: what
it needs is not to be stopped or demoted before the answer."""


def finish_endings(resource: Resource, node: Node) -> tuple[bool, bool]:
    """Whether it is being (stopped, demoted) where it is wanted. That cannot be called off: it is brought back
    afterwards."""
    is_stopping = ("stop", node) in resource.under_way
    is_demoting = ("demote", node) in resource.under_way and resource.orig_role is Role.PROMOTED
    if is_stopping:
        resource.stop_unexpected = False
    if is_demoting:
        demote_action(resource, node, False)
    return is_stopping, is_demoting


def await_beginnings(resource: Resource) -> None:
    """When all is ordered. It counts as started or promoted already, so these actions are optional, and the marks of
    its group or clone with them: to require them would mean a restart."""
    for child in resource.children:
        await_beginnings(child)
    refreshed = resource.cluster.refreshed.get(resource.xml_id, ()) if resource.cluster.refreshed else ()
    for task, node in (*resource.under_way, *(("monitor", node) for node in refreshed)):
        if task in _ENDS:
            for action in actions_on_node(resource, resource.key(task), node):
                _keep_with_marks(action, resource.outermost, _ENDS[task])


def _keep_with_marks(action: Action, outermost: Resource, end: str) -> None:
    """Also those of the notifications after `end`, and that of "enough of these" (clone-min, require-all=false)."""
    kept = [action]
    for each in kept:
        each.set(ALWAYS_IN_GRAPH)
        for relation in each.after:
            then = relation.action
            is_own = then.resource is not None and then.resource.outermost is outermost
            tells_of_it = (is_own and then.uuid.endswith(f"_{end}_0")) or bool(relation.flags & MIN_RUNNABLE)
            if tells_of_it and then.has(PSEUDO) and then not in kept:
                kept.append(then)
