# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests of programs that only the DC can serve: cleanup, a simulated failure, and adding or deleting a node."""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language.node_names import find_node_name
from ha.crm.core.dc.cleanups import Cleanups
from ha.crm.core.dc.failed_stops import FailedStops
from ha.crm.core.dc.remote_nodes import RemoteNodes
from ha.crm.core.dc.restarts import Restarts
from ha.crm.core.dc.results import Results
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.node_list import NodeListChanges
from ha.crm.core.member.request_router import RC_NO_DC, RC_NO_OBJECT, RC_REFUSED, Call
from ha.crm.model.history import shows_failure
from ha.crm.model.operations import reported_failure
from ha.crm.model.remote_nodes import may_be_active, may_run_resources, possible_hosts, runs_without_failure
from ha.crm.model.status import NodeRecord, ResourceRecord, xpath_literal
from ha.crm.msg import AddNode, Cleanup, Done, FailResource, RemoveNode


class ResourceRequests:
    """Serves `crm_resource --cleanup`, `--refresh` and `--fail`."""

    def __init__(
        self, local: LocalState, shared: SharedParts, cleanups: Cleanups, restarts: Restarts, results: Results,
        remote_nodes: RemoteNodes, failed_stops: FailedStops,
    ) -> None:  # fmt: skip
        self._context = local.context
        self._status, self._history, self._fail_counts = shared.status, shared.history, shared.fail_counts
        self._joins, self._triggers, self._migrations = shared.joins, shared.triggers, shared.migrations
        self._cleanups, self._restarts, self._results = cleanups, restarts, results
        self._remote_nodes, self._failed_stops = remote_nodes, failed_stops

    def clean_up(self, request: Cleanup) -> Done:
        """Delete the selected resources' history, fail counts and stop bans. The scheduler then probes them again."""
        status = self._status.copy
        selected = find_node_name(request.node, status.nodes) if request.node else None
        if request.node and selected is None:
            if self._remote_nodes.name_of(request.node):
                return Done(request_id=request.request_id, reason="cleared 0 operation histories")
            return Done(request_id=request.request_id, rc=RC_NO_OBJECT, reason=f"unknown node {request.node}")
        cleared, migrating = 0, set()
        containers = {record.container for record in status.remote_nodes.values()}
        for node in [selected] if selected else sorted(status.nodes):
            member = self._member_for(status.nodes[node])
            for name in self._clearable(request, status.nodes[node], is_reachable=bool(member)):
                if self._migrations.involves(node, name):
                    migrating.add(name)
                    continue
                cleared += 1
                self._clear(node, name, member, is_container=name in containers)
        self._restarts.clear(request.resource_id, selected or "")
        operation = request.operation if request.only_failed else ""
        if operation in ("", "stop"):
            self._failed_stops.lift_bans(request.resource_id, selected or "")
        for name in self._counted_names(request):
            self._fail_counts.clear(name, request.node, operation, request.interval_ms)
        self._triggers.request_run(f"cleanup of {request.resource_id or 'all resources'}")
        if migrating:
            reason = f"skipped {', '.join(sorted(migrating))}: a migration is in progress"
            return Done.refusal(request.request_id, RC_REFUSED, reason, "try again when it has ended")
        return Done(request_id=request.request_id, reason=f"cleared {cleared} operation histories")

    def _counted_names(self, request: Cleanup) -> list[str]:
        """Return the request's resource id, and those of its instances, which have fail counts of their own."""
        nodes = self._status.copy.nodes.values() if request.resource_id else ()
        instances = {name for node in nodes for name in node.resources if _is_named(request, name)}
        return sorted({request.resource_id, *instances})

    def _member_for(self, node: NodeRecord) -> str:
        """Return the joined member that can have the node's resources probed, or "" if there is none."""
        status = self._status.copy
        member = status.router_of(node.name)
        is_connected = not node.is_remote or (node.in_cluster and runs_without_failure(status, member, node.name))
        return member if is_connected and self._joins.is_confirmed(member) else ""

    @staticmethod
    def _clearable(request: Cleanup, node: NodeRecord, *, is_reachable: bool) -> list[str]:
        """Return the selected resources, except those whose history shows what a lost node may still be running."""
        if not (is_reachable or node.is_down or node.is_remote):
            return []
        selected = (each for _, each in sorted(node.resources.items()) if _selects(request, each))
        return [each.resource.id for each in selected if is_reachable or node.is_down or not may_be_active(each)]

    def _clear(self, node: str, resource_id: str, member: str, *, is_container: bool) -> None:
        """Delete one history. A running connection or container keeps its state, or its node would look lost.

        So does a resource that is about to be restarted, because its last operation has the request.
        """
        status = self._status.copy
        record = status.nodes[node].resources[resource_id]
        carries_node = is_container or record.resource.is_connection
        keeps_state = record.is_restart_requested or (carries_node and runs_without_failure(status, node, resource_id))
        if member and keeps_state:
            self._history.verify_again(node, resource_id)
        elif member:
            self._cleanups.request(member, resource_id, "" if member == node else node)
        else:
            self._history.clear_resource(node, resource_id)

    def fail(self, request: FailResource) -> Done:
        """Record and count a failure that no agent has returned, so that the scheduler recovers the resource."""
        status = self._status.copy
        node = find_node_name(request.node, status.nodes) or request.node
        if (record := status.find(node, request.resource_id)) is None:
            reason = f"{request.resource_id} has no history on {request.node}"
            return Done(request_id=request.request_id, rc=RC_NO_OBJECT, reason=reason)
        if not self._member_for(status.nodes[node]):
            return Done(request_id=request.request_id, rc=RC_NO_DC, reason=f"{request.node} is not online")
        failure = reported_failure(record, self._context.unix_s(), self._context.te_uuid)
        if status.nodes[node].is_remote:
            failure = replace(failure, call_id=self._history.next_call_id(node))
        self._results.process(node, failure)
        return Done(request_id=request.request_id)


