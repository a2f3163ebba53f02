# SPDX-License-Identifier: GPL-2.0-or-later
"""The state of remote nodes and guest nodes.

    down --a session begins--> up --the connection is stopped--> down: the attributes are deleted
                                  --fenced, or the container is off--> down: the history is deleted too

A node stays up while its connection is merely lost, because it may be running resources. The scheduler then has it
fenced or connects to it from another member. Only the host of the current session may report its results.

A fence agent may leave a private attribute on its target, as fence_compute does for OpenStack. So the private
attributes of a remote node that may be fenced are deleted only when it comes up again.
"""

from __future__ import annotations

from ha.attrd.msg import Scope
from ha.cib.language.history import OK
from ha.cib.language.node_names import find_node_name, node_key
from ha.crm.core.dc.cleanups import Cleanups
from ha.crm.core.dc.dispatcher import Dispatcher
from ha.crm.core.dc.implied_stops import ImpliedStops
from ha.crm.core.dc.remote_history import RemoteRecorder
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.standby_writes import StandbyWrites
from ha.crm.model import remote_nodes as rules
from ha.crm.model.history import counts_as_failure, is_failure, migrated_to
from ha.crm.model.operations import simulated_failure
from ha.crm.model.start_state import STANDBY_VALUES
from ha.crm.model.status import NodeRecord
from ha.crm.msg import AgentTraits
from ha.lib.log_events import RemoteNodeConnected, RemoteNodeLost
from ha.lrm.msg import OperationResult
from ha.remote.msg import RemoteHistory, SessionBegun
from ha.stonith.msg import BY_HAND, Fenced


