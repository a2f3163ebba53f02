# SPDX-License-Identifier: GPL-2.0-or-later
"""Asserts single instance, and the right to fence, where an action leaves the DC.

Problem. The scheduler, tengine and the DC's guards each keep a part of these rules. A bug in any of them would run a
resource twice, or fence the nodes that have quorum.

Rule. The DC checks each start, promotion and fencing against its own copy of the status. A violation ends the crmd
before the action is sent, and the next DC schedules again from the members' histories.

The checks decide nothing, and must never fail in a legitimate situation. So they use only what is certain:

* An action is checked only while its transition is not aborted and the DC's copies are current. Otherwise the scheduler
  may have had other facts.
* Only an instance that is known to run, or is being started, counts. One with an unknown state does not.
* Only a history that the scheduler reads counts. Without fencing, that of a lost node expires with the takeover grace.
* Starts and promotions are not checked if any resource has requires=nothing or requires=quorum.
"""

from __future__ import annotations

from collections.abc import Iterator

from ha.cib.language.history import OK, RUNNING_PROMOTED, UNKNOWN_RESULT
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.dc.transition import TransitionPhase
from ha.crm.core.member.context import Settings
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.membership import Membership
from ha.crm.model.configuration import Configuration
from ha.crm.model.history import is_held, is_promoted, last_operation
from ha.crm.model.operations import is_for_connection
from ha.crm.model.remote_nodes import runs_without_failure
from ha.crm.model.status import NodeRecord
from ha.te.msg import RequestAction

RUNNING_CODES = frozenset(str(rc) for rc in (OK, RUNNING_PROMOTED, UNKNOWN_RESULT))
"""The rc-code of an operation that has succeeded, or is pending."""


