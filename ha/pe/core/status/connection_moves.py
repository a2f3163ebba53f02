# SPDX-License-Identifier: GPL-2.0-or-later
"""Leaves the connection to a remote node on its host when the target of its migration cannot connect.

Problem. Pacemaker takes a failed migrate_from for the loss of the remote node, and fences it. But the failure shows
only that the target cannot reach the node. The source is still connected, because it disconnects only at its stop.

Rule. An extension, for migrations that the crmd announced. The connection counts as running on the source, which
repeats its start to take it back. The target is banned until its failure is cleared or expires. If the remote node is
really down, the source's monitor fails next, and the node is fenced as usual.
"""

from __future__ import annotations

from ha.cib.language.history import ANNOUNCED, LAST_FAILURE
from ha.pe.core.configuration.operations import find_operation, operation_meta, reaction
from ha.pe.core.status.failcounts import lrm_entries
from ha.pe.model.action import OnFail
from ha.pe.model.cluster import Node, Resource


def has_failed_to_take_over(resource: Resource, target: Node, history_id: str) -> bool:
    """Return True if the target's last attempt to connect was a failed migrate_from that has no on-fail of its own."""
    if not resource.is_remote_connection:
        return False
    entries = {each.get("id"): each for each in lrm_entries(resource, target.name, history_id)}
    failure, last = entries.get(history_id + LAST_FAILURE), entries.get(f"{history_id}_last_0")
    if failure is None or last is None or failure.get("operation") != "migrate_from":
        return False
    is_latest = last.get("operation") == "stop" or last.get("call-id") == failure.get("call-id")
    meta = operation_meta(resource, target, "migrate_from", 0, find_operation(resource, "migrate_from", 0))
    on_fail = reaction(resource, "migrate_from", 0, meta.get("on-fail"))
    return is_latest and failure.get("crm-debug-origin") == ANNOUNCED and on_fail is OnFail.RESET_REMOTE
