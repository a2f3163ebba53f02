# SPDX-License-Identifier: GPL-2.0-or-later
"""Decides what to do with each action that tengine requests: send it to a node, do it on the DC, or refuse it."""

from __future__ import annotations

from msgspec.structs import replace

from ha.cib.language.history import LOWERS_TO, NOT_INSTALLED, OF_INTERVAL, OF_OPERATION, OK
from ha.cib.language.required_links import ENDED_FAILURE
from ha.crm.core.dc.dispatcher import Dispatcher
from ha.crm.core.dc.fencing import Fencing
from ha.crm.core.dc.last_quorum import LastQuorum
from ha.crm.core.dc.migrations import target_probe
from ha.crm.core.dc.routes import Routes
from ha.crm.core.dc.safety_rules import SafetyRules
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.dc.start_guard import StartGuard
from ha.crm.core.member.local_state import LocalState
from ha.crm.model.operations import (
    cancellation_for,
    is_for_connection,
    operation_for,
    remote_node_of,
    result_without_agent,
)
from ha.crm.model.recovery.quorum_loss import must_stop_in_time
from ha.crm.msg import Leave
from ha.lrm.msg import ForgetResource
from ha.te.msg import RequestAction

NO_LIMIT = 1 << 30
"""The limit of a partition that must stop all its resources within the takeover grace."""
NODE_LIMIT = 64
"""The unfinished operations of each kind that a node has at once. The rest of a burst waits in tengine, where it does
not time out and where an abort discards it."""


