# SPDX-License-Identifier: GPL-2.0-or-later
"""The DC's fencing requests: those of the transition graph, and the one for the peer in a two-node cluster.

In a two-node cluster the scheduler may not fence without quorum, and the survivor has no quorum until its peer is
fenced. So the DC requests that fencing itself, and retries it until it succeeds.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from lxml import etree
from msgspec import Struct
from msgspec.structs import replace

from ha.ccm.msg import View
from ha.cib.language.node_names import node_key
from ha.cib.language.values import compare_versions
from ha.crm.core.dc.safety_rules import assert_may_fence_peer
from ha.crm.core.dc.shared_parts import SharedParts
from ha.crm.core.member.confirmations import Confirmations, FencingOutcome
from ha.crm.core.member.local_state import LocalState
from ha.crm.core.member.losses import Losses
from ha.crm.model.fitness import is_unfit, services_to_take_over
from ha.crm.model.priorities import weight_of
from ha.crm.model.remote_nodes import runs_without_failure
from ha.crm.model.two_nodes import TAKES_TURNS_SINCE, fences_for_quorum, race_of
from ha.lib.log_events import FencingFailed
from ha.stonith.msg import FenceAction, Fenced, FenceNode, Race, RemoteTarget
from ha.te.msg import RequestAction

RETRY_MS = 1_000
MAX_RETRY_MS = 60_000
REJOIN_WAIT_MS = 10_000
"""How long the DC still waits for an agent whose target is back from a partition. A working agent ends by then, and no
resource should be given to a node that is about to be switched off."""
REJOIN_TIMER = "fencing/"
"""The timers that retry the fencing of a peer have its name after the slash."""
REJOINED = "the node has rejoined meanwhile"


class FencingRequest(Struct):
    """A request that stonithd has not answered yet."""

    message: FenceNode
    action: RequestAction | None
    """The action of the graph that waits for it. None for the peer in a two-node cluster."""
    was_target_lost: bool = False


def _has_same_devices(pending: FencingRequest, action: RequestAction | None) -> bool:
    """Return True if a pending unfencing was requested for the device definitions that `action` is to record."""
    assert pending.action is not None and action is not None, "only the scheduler unfences"
    return pending.action.meta.get("digests_all") == action.meta.get("digests_all")


class Fencing:
    def __init__(self, local: LocalState, shared: SharedParts, losses: Losses, confirmations: Confirmations) -> None:
        self._context, self._membership, self._configuration = local.context, local.membership, local.configuration
        self._timeline, self._cold_start = local.timeline, local.cold_start
        self._feature_sets = local.feature_sets
        self._status, self._fail_counts, self._triggers = shared.status, shared.fail_counts, shared.triggers
        self._cib, self._transition = shared.cib, shared.transition
        self._losses, self._confirmations = losses, confirmations
        self.requests: dict[str, FencingRequest] = {}
        self.failed_attempts: dict[str, int] = {}
        """How often the fencing of the peer in a two-node cluster has failed."""
        self._failures: Counter[str] = Counter()
        """The failed fencings of each node since it last joined or was fenced."""
        self._has_exhausted_attempts = False
        self._causes: Mapping[str, str] = {}
        self.peer_failure = ""
        """Why the last attempt to fence the peer has failed, or why none is made. "" during the first attempt."""
        self._is_unfit = False
        """This node could not take over from its lost peer, by the CIB that it has loaded since the loss."""

    @property
    def is_fencing_peer(self) -> bool:
        """True while a request to fence a lost cluster node is pending, including its delay."""
        return any(each.message.target in self._losses.by_node for each in self.requests.values())

    @property
    def is_deciding_quorum(self) -> bool:
        """True during the first attempt to fence the peer in a two-node cluster, whose result decides on quorum."""
        waiting = self.requests.values()
        return any(each.action is None and each.message.target not in self.failed_attempts for each in waiting)

    @property
    def may_still_gain_quorum(self) -> bool:
        return self.is_deciding_quorum or bool(self.failed_attempts)

    @property
    def has_exhausted_attempts(self) -> bool:
        """True if a fencing of the current transition has failed for the last time that stonith-max-attempts allows."""
        return self._has_exhausted_attempts

    def set_causes(self, causes: Mapping[str, str]) -> None:
        """Begin a transition. Store why the scheduler wants each node fenced, for the log and the fencing history."""
        self._causes, self._has_exhausted_attempts = causes, False

    def on_request(self, action: RequestAction) -> None:
        if self._membership.is_deleted and node_key(action.node) in self._membership.nodes:
            self._finish(action, False, "this node was deleted from the cluster")  # it could start nothing afterwards
            return
        word = action.meta.get("stonith_action", "reboot")
        kind: FenceAction = "on" if word == "on" else "off" if word in ("off", "poweroff") else "reboot"
        delay_ms = int(action.meta.get("priority-fencing-delay", "0")) * 1000
        self._request(action.node, kind, action.timeout_ms, action, self._causes.get(action.node, ""), delay_ms)

    def _request(
        self, target: str, kind: FenceAction, timeout_ms: int, action: RequestAction | None, cause: str,
        delay_ms: int = 0, race: Race | None = None,
    ) -> None:  # fmt: skip
        """Send a request to stonithd. If an equal one is pending, its result answers this one too."""
        if kind == "reboot" and self._may_be_own_cluster(target):
            kind = "off"
        for pending in self.requests.values():
            is_equal = (pending.message.target, pending.message.action) == (target, kind)
            if is_equal and self._is_for_session(pending) and (kind != "on" or _has_same_devices(pending, action)):
                pending.action = action or pending.action
                return
        message = FenceNode(
            request_id=self._context.new_request_id(), target=target, action=kind,
            timeout_ms=timeout_ms, delay_ms=delay_ms, race=race,
            view=self._membership.view_id, cause=cause, remote=self._remote_target(target),
            cib_version=self._cib.configuration_version if kind == "on" else None,
        )  # fmt: skip
        self.requests[message.request_id] = FencingRequest(message, action, target not in self._membership.members)
        self._timeline.on_fencing(target, kind)
        self._context.log("warning", f"fencing {target} ({kind})" + (f": {cause}" if cause else ""))
        self._context.send_to_worker("stonithd", message)

    def _may_be_own_cluster(self, node: str) -> bool:
        """Return True for a peer that may have deleted this node, and would then start the resources after a reboot.

        On the built-in layer with a tie-breaker, that is how an operator lets it go on (`ha.ccm.core.forced_quorum`).
        """
        settings, view = self._context.settings, self._membership.required_view()
        is_absent_peer = len(view.votes) == 2 and node_key(node) in view.votes.keys() - view.names()
        is_awaited = is_absent_peer and (view.needs_proof or self._cold_start.has_never_met(node_key(node)))
        return is_awaited and settings.has_tie_breaker and settings.layer != "corosync"

    def _remote_target(self, node: str) -> RemoteTarget | None:
        """Describe a node of the scheduler that is not a cluster node, and so is a remote one."""
        if node_key(node) in self._membership.nodes or node in self._configuration.current.node_ids:
            return None
        record = self._status.remote_record_of(node)
        is_connected = runs_without_failure(self._status.copy, record.connection_host, node)
        return RemoteTarget(session=record.session, is_connected=is_connected and record.in_cluster)

    def _is_for_session(self, pending: FencingRequest) -> bool:
        """Return False if the target is a remote node that has been connected again since the request."""
        requested, current = pending.message.remote, self._remote_target(pending.message.target)
        return requested is None or current is None or requested.session == current.session

    def resend(self) -> None:
        """Resend the requests to a stonithd that has restarted, with the same ids and the current view."""
        for pending in self.requests.values():
            pending.message = replace(pending.message, view=self._membership.view_id)
            self._context.send_to_worker("stonithd", pending.message)

    def on_result(self, result: Fenced, outcome: FencingOutcome) -> None:
        """End the request that has this result. A result that another node or a person requested triggers a run."""
        if result.ok:
            del self._failures[result.target]
            self.failed_attempts.pop(result.target, None)
            self.peer_failure = ""
        pending = self.requests.pop(result.request_id, None)
        if pending is None:
            if result.ok:
                self._triggers.request_run(f"{result.target} was fenced")
            return
        if result.ok and result.action == "on":
            self._record_unfencing(result, pending.action)
        elif not result.ok:
            event = None if result.action == "on" else FencingFailed(result.target)
            self._context.log("error", f"fencing {result.target} failed: {result.reason}", event)
            self._count_failure(result.target)
        has_rejoined = outcome is FencingOutcome.REJOINED
        if pending.action is not None:
            self._finish(pending.action, result.ok and not has_rejoined, REJOINED if has_rejoined else result.reason)
        # The peer may have been lost while the graph's request for it was pending, so that no other was made.
        is_for_quorum = pending.action is None or (
            result.target in self._losses.by_node and self._must_fence_for_quorum(result.target)
        )
        if is_for_quorum and (has_rejoined or not result.ok):
            self.peer_failure = f"the fencing of {result.target} has failed: {result.reason or REJOINED}"
            attempts = self.failed_attempts.get(result.target, 0)
            self.failed_attempts[result.target] = attempts + 1
            delay_ms = min(MAX_RETRY_MS, RETRY_MS << min(attempts, 10))
            if self._is_exhausted(result.target):
                delay_ms = max(delay_ms, self._configuration.current.recheck_interval_ms)
            self._context.arm_in(f"fencing/{result.target}", delay_ms)

    def _count_failure(self, node: str) -> None:
        self._failures[node] += 1
        if self._is_exhausted(node):
            self._has_exhausted_attempts = True
            text = (
                f"fencing {node} has failed {self._failures[node]} times (stonith-max-attempts): its resources are not "
                f"recovered, and the next attempt may wait for cluster-recheck-interval. Run: ha fencing fence {node}"
            )
            self._context.log("error", text)

    def _is_exhausted(self, node: str) -> bool:
        return 0 < self._configuration.current.options.fencing_max_attempts <= self._failures[node]

    def _finish(self, action: RequestAction, ok: bool, reason: str) -> None:
        if action.transition_id == self._transition.id:
            self._transition.finish_action(action, ok, reason)
        else:
            self._triggers.request_run(f"the fencing of {action.node} by an earlier transition has ended")

    def _record_unfencing(self, result: Fenced, action: RequestAction | None) -> None:
        """Store when the node was unfenced, and with which device definitions. A changed definition unfences again."""
        self._fail_counts.set_attribute(result.target, "#node-unfenced", str(result.at_s or self._context.unix_s()))
        for name, attribute in (("digests_all", "#digests-all"), ("digests_secure", "#digests-secure")):
            if action is not None and name in action.meta:
                self._fail_counts.set_attribute(result.target, attribute, action.meta[name])

    def on_cib_loaded(self, cib: etree._Element) -> None:
        """Find out whether this node should let a lost peer win the fence race. The status must be loaded."""
        node, records = self._context.node, self._status.copy.nodes
        peer = next(filter(self._must_fence_for_quorum, self._losses.by_node), "")
        if peer:
            is_known = node in records and peer in records
            services = services_to_take_over(records[node], records[peer]) if is_known else set()
            self._is_unfit = is_unfit(cib, self._configuration.current, node, services, self._context.unix_s())

    def on_new_view(self, view: View, restarted: set[str]) -> None:
        """Stop waiting for the fencing of nodes that are back, because a fence agent may hang for minutes."""
        for request_id, pending in list(self.requests.items()):
            if pending.message.target in (view.names() if pending.action is None else restarted):
                self._stop_waiting(request_id)
            elif pending.was_target_lost and pending.message.target in view.names():
                self._context.arm_in(REJOIN_TIMER, REJOIN_WAIT_MS)
        if view.quorate or len(view.members) > 1:
            self.peer_failure = ""
        for node in restarted:
            del self._failures[node]
        for node in view.names():
            self.failed_attempts.pop(node, None)
            self._context.disarm(f"fencing/{node}")

    def _stop_waiting(self, request_id: str) -> None:
        if (action := self.requests.pop(request_id).action) is not None:
            self._finish(action, False, REJOINED)

    def fence_lost_peer(self) -> None:
        """In a two-node cluster without quorum, request the fencing of the lost peer."""
        for node in sorted(self._losses.by_node):
            self._fence_if_peer(node)

    def _fence_if_peer(self, node: str, *, is_retry: bool = False) -> None:
        if not self._must_fence_for_quorum(node):
            return
        configuration = self._configuration.current
        if configuration.maintenance_mode:
            text = f"not fencing lost node {node}: maintenance-mode is set. To fence it, run: ha fencing fence {node}"
            self._context.log("warning", text)
            self.peer_failure = f"{node} is not being fenced, because maintenance-mode is set"
            return
        assert_may_fence_peer(node, self._membership, configuration, self._context.settings)
        kind = configuration.options.fencing_action
        cause = "the peer of a two-node cluster is lost"
        race, timeout_ms = self._race_with(node), configuration.fencing_timeout_ms
        if is_retry:
            race = replace(race, retry_after_ms=self._context.now - self._losses.by_node[node].since)
        # There is no race with a peer that its device has reported as off, or that the arbiter has not chosen.
        if self._losses.by_node[node].early_ms > 0 or self._membership.is_chosen_by_arbiter:
            self._request(
                node, kind, timeout_ms, None, cause, race.priority_delay_ms if race.priority == "lower" else 0
            )
        else:
            self._request(node, kind, timeout_ms, None, cause, race=race)

    def _must_fence_for_quorum(self, node: str) -> bool:
        """Return True if `node` is the lost peer of a two-node cluster, and its fencing has not been requested yet.

        With a tie-breaker, the node without quorum must not fence the one that has it. A node that has not met its peer
        since it booted must not either, because the peer may be running the resources. `absent_peer` lifts both rules.
        """
        nodes, loss = self._membership.nodes, self._losses.by_node[node]
        view = self._membership.required_view()
        is_survivor = not (self._context.settings.has_tie_breaker or loss.was_clean or loss.is_inferred)
        is_requested = node in self.failed_attempts or any(
            each.message.target == node for each in self.requests.values()
        )
        return (
            {self._context.node, node} <= set(nodes)
            and fences_for_quorum(self._configuration.current, len(nodes), is_quorate=view.quorate)
            and (is_survivor or self._membership.is_chosen_by_arbiter)
            and not (is_requested or node in self._confirmations.fenced)
        )

    def _race_with(self, peer: str) -> Race:
        node, configuration, records = self._context.node, self._configuration.current, self._status.copy.nodes
        own_weight, peer_weight = (
            weight_of(records[each].resources, configuration.priorities) if each in records else 0
            for each in (node, peer)
        )
        role, deadtime_ms = self._membership.race_role, self._context.settings.deadtime_ms
        return replace(
            race_of(configuration, role, own_weight, peer_weight, deadtime_ms),
            has_first_name=node < peer,
            is_unfit=self._is_unfit,
            is_peer_older=compare_versions(self._feature_sets.of(peer), TAKES_TURNS_SINCE) < 0,
        )

    def on_timer(self, timer: str, *, is_cib_loaded: bool) -> None:
        """Retry the fencing of the peer, or stop waiting for the fencing of nodes that are back."""
        if timer == REJOIN_TIMER:
            for request_id, pending in list(self.requests.items()):
                if pending.was_target_lost and pending.message.target in self._membership.members:
                    self._stop_waiting(request_id)
            return
        node = timer.partition("/")[2]
        if node not in self.failed_attempts:
            return
        if not is_cib_loaded:
            self._context.arm_in(timer, RETRY_MS)
            return
        attempts = self.failed_attempts.pop(node)
        if node in self._losses.by_node:
            self._fence_if_peer(node, is_retry=True)
            self.failed_attempts[node] = attempts

    def close(self) -> None:
        """Stop retrying. stonithd completes the requests that it already has."""
        self._context.disarm(REJOIN_TIMER)
        for node in sorted(self.failed_attempts):
            self._context.disarm(f"fencing/{node}")