class RemoteNodes:
    def __init__(
        self, local: LocalState, shared: SharedParts, recorder: RemoteRecorder, dispatcher: Dispatcher,
        cleanups: Cleanups, standby_writes: StandbyWrites, implied_stops: ImpliedStops,
    ) -> None:  # fmt: skip
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._status, self._nodes, self._history = shared.status, shared.nodes, shared.history
        self._fail_counts, self._triggers, self._migrations = shared.fail_counts, shared.triggers, shared.migrations
        self._recorder, self._dispatcher, self._cleanups = recorder, dispatcher, cleanups
        self._standby_writes, self._implied_stops = standby_writes, implied_stops
        self._sessions: dict[str, dict[str, str]] = {}
        """The session that each member has reported and not yet ended, by remote node and then by member."""
        self._guests: dict[str, str] = {}
        """The guest node in each container resource."""
        self._cleared: set[str] = set()
        """The nodes that are down, and whose attributes this DC has deleted."""
        self._to_review: set[str] = set()

    def name_of(self, name: str) -> str | None:
        """Return the name as the status spells it if it is that of a remote node, and otherwise None."""
        status, configuration = self._status.copy, self._configuration.current
        if node_key(name) in self._membership.nodes:
            return None
        if known := find_node_name(name, [*status.remote_nodes, *configuration.remote_node_ids]):
            return known
        histories = (each for host in status.cluster_nodes.values() for each in host.resources.values())
        return find_node_name(name, (each.resource.id for each in histories if each.resource.is_connection))

    # Sessions --------------------------------------------------------------------------------------------------------

    def on_session(self, host: str, begun: SessionBegun) -> None:
        node = begun.node
        if node_key(node) in self._membership.nodes:
            self._context.log("error", f"ignoring the connection from {host} to {node}: that is a cluster node's name")
            return
        self._sessions.setdefault(node, {})[host] = begun.session
        record = self._status.remote_record_of(node)
        if record.session == begun.session:
            return
        # Without fencing, the scheduler ignores the history of a node that has no connection.
        was_connected = record.in_cluster and (begun.is_migration or record.connection_host == host)
        has_history = self._recorder.begin_session(
            node,
            is_migration=begun.is_migration and record.in_cluster,
            is_history_current=was_connected or self._configuration.current.stonith_enabled,
        )
        if record.session and not record.in_cluster:
            self._fail_counts.clear_node(node, "private")
        self._nodes.set_remote(node, rules.connected(begun, host))
        self._dispatcher.on_new_session(node, host)
        self._cleanups.on_new_session(node, host)
        self._cleared.discard(node)
        self._to_review.add(node)
        self._context.log("notice", f"remote node {node} is connected to {host}", RemoteNodeConnected(node, host))
        if standby := self._standby_at_start(begun):
            self._standby_writes.request(node, standby, is_remote=True)
            self._triggers.request_run(f"remote node {node} is connected, with the start state {begun.start_state}")
        elif has_history and not begun.is_migration:
            self._triggers.request_run(f"remote node {node} has reconnected")
        else:
            self._triggers.request_run_after_transition(f"remote node {node} is connected")

    def on_session_dropped(self, host: str, begun: SessionBegun) -> None:
        """Show the end of a connection whose monitor is paused for maintenance. Otherwise an operation reports it.

        A guest stays connected in the status, because the scheduler would restart it after the maintenance.
        """
        record = self._status.copy.nodes.get(begun.node)
        is_current = record is not None and record.session == begun.session and not record.container
        if is_current and not self._is_monitored(host, begun.node):
            self._end_in_maintenance(host, begun.node)

    def _standby_at_start(self, begun: SessionBegun) -> str:
        """Return the value for the node's attribute `standby`, or "" to leave it."""
        value = STANDBY_VALUES.get(begun.start_state.lower())
        if value is None:
            text = f"ignoring an invalid PCMK_node_start_state of {begun.node}: expected standby, online or default"
            self._context.log("warning", text)
        return value or ""

    def on_joined(self, host: str, histories: list[RemoteHistory]) -> None:
        """Take in the sessions of a joining member.

        During a migration two members may each list a session. The one that joins later may have the older one, so it
        does not displace the other until `review` finds that the other has lost the connection.
        """
        for sessions in self._sessions.values():
            sessions.pop(host, None)
        for history in histories:
            node, record = history.begun.node, self._status.copy.nodes.get(history.begun.node)
            if record is not None and self._has_reported_current_session(record):
                self._sessions[node][host] = history.begun.session
                continue
            self.on_session(host, history.begun)
            if self.is_current_host(host, node):
                for result in filter(is_failure, self._recorder.merge(history)):
                    self._fail_counts.count(node, result)
        self.request_review()

    def _has_reported_current_session(self, record: NodeRecord) -> bool:
        host = record.connection_host
        return host in self._membership.members and self._sessions.get(record.name, {}).get(host) == record.session

    def is_current_host(self, host: str, node: str) -> bool:
        record = self._status.copy.nodes.get(node)
        return record is not None and record.is_remote and record.in_cluster and record.connection_host == host

    def on_cib_loaded(self, previous: dict[str, NodeRecord], joined: list[str]) -> None:
        """Restore what the `joined` members have reported, which they do not send again.

        If the CIB names another session, it is unknown which history is newer. The CIB's is then verified.
        """
        for node, newer in previous.items():
            if newer.connection_host not in joined or node_key(node) in self._membership.nodes:
                continue
            if self._status.remote_record_of(node).session == newer.session:
                self._status.copy.set_state(node, newer.attributes)
                self._status.copy.restore_history(newer)
            elif newer.in_cluster:
                self.on_session(newer.connection_host, SessionBegun(node=node, session=newer.session))
        self._dispatcher.record_remote_actions_again()
        self.request_review()

    # Results ---------------------------------------------------------------------------------------------------------

    def record_result(self, host: str, result: OperationResult, metadata: AgentTraits | None) -> bool:
        """Record a result that the current connection host has reported. Return True if it was new."""
        assert self.is_current_host(host, result.node), f"{host} does not have the session of {result.node}"
        node, record = result.node, self._status.copy.find(result.node, result.resource.id)
        if result.status == "not connected" and not self._is_monitored(host, node):
            self._fail_connection(host, node, result.exit_reason)
        elif record is not None and record.is_unverified and result.status != "not connected":
            self._triggers.request_run_after_transition(f"the state of {result.resource.id} on {node} was in doubt")
        return self._recorder.record_result(result, metadata)

    def _is_monitored(self, host: str, node: str) -> bool:
        """Return True if an operation of the connection will show its state. A first monitor may even reconnect."""
        record = self._status.copy.find(host, node)
        is_stale = record is None or self._has_migrated(host, node)  # migrate_to ends a monitor, but leaves its entry
        operations = () if record is None or is_stale else record.operations.values()
        return any(each.get("interval", "0") != "0" for each in operations) or self._dispatcher.has_action(host, node)

    def _has_migrated(self, host: str, node: str) -> bool:
        record = self._status.copy.find(host, node)
        return record is not None and bool(migrated_to(record.operations.values()))

    def excuse_failure(self, host: str, result: OperationResult) -> bool:
        """Return True if a reported loss of a connection is not a failure. The host's history is then deleted."""
        if result.resource.is_connection and _ends_session(result):
            self._sessions.get(result.resource.id, {}).pop(host, None)
        if self.excuse_takeover(host, result):
            return True
        return _is_loss(result) and self._end_in_maintenance(host, result.resource.id)

    def excuse_takeover(self, host: str, result: OperationResult) -> bool:
        """Return True if `host` has lost a connection that the cluster has given to another member.

        That happens while `host` is partitioned. It cannot tell the new host from an intruder, so it has recorded and
        counted a failure, for which the scheduler would fence the remote node.
        """
        node = result.resource.id
        if not (_is_loss(result) and (successor := rules.successor_of(self._status.copy, node, host))):
            return False
        self._context.log("notice", f"{successor} has taken over the connection to remote node {node} from {host}")
        self._cleanups.request(host, node)
        self._fail_counts.clear(node, host, result.operation, result.interval_ms)
        self._triggers.request_run_after_transition(f"{host} is no longer connected to remote node {node}")
        return True

    def _end_in_maintenance(self, host: str, node: str) -> bool:
        """Treat a lost connection as stopped if its node is in maintenance. Return True if so.

        As in Pacemaker, an operator may restart pacemaker-remoted there without causing a fencing.
        """
        record = self._status.copy.nodes.get(node)
        if record is None or record.attributes.get("node_in_maintenance") != "1" or record.connection_host != host:
            return False
        self._context.log("notice", f"{host} has lost the connection to remote node {node}, which is in maintenance")
        self._cleanups.request(host, node)
        self._triggers.request_run(f"the connection to remote node {node} has ended")
        return True

    def on_new_result(self, node: str, result: OperationResult) -> None:
        """React to a new result of any resource, which may be a connection or a container."""
        name = result.resource.id
        if result.resource.is_connection and result.operation == "monitor" and counts_as_failure(result):
            text = f"{node} has lost the connection to remote node {name}: {result.exit_reason or result.status}"
            self._context.log("warning", text, RemoteNodeLost(name, node))
        if result.resource.is_connection and result.operation == "start":
            # After a failed migration the source repeats its start, and the scheduler has planned no monitor with it.
            self._triggers.request_run_after_transition(f"the connection to remote node {name} was started")
        if result.resource.is_connection or name in self._guests:
            self._to_review.add(self._guests.get(name, name))
        is_stop_on_remote = result.node and result.operation == "stop" and not self._status.copy.nodes[node].container
        if is_stop_on_remote and not self._configuration.current.has(node):
            # Like Pacemaker's, the scheduler omits a deleted connection's stop while a resource there could migrate.
            self._triggers.request_run_after_transition(f"{name} has stopped on the deleted remote node {node}")

    def _fail_connection(self, host: str, node: str, reason: str) -> None:
        """Record a failure of a connection that is known to be dead, although no monitor has found that yet."""
        status = self._status.copy
        looks_alive = rules.runs_without_failure(status, host, node) or self._has_migrated(host, node)
        if host in self._membership.members and looks_alive:
            record = status.nodes[host].resources[node]
            failure = simulated_failure(record, reason, self._context.unix_s(), self._context.te_uuid)
            self._history.record_result(host, failure)
            self._fail_counts.count(host, failure)
            self._triggers.request_run_after_transition(f"the connection to remote node {node} is dead")

    # Going down ------------------------------------------------------------------------------------------------------

    def is_fencing_current(self, node: str, result: Fenced) -> bool:
        """Return False if the node has been connected again since the request, and so may be running resources."""
        record = self._status.remote_record_of(node)
        if result.device == BY_HAND:
            return True
        is_session_on_its_way = not record.in_cluster and self._dispatcher.has_actions_on(node)
        return result.life == record.session and not is_session_on_its_way

    def on_fenced(self, node: str) -> None:
        self._set_down(node, rules.fenced(self._context.unix_s()), "public")
        self._drop_history(node)
        self._fail_connection(self._status.copy.router_of(node), node, "the node was fenced")
        self.request_review()  # it may have run the containers of guest nodes
        self._triggers.request_run_after_transition(f"{node} was fenced")

    def on_guest_fenced(self, node: str) -> None:
        """Mark a guest node as down, because the transition has stopped its container or fenced the host."""
        if node in self._status.copy.remote_nodes:
            self._set_down(node, rules.STOPPED, "all")
            self._drop_history(node)

    def on_maintenance(self, nodes: dict[str, bool]) -> None:
        """Record which nodes, given by id, the scheduler has found in maintenance."""
        ids = self._configuration.current.remote_node_ids
        for node in self._status.copy.remote_nodes:
            if (is_in_maintenance := nodes.get(ids.get(node, node))) is not None:
                self._nodes.set_remote(node, {"node_in_maintenance": "1" if is_in_maintenance else "0"})

    def request_review(self) -> None:
        self._to_review.update(self._status.copy.remote_nodes)

    def review(self) -> None:
        """Draw the conclusions from the histories of connections and containers, if they may have changed."""
        due, self._to_review = self._to_review, set()
        for record in map(self._status.copy.nodes.get, sorted(due)):
            if record is not None and record.is_remote:
                self._review_node(record)

    def _review_node(self, record: NodeRecord) -> None:
        status, node = self._status.copy, record.name
        if (container := rules.container_of(status, record)) != record.container:
            self._nodes.set_remote(node, {"container": container})
        if container:
            self._guests[container] = node
        if hosts := rules.possible_hosts(status, node):
            reported = [(host, session) for host, session in self._sessions.get(node, {}).items() if host in hosts]
            if record.in_cluster and record.connection_host not in hosts and reported:
                self.on_session(reported[0][0], SessionBegun(node=node, session=reported[0][1]))
            return
        is_off = rules.is_guest_off(status, record)
        if record.in_cluster and (is_off or rules.is_disconnected_cleanly(status, record)):
            self._context.log("notice", f"remote node {node} is disconnected")
            may_be_fenced = self._configuration.current.stonith_enabled and rules.is_unclean(status, record)
            self._set_down(node, rules.STOPPED, "public" if may_be_fenced else "all")
        elif record.session and not record.in_cluster and (node not in self._cleared or record.shutting_down):
            self._clear_attributes(node, "public")  # an earlier DC may have died before attrd had its request
        if is_off and self._drop_history(node):
            self._triggers.request_run_after_transition(f"guest node {node} is off")

    def _set_down(self, node: str, attributes: dict[str, str], scope: Scope) -> None:
        self._nodes.set_remote(node, attributes)
        self._sessions.pop(node, None)
        self._clear_attributes(node, scope)
        self._dispatcher.on_remote_node_down(node)
        self._cleanups.on_node_lost(node)

    def _clear_attributes(self, node: str, scope: Scope) -> None:
        if self._status.copy.nodes[node].shutting_down:  # the scheduler may now connect to the node again
            self._triggers.request_run_after_transition(f"remote node {node} has shut down")
        self._status.copy.drop_transient(node)
        self._fail_counts.clear_node(node, scope)
        self._cleared.add(node)

    def _drop_history(self, node: str) -> bool:
        self._migrations.on_source_down(node)
        self._implied_stops.on_fenced(node)
        return self._status.copy.drop_history(node)


def _is_loss(result: OperationResult) -> bool:
    """Return True for a failure of a connection's recurring monitor."""
    return result.resource.is_connection and result.interval_ms > 0 and is_failure(result)


def _ends_session(result: OperationResult) -> bool:
    """Return True if a result of a connection resource shows that its host is not connected any more."""
    return result.status != "cancelled" and (result.operation == "stop" or result.rc != OK)