class GraphActions:
    def __init__(
        self, local: LocalState, shared: SharedParts, dispatcher: Dispatcher, guard: StartGuard, fencing: Fencing,
        last_quorum: LastQuorum,
    ) -> None:  # fmt: skip
        self._context, self._membership, self._role = local.context, local.membership, local.role
        self._configuration, self._timeline = local.configuration, local.timeline
        self._status, self._nodes, self._history = shared.status, shared.nodes, shared.history
        self._fail_counts, self._joins, self._triggers = shared.fail_counts, shared.joins, shared.triggers
        self._transition, self._actions, self._migrations = shared.transition, shared.actions, shared.migrations
        self._dispatcher, self._guard, self._fencing = dispatcher, guard, fencing
        self._last_quorum = last_quorum
        self._routes, self._safety = Routes(local, shared), SafetyRules(local, shared)

    def start(self, graph: str) -> None:
        """Start a transition."""
        assert self._role.is_dc, "only the DC starts transitions"
        assert not self._membership.is_in_doubt, "no transition starts while quorum is in doubt"
        self._dispatcher.on_transition_start()
        self._migrations.on_transition_start()
        self._guard.on_transition_start()
        self._safety.on_transition_start()
        configuration = self._configuration.current
        if must_stop_in_time(self._membership.view, configuration):
            self._transition.start(graph, batch_limit=NO_LIMIT, node_limit=NO_LIMIT, action_limits={}, in_flight=[])
        else:
            self._transition.start(
                graph, batch_limit=configuration.batch_limit, node_limit=NODE_LIMIT,
                action_limits=self._action_limits(), in_flight=list(self._actions.detached),
            )  # fmt: skip

    def _action_limits(self) -> dict[str, int]:
        """Return the limit of each member that has one: its PCMK_node_action_limit, or else node-action-limit."""
        limits = dict.fromkeys(self._membership.members, self._configuration.current.options.node_action_limit)
        joiners = self._joins.joiners.items()
        limits |= {node: joiner.action_limit for node, joiner in joiners if joiner.action_limit is not None}
        return {node: limit for node, limit in limits.items() if limit > 0}

    def on_request(self, request: RequestAction) -> None:
        if request.transition_id != self._transition.id:
            return
        request = self._routes.corrected(self._with_history_name(request))
        self._timeline.on_request(request)
        self._migrations.on_request(request)
        if request.kind == "crm_event":
            self._on_cluster_action(request)
        elif is_for_connection(request) and (objection := self._routes.release_objection(request)):
            self._answer_for_old_release(request, objection)
        elif request.task == "migrate_to":
            self._migrate(request)
        elif objection := self._guard.check(request):
            self._refuse(request, objection)
        elif request.task == "cancel":
            self._dispatcher.dispatch(request, cancellation_for(request))
        elif request.task == "delete":
            self._delete_history(request)
        else:
            self._safety.assert_may_run(request)
            self._dispatcher.run_operation(request)

    def _on_cluster_action(self, request: RequestAction) -> None:
        """Handle an action that calls no resource agent."""
        if not self._role.is_dc:
            self._refuse(request, "an election is in progress")
        elif request.task == "stonith":
            self._safety.assert_may_fence(request)
            self._fencing.on_request(request)
        elif request.task in ("do_shutdown", "shutdown"):
            self._allow_shutdown(request)
        elif request.task == "clear_failcount" and LOWERS_TO in request.meta:
            self._lift_check_ban(request)
        elif request.task == "clear_failcount" and ENDED_FAILURE in request.meta:
            self._history.clear_failure(request.node, request.resource["id"], only=request.meta[ENDED_FAILURE])
            self._transition.finish_action(request, True)
        elif request.task == "clear_failcount":
            self._fail_counts.clear(request.resource.get("id", ""), request.node)
            self._history.clear_failure(request.node, request.resource.get("id", ""))
            self._transition.finish_action(request, True)
        elif request.task == "lrm_delete":  # a shutdown lock has expired, and its node may be down
            self._status.copy.drop_resource(request.node, request.resource["id"])
            self._transition.finish_action(request, True)
        elif request.task == "delete":
            self._delete_history(request)
        elif request.task == "probe_complete":
            self._transition.finish_action(request, True)
        else:
            self._refuse(request, f"unknown event {request.task!r}")

    def _lift_check_ban(self, request: RequestAction) -> None:
        """Lower one fail count. The scheduler runs again when attrd has written it, and then starts the resource."""
        name, meta = request.resource["id"], request.meta
        self._context.log("notice", f"lifting the ban of {name} on {request.node}: only its check has failed")
        self._fail_counts.lower(name, request.node, meta[OF_OPERATION], int(meta[OF_INTERVAL]), int(meta[LOWERS_TO]))
        self._transition.finish_action(request, True)

    def _answer_for_old_release(self, request: RequestAction, reason: str) -> None:
        """Record that a member lacks the agent for connections, so that the scheduler chooses another member."""
        rc = OK if request.task == "stop" else NOT_INSTALLED
        if request.task in ("monitor", "start", "stop"):
            operation, number = operation_for(request, {}, None, urgent=False), self._history.next_call_id(request.node)
            result = result_without_agent(operation, rc, reason if rc else "", number, self._context.unix_s())
            self._history.record_result(request.node, result)
        self._transition.finish_action(request, rc == OK, reason)

    def _migrate(self, request: RequestAction) -> None:
        """Probe the target and then migrate. If this migration is already in flight, wait for it under its own key."""
        in_flight = self._migrations.in_flight(request.resource["id"], source=request.node)
        if not in_flight:
            self._dispatcher.run_operation(target_probe(request, self._status.copy), next_action=request)
        elif in_flight[0].target == request.meta.get("migrate_target"):
            self._dispatcher.run_operation(replace(request, transition_key=in_flight[0].transition_key))
        else:
            self._refuse(request, "the resource is migrating to another node")  # its result triggers a new run

    def _delete_history(self, request: RequestAction) -> None:
        name = request.resource["id"]
        if self._migrations.involves(request.node, name):
            self._refuse(request, "the resource is migrating")
        else:
            content = ForgetResource(resource_id=name, user_data=request.transition_key, node=remote_node_of(request))
            self._dispatcher.dispatch(request, content)

    def _allow_shutdown(self, request: RequestAction) -> None:
        """Let a node leave, unless it is the target of a migration, is not fully probed, or is needed for quorum."""
        node, record = request.node, self._status.copy.nodes.get(request.node)
        router_of, members = self._status.copy.router_of, self._membership.members
        incoming = [each for each in self._migrations.in_flight(target=node) if router_of(each.source) in members]
        if incoming:
            name = incoming[0].resource_id
            self._context.log("notice", f"the shutdown of {node} waits until {name} has migrated there and stopped")
            self._refuse(request, f"{name} is migrating to that node")  # the migration's result triggers a new run
        elif request.node_is_probed or (record is not None and record.has_pending_probe()):
            # The scheduler orders a shutdown only after stops. After a refresh, lrmd does not know what runs either.
            self._refuse(request, "the node's resources have not been probed yet")
            if request.node_is_probed:  # tengine ignores the refusal, and a probe that finds nothing triggers no run
                self._triggers.request_follow_up(f"{node} has been probed, and is waiting to shut down")
        elif self._last_quorum.delays(request):
            self._refuse(request, "other nodes need quorum to stop their resources")
        else:
            self._nodes.record_left_running(node)
            active = self._status.copy.nodes[node].active_resources()
            permission = Leave(active, self._nodes.is_in_maintenance(node), self._last_quorum.must_withdraw(request))
            self._dispatcher.dispatch(request, permission)

    def end_wait_for_stops(self) -> None:
        for request in self._last_quorum.on_timer():
            self._on_cluster_action(request)

    def _with_history_name(self, request: RequestAction) -> RequestAction:
        """Return the request with the resource id under which the node runs the resource.

        An instance that was started while its clone was globally-unique keeps its numbered id until it has stopped.
        """
        name, numbered = request.resource.get("id", ""), request.resource.get("long-id", "")
        if not numbered.startswith(f"{name}:"):
            return request
        status = self._status.copy
        if status.is_active(request.node, name) or not status.is_active(request.node, numbered):
            return request
        return replace(request, resource={**request.resource, "id": numbered})

    def _refuse(self, request: RequestAction, reason: str) -> None:
        self._transition.finish_action(request, False, reason)
