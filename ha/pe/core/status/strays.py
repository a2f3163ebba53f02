# SPDX-License-Identifier: GPL-2.0-or-later
"""Recognises a stray: a resource that may be active on a standby, where nothing but failures is known of it.

Problem. A failed probe counts as an active copy. If the resource runs well on another node, Pacemaker takes it for
multiply active, and restarts that copy with all that depends on it. The same follows from a failed stop on the standby.

Rule. An extension, for results that our crmd has recorded. Such a history is read after all others. If the resource
then runs well on one node, it does not count as active on the standby. `ha.pe.core.actions.strays` ends it there.
"""

from __future__ import annotations

from ha.cib.language.history import (
    FAILED_PROMOTED,
    NOT_RUNNING,
    OK,
    RESULT,
    RUNNING_PROMOTED,
    WITHOUT_DEGRADATION,
    Execution,
)
from ha.pe.core.configuration.operations import is_probe
from ha.pe.model.action import OnFail
from ha.pe.model.cluster import Cluster, Node, Resource
from ha.pe.model.enums import MultiplyActive
from ha.pe.model.history import Recorded, ResourceHistory

_CONCLUSIVE = (OK, NOT_RUNNING, RUNNING_PROMOTED, FAILED_PROMOTED, *WITHOUT_DEGRADATION)
_LOCAL_REACTIONS = (OnFail.RESTART, OnFail.FENCE_NODE, OnFail.BLOCK)


def may_show_stray(cluster: Cluster, history: ResourceHistory) -> bool:
    """Return True if the history has only a failed probe or stop, of a resource that may run only once."""
    if history.finds_nothing or not history.operations or not all(map(_is_inconclusive, history.operations)):
        return False
    resource = cluster.find(history.id)
    return resource is not None and resource.unique and not (resource.is_remote_connection or resource.top.promotable)


def _is_inconclusive(recorded: Recorded) -> bool:
    if recorded.element.get("crm-debug-origin") != RESULT or recorded.execution is Execution.PENDING:
        return False
    if is_probe(recorded.task, recorded.interval_ms):
        return recorded.exit_code not in _CONCLUSIVE and not recorded.masks_failure
    return recorded.task == "stop" and recorded.exit_code != OK


def is_stray(resource: Resource, node: Node, on_fail: OnFail) -> bool:
    """Return True if a good copy runs elsewhere, and the reaction to such a history concerns only its own node."""
    can_end_it = (node.online or node.unclean) and not (node.maintenance or node.is_unreachable or node.is_guest)
    if not can_end_it or on_fail not in _LOCAL_REACTIONS or resource.cluster.keeps_resources:
        return False
    if resource.multiply_active is MultiplyActive.BLOCK or resource.migration_target is not None:
        return False
    is_well = resource.managed and not resource.failed and len(resource.active) == 1
    return is_well and resource.active[0].online and not resource.active[0].unclean
