# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides whether an action can reach a remote node, or may change its connection.

An action for a remote node goes to its *router*, the member that the scheduler expects to hold the connection. A
migration of the connection ends the router's session, and with it the results of all operations that are running.
So operations and a migration never overlap: whichever comes second is refused, and the next transition repeats it.
"""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language.history import ARRIVAL, LAST_FAILURE
from ha.cib.language.node_names import node_key
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.history import is_held, last_operation, migrated_to
from ha.crm.model.operations import is_for_connection, remote_node_of
from ha.crm.model.remote_nodes import connection_histories, may_be_active
from ha.crm.model.status import ResourceRecord
from ha.te.msg import RequestAction


class Routes:
    def __init__(self, local: LocalState, shared: SharedParts) -> None:
        self._membership, self._configuration = local.membership, local.configuration
        self._status, self._joins, self._actions = shared.status, shared.joins, shared.actions

    def corrected(self, request: RequestAction) -> RequestAction:
        """Return the request with the source of an abandoned migration of the connection as its router, if it is one.

        After a migrate_to, the connection counts as active on both members. If it is then to be stopped, the scheduler
        may route through the target, which has never connected.
        """
        status, node = self._status.copy, remote_node_of(request)
        if not node or node not in status.nodes:
            return request
        host = status.router_of(node)
        source, target = status.find(host, node), status.find(request.router, node)
        if source is None or target is None or migrated_to(source.operations.values()) != request.router:
            return request
        return replace(request, router=host) if _is_only_expected(target) else request

    def release_objection(self, request: RequestAction) -> str:
        """Return why the release on the receiving member must not get this action, or ""."""
        member = request.router or request.node
        is_new_kind = remote_node_of(request) or (is_for_connection(request) and request.task != "delete")
        if is_new_kind and self._joins.lacks_remote_nodes(member):
            return f"{member} runs a release that cannot connect to remote nodes; upgrade it"
        return ""

    def objection(self, request: RequestAction) -> str:
        """Return why the action must not be sent now, or ""."""
        if reason := self.release_objection(request):
            return reason
        if node := remote_node_of(request):
            return self._objection_to_router(node, request.router) or self._objection_to_lost_host(request)
        record = self._status.copy.nodes.get(request.node)
        if record is not None and record.is_remote and request.node not in self._membership.nodes:
            return f"no member is connected to remote node {request.node}"
        return self._objection_to_connection(request) if is_for_connection(request) else ""

    def _objection_to_router(self, node: str, router: str) -> str:
        connection = self._status.copy.find(router, node)
        if connection is None or not may_be_active(connection):
            return f"{router} is not connected to remote node {node}"
        is_migrating = any(each.resource_id == node for each in self._status.copy.migrations())
        target = self._status.copy.find(migrated_to(connection.operations.values()), node)
        is_abandoned = target is not None and (_is_only_expected(target) or _has_failed_to_connect(target))
        has_left = last_operation(connection.operations.values()).get("operation") == "migrate_to" and not is_abandoned
        if is_migrating or has_left:
            return f"the connection to remote node {node} is migrating"
        return ""

    def _objection_to_lost_host(self, request: RequestAction) -> str:
        """Object while a lost connection host may still deliver an operation of the resource, until it is fenced.

        The connection starts elsewhere before that, and pacemaker-remoted serves both connections.
        """
        status = self._status.copy
        record = status.find(request.node, request.resource["id"])
        if record is None or not (record.is_unverified and self._configuration.current.stonith_enabled):
            return ""
        for host, connection in connection_histories(status, request.node).items():
            if record.pending_keys and status.nodes[host].is_lost and may_be_active(connection):
                return f"{host} is not fenced yet, and may still be running operations on remote node {request.node}"
        return ""

    def _objection_to_connection(self, request: RequestAction) -> str:
        node = request.resource["id"]
        if request.task == "start" and node_key(node) in self._membership.nodes:
            return f"{node} is a cluster node, so no remote node can have that name"
        if request.task in ("migrate_to", "migrate_from") and self._actions.has_operations_on(node):
            return f"operations are still running on remote node {node}"
        return ""


def _is_only_expected(record: ResourceRecord) -> bool:
    """Return True if a migration has announced the resource on this node, and no migrate_from has followed."""
    return last_operation(record.operations.values()).get("crm-debug-origin") == ARRIVAL


def _has_failed_to_connect(record: ResourceRecord) -> bool:
    """Return True if a migrate_from has failed on this node, so that the source has kept the connection."""
    failure = record.operations.get(record.resource.id + LAST_FAILURE, {})
    return failure.get("operation") == "migrate_from" and not (
        record.pending_keys or is_held(record.operations.values())
    )
