# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests of programs that only the DC can serve: cleanup, a simulated failure, and adding or deleting a node."""

from __future__ import annotations

from ha.cib.language.history import LAST_FAILURE, operation_key
from ha.crm.core.dc.cib_session import CibSession
from ha.crm.core.dc.cleanups import Cleanups
from ha.crm.core.dc.fail_counts import FailCounts
from ha.crm.core.dc.history import HistoryRecorder
from ha.crm.core.dc.joins import Joins
from ha.crm.core.dc.migrations import Migrations
from ha.crm.core.dc.restarts import Restarts
from ha.crm.core.dc.results import Results
from ha.crm.core.dc.status_writer import StatusWriter
from ha.crm.core.dc.triggers import Triggers
from ha.crm.core.member.configuration import KnownConfiguration
from ha.crm.core.member.context import Context
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.node_list import NodeListChanges
from ha.crm.core.member.request_router import RC_NO_OBJECT, RC_REFUSED, Call
from ha.crm.model.status import ResourceRecord, xpath_literal
from ha.crm.msg import AddNode, Cleanup, Done, FailResource, RemoveNode
from ha.lrm.msg import OperationResult


class ResourceRequests:
    """Serves `crm_resource --cleanup`, `--refresh` and `--fail`."""

    def __init__(
        self, context: Context, status: StatusWriter, history: HistoryRecorder, joins: Joins, triggers: Triggers,
        migrations: Migrations, cleanups: Cleanups, fail_counts: FailCounts, restarts: Restarts, results: Results,
    ) -> None:  # fmt: skip
        self._context, self._status, self._history, self._joins = context, status, history, joins
        self._triggers, self._migrations, self._cleanups = triggers, migrations, cleanups
        self._fail_counts, self._restarts, self._results = fail_counts, restarts, results

    def clean_up(self, request: Cleanup) -> Done:
        """Delete the history and the fail counts of the selected resources, so that the scheduler probes them again."""
        nodes = self._status.copy.nodes
        if request.node and request.node not in nodes:
            return Done(request_id=request.request_id, rc=RC_NO_OBJECT, reason=f"unknown node {request.node}")
        cleared, migrating = 0, set()
        for node in [request.node] if request.node else sorted(nodes):
            if not self._joins.is_confirmed(node) and not nodes[node].is_down:
                continue  # the history of a lost node shows what it may still be running
            for name in [name for name, record in sorted(nodes[node].resources.items()) if _selects(request, record)]:
                if self._migrations.involves(node, name):
                    migrating.add(name)
                    continue
                cleared += 1
                self._history.clear_resource(node, name)
                self._restarts.clear(name, node)
                if self._joins.is_confirmed(node):
                    self._cleanups.request(node, name)
        self._fail_counts.clear(request.resource_id, request.node, request.operation, request.interval_ms)
        self._triggers.request_run(f"cleanup of {request.resource_id or 'all resources'}")
        if migrating:
            reason = f"skipped {', '.join(sorted(migrating))}: a migration is in progress; try again when it has ended"
            return Done(request_id=request.request_id, rc=RC_REFUSED, reason=reason)
        return Done(request_id=request.request_id, reason=f"cleared {cleared} operation histories")

    def fail(self, request: FailResource) -> Done:
        """Process a made-up failure of the resource's monitor with the longest interval."""
        record = self._status.copy.find(request.node, request.resource_id)
        if record is None:
            reason = f"{request.resource_id} has no history on {request.node}"
            return Done(request_id=request.request_id, rc=RC_NO_OBJECT, reason=reason)
        history = record.operations.values()
        interval_ms = max((int(e.get("interval", "0")) for e in history if e.get("operation") == "monitor"), default=0)
        monitor = record.operations.get(operation_key(request.resource_id, "monitor", interval_ms), {})
        failure = OperationResult(
            resource=record.resource, operation="monitor", interval_ms=interval_ms,
            call_id=max((int(entry.get("call-id", "0")) for entry in history), default=0) + 1, rc=1, status="done",
            exit_reason="simulated failure", last_rc_change_s=self._context.unix_s(),
            user_data=monitor.get("transition-key", f"0:0:0:{self._context.te_uuid}"),
        )  # fmt: skip
        self._results.process(request.node, failure)
        return Done(request_id=request.request_id)


def _selects(request: Cleanup, record: ResourceRecord) -> bool:
    """Return True if a cleanup applies to this history. Instances of a unique clone are named `NAME:0` and so on."""
    name = record.resource.id
    if request.resource_id not in ("", name, name.partition(":")[0]):
        return False
    return not request.only_failed or any(
        (entry_id.endswith(LAST_FAILURE) or entry.get("op-status") not in ("0", "-1"))
        and request.operation in ("", entry.get("operation"))
        and (not request.interval_ms or entry.get("interval") == str(request.interval_ms))
        for entry_id, entry in record.operations.items()
    )


class NodeRequests:
    """Serves `ha node add` and `ha node delete`. `member.node_list` describes the steps."""

    def __init__(
        self, membership: Membership, configuration: KnownConfiguration, node_list: NodeListChanges, cib: CibSession,
        status: StatusWriter, triggers: Triggers,
    ) -> None:  # fmt: skip
        self._membership, self._configuration, self._node_list = membership, configuration, node_list
        self._cib, self._status, self._triggers = cib, status, triggers

    def change(self, call: Call, request: AddNode | RemoveNode) -> Done | None:
        """Return the answer, or None if ccm must change the node list first and the caller is answered later."""
        if isinstance(request, RemoveNode):
            if refusal := self._refusal(request.node):
                return Done(request_id=request.request_id, rc=refusal[0], reason=refusal[1])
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

    def _refusal(self, node: str) -> tuple[int, str] | None:
        """Return the exit code and the reason if the node must not be deleted."""
        record = self._status.copy.nodes.get(node)
        if node in self._membership.members:
            return RC_REFUSED, f"{node} is a member; stop it first"
        if record is None and node not in self._configuration.current.node_ids and node not in self._membership.nodes:
            return RC_NO_OBJECT, f"unknown node {node}"
        if record is not None and not record.is_down:
            remedy = f"Make sure that it is off, then run: ha fencing confirm {node}"
            return RC_REFUSED, f"{node} may still run resources. {remedy}"
        return None

    def _remove_from_cib(self, node: str) -> None:
        self._status.copy.drop_node(node)
        if (node_id := self._configuration.current.node_ids.get(node)) is not None:
            self._cib.write("delete", xpath=f"/cib/configuration/nodes/node[@id={xpath_literal(node_id)}]")
        self._triggers.request_run(f"node {node} is removed")