class SafetyRules:
    def __init__(self, local: LocalState, shared: SharedParts) -> None:
        self._membership, self._configuration = local.membership, local.configuration
        self._cib, self._status, self._transition = shared.cib, shared.status, shared.transition
        self._scheduled_with: Configuration | None = None
        """The configuration at the start of the transition. A date rule can replace it without an abort."""
        self._started: dict[str, str] = {}
        """The node on which this transition has started each resource that may run only once."""
        self._promoted: dict[str, set[tuple[str, str]]] = {}
        """The pairs of node and instance that this transition has promoted, by primitive."""

    def on_transition_start(self) -> None:
        self._scheduled_with, self._started, self._promoted = self._configuration.current, {}, {}

    @property
    def _has_facts_of_scheduler(self) -> bool:
        return (
            self._transition.phase is TransitionPhase.RUNNING
            and self._cib.is_ready
            and not self._cib.pending_queries
            and self._configuration.current is self._scheduled_with
        )

    def assert_may_run(self, request: RequestAction) -> None:
        """Assert that an operation of a resource agent keeps single instance."""
        if request.task not in ("start", "promote") or not self._has_facts_of_scheduler:
            return
        if self._configuration.current.relaxes_requires:
            return
        self._assert_quorum(request)
        if request.task == "promote":
            self._assert_promoted_max(request)
        elif _runs_only_once(request):
            self._assert_no_other_instance(request)

    def assert_may_fence(self, request: RequestAction) -> None:
        """Assert that this partition may fence the target of an action of the graph."""
        if request.meta.get("stonith_action") == "on" or not self._has_facts_of_scheduler:
            return
        node, configuration, view = request.node, self._configuration.current, self._membership.required_view()
        assert configuration.options.fencing_enabled, f"fencing of {node} while fencing is disabled"
        is_outside = node in self._membership.nodes and node not in view.names()
        record = self._status.copy.nodes.get(node)
        if is_outside and not (record is not None and record.in_cluster):
            assert view.quorate or configuration.mildest_policy == "ignore", f"fencing of {node} without quorum"

    def _assert_quorum(self, request: RequestAction) -> None:
        configuration = self._configuration.current
        if self._membership.required_view().quorate or configuration.mildest_policy != "stop":
            return
        if any(record.survivor is not None for record in self._status.copy.nodes.values()):
            assert self._membership.required_view().is_survivor, f"{_described(request)} on a node that is no survivor"
            return
        policy = configuration.no_quorum_policy
        may_run_unpromoted = policy == "demote" and request.task == "start" and "promoted_max" in request.meta
        assert policy == "fence" or may_run_unpromoted, f"{_described(request)} without quorum"

    def _assert_no_other_instance(self, request: RequestAction) -> None:
        name = request.resource["id"]
        first = self._started.setdefault(name, request.node)
        assert first == request.node, f"{_described(request)}, which this transition has also started on {first}"
        for node in self._status.copy.nodes.values():
            if node.name != request.node and _runs_on(node, name):
                assert not self._is_history_read(node), f"{_described(request)} while it is active on {node.name}"

    def _assert_promoted_max(self, request: RequestAction) -> None:
        name, limit = request.resource["id"], request.meta.get("promoted_max", "")
        if not limit.isdecimal():
            return
        promoted = self._promoted.setdefault(name.partition(":")[0], set())
        promoted.add((request.node, name))
        instances = promoted | set(self._promoted_in_status(request))
        nodes = ", ".join(sorted(node for node, _ in instances))
        assert len(instances) <= int(limit), f"{_described(request)} exceeds promoted-max={limit}: {nodes}"

    def _promoted_in_status(self, request: RequestAction) -> Iterator[tuple[str, str]]:
        """Yield the node and id of each promoted instance that the scheduler must demote before it promotes another.

        As in Pacemaker, an unmanaged instance need not count towards promoted-max, and a failed one may be demoted.
        """
        configuration, name = self._configuration.current, request.resource["id"]
        primitive = name.partition(":")[0]
        if primitive in configuration.left_running:
            return
        count = request.meta.get("clone_max", "")
        is_unique = request.meta.get("globally_unique") == "true" and count.isdecimal()
        names = [f"{primitive}:{number}" for number in range(int(count))] if is_unique else [name]
        for node in self._status.copy.cluster_nodes.values():
            if not self._is_history_read(node) or node.maintenance or configuration.is_in_maintenance(node.name):
                continue
            if all(failed != primitive for failed, _ in node.failures()):
                found = (each for each in names if each in node.resources)
                yield from (
                    (node.name, each) for each in found if is_promoted(node.resources[each].operations.values())
                )

    def _is_history_read(self, node: NodeRecord) -> bool:
        """Return True if the scheduler certainly takes what the node's history shows as active for active."""
        configuration, status = self._configuration.current, self._status.copy
        if node.is_remote:
            host = status.nodes.get(node.connection_host)
            is_connected = host is not None and host.joined and runs_without_failure(status, host.name, node.name)
            return is_connected and node.in_cluster and not node.container
        awaits_fencing = node.is_lost and configuration.stonith_enabled and self._membership.required_view().quorate
        return node.name in configuration.node_ids and (node.joined or awaits_fencing)


def assert_may_fence_peer(peer: str, membership: Membership, configuration: Configuration, settings: Settings) -> None:
    """Assert that a node may fence its peer in order to gain quorum."""
    assert len(membership.nodes) == 2 and peer not in membership.members, f"{peer} is not the lost one of two nodes"
    assert configuration.stonith_enabled, f"fencing of {peer} while fencing is disabled"
    if settings.has_tie_breaker:
        assert membership.is_chosen_by_arbiter, f"fencing of {peer}, which the tie-breaker may have chosen"


def _runs_only_once(request: RequestAction) -> bool:
    """Return False for an anonymous clone, and for what may start before its lost node is fenced."""
    is_anonymous = request.meta.get("globally_unique") == "false"
    return not (is_anonymous or request.resource.get("class") == "stonith" or is_for_connection(request))


def _runs_on(node: NodeRecord, resource_id: str) -> bool:
    if not (node.is_history_parsed or node.is_lost):
        return False  # it is parsed when the node joins; parsing all histories at once would take too long
    record = node.resources.get(resource_id)
    if record is None or record.is_unverified or not is_held(record.operations.values()):
        return False
    return last_operation(record.operations.values()).get("rc-code") in RUNNING_CODES


def _described(request: RequestAction) -> str:
    return f"{request.task} of {request.resource['id']} on {request.node}"