def _is_named(request: Cleanup, name: str) -> bool:
    """Return True if a cleanup is for this resource. Instances of a unique clone are named `NAME:0` and so on."""
    return request.resource_id in ("", name, name.partition(":")[0])


def _selects(request: Cleanup, record: ResourceRecord) -> bool:
    """Return True if a cleanup applies to this history. An interval counts only together with an operation."""
    if not _is_named(request, record.resource.id):
        return False
    wanted = (request.operation, str(request.interval_ms))
    return not request.only_failed or any(
        shows_failure(entry) and (not request.operation or (entry.get("operation"), entry.get("interval")) == wanted)
        for entry in record.operations.values()
    )


class NodeRequests:
    """Serves `ha node add` and `ha node delete`. `member.node_list` describes the steps."""

    def __init__(
        self, local: LocalState, shared: SharedParts, node_list: NodeListChanges, remote_nodes: RemoteNodes
    ) -> None:
        self._membership, self._configuration = local.membership, local.configuration
        self._cib, self._status, self._fail_counts = shared.cib, shared.status, shared.fail_counts
        self._triggers = shared.triggers
        self._node_list, self._remote_nodes = node_list, remote_nodes

    def change(self, call: Call, request: AddNode | RemoveNode) -> Done | None:
        """Return the answer, or None if ccm must change the node list first and the caller is answered later."""
        if isinstance(request, RemoveNode):
            if remote_node := self._remote_nodes.name_of(request.node):
                return self._remove_remote_node(remote_node, request.request_id)
            if refusal := self._refusal(request.node):
                return Done.refusal(request.request_id, *refusal)
            if request.node not in self._membership.nodes:
                self._remove_from_cib(request.node)
                return Done(request_id=request.request_id)
        self._node_list.begin(call)
        return None

    def complete_deletions(self) -> None:
        """Remove the nodes that ccm has deleted from the CIB. A write before the new view could be lost."""
        if self._cib.is_ready:
            for change_id, node in self._node_list.deleted_nodes(self._membership.required_view().node_list).items():
                self._remove_from_cib(node)
                self._node_list.finish(change_id)

    def _refusal(self, node: str) -> tuple[int, str, str] | None:
        """Return the exit code, the reason and the remedy if the node must not be deleted."""
        record = self._status.copy.nodes.get(node)
        if node in self._membership.members:
            return RC_REFUSED, f"{node} is a member", "stop it first"
        if record is None and node not in self._configuration.current.node_ids and node not in self._membership.nodes:
            return RC_NO_OBJECT, f"unknown node {node}", ""
        if record is not None and not record.is_down:
            return RC_REFUSED, *_may_still_run(node)
        return None

    def _remove_remote_node(self, node: str, request_id: str) -> Done:
        record = self._status.copy.nodes.get(node)
        if hosts := possible_hosts(self._status.copy, node):
            reason = f"remote node {node} is connected to {hosts[0]}"
            return Done.refusal(request_id, RC_REFUSED, reason, "stop its connection resource first")
        if record is not None and may_run_resources(record):
            return Done.refusal(request_id, RC_REFUSED, *_may_still_run(node))
        self._fail_counts.clear_node(node)
        self._remove_from_cib(node)
        return Done(request_id=request_id)

    def _remove_from_cib(self, node: str) -> None:
        self._status.copy.drop_node(node)
        configuration = self._configuration.current
        if (node_id := configuration.node_ids.get(node, configuration.remote_node_ids.get(node))) is not None:
            self._cib.write("delete", xpath=f"/cib/configuration/nodes/node[@id={xpath_literal(node_id)}]")
        self._triggers.request_run(f"node {node} is removed")


def _may_still_run(node: str) -> tuple[str, str]:
    return f"{node} may still run resources. ", f"Make sure that it is off, then run: ha fencing confirm {node}"
