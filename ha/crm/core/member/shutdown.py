# SPDX-License-Identifier: GPL-2.0-or-later
"""The clean shutdown of this node: its resources move away first, and then the DC allows it to leave.

1. rmd sends LeaveCluster. The crmd sets the transient attribute `shutdown` to the Unix time, as Pacemaker does.
2. The scheduler moves all resources away and adds a do_shutdown action, which reaches this node as Leave.
3. The crmd checks lrmd's history, and then sends NothingRuns to heartbeat and LeftCluster to rmd.

The check in step 3 protects the single instance guarantee. heartbeat's leave message makes the peers start resources at
once. So if lrmd has an active resource that the DC does not know of, the node refuses to leave and reports it.

A node that leaves resources running keeps its watchdog armed, unless it has withdrawn that (`withdrawals`).
"""

from __future__ import annotations

from enum import Enum, auto

from msgspec.structs import replace

from ha.attrd.msg import KeepAttributes, UpdateAttribute, Updated
from ha.cib.language.parse import parse_own
from ha.cib.msg import Answer, Query
from ha.crm.core.member.context import Context
from ha.crm.core.member.executor import Executor
from ha.crm.core.member.role import Role
from ha.crm.core.member.watchdog_lease import WatchdogLease
from ha.crm.core.member.withdrawals import Withdrawals
from ha.crm.model.configuration import Configuration, read_configuration
from ha.crm.model.history import may_change_state
from ha.crm.model.status import SHUTDOWN
from ha.crm.msg import Leave, OrderDone, OrderSeen
from ha.heartbeat.msg import NothingRuns
from ha.lib.machine import Instant
from ha.lrm.msg import GetHistory, History
from ha.rmd.msg import LeftCluster

RETRY_MS = 1_000
QUERY_ID = "crmd-shutdown"
"""The request id of the only CIB query that a node makes without being the DC."""


class Phase(Enum):
    MEMBER = auto()
    ALLOWED = auto()
    """The DC allows the node to leave, and lrmd's history agrees. A DC first finishes its transition."""
    LEFT_CLEANLY = auto()
    LEFT_UNCLEANLY = auto()
    """The node has left with resources that may be active, so its peers treat it as failed."""


MAY_BECOME: dict[Phase, tuple[Phase, ...]] = {
    Phase.MEMBER: tuple(Phase),
    Phase.ALLOWED: tuple(Phase),
    Phase.LEFT_CLEANLY: (),
    Phase.LEFT_UNCLEANLY: (),
}


class Shutdown:
    """Requests the shutdown and decides when the node leaves. The controller terminates once `has_left` is true."""

    def __init__(
        self, context: Context, role: Role, executor: Executor, lease: WatchdogLease, withdrawals: Withdrawals
    ) -> None:
        self._context, self._role, self._executor, self._lease = context, role, executor, lease
        self._withdrawals = withdrawals
        self.may_disarm = False
        """The node has left cleanly, and either nothing runs here or no peer relies on its watchdog."""
        self._has_announced_reset = False
        self._had_dc_at: Instant = 0
        """The latest time during the shutdown at which a DC was known, or the view was new."""
        self.phase = Phase.MEMBER
        self.reason = ""
        """Why the node has left."""
        self._requested_at: Instant | None = None
        self._attribute: UpdateAttribute | None = None
        self._permission: tuple[str, Leave] | None = None
        """A Leave action with its transition key, until it has been checked against lrmd's history."""
        self._checks_without_dc = False
        """lrmd's history was requested because there is no DC that could allow the shutdown."""
        self._is_in_configuration = True
        """False if the CIB's section `nodes` lacks this node. The scheduler then gives it no action."""
        self._kept: KeepAttributes | None = None
        """The attributes of unmanaged resources that stay active here, which must survive the shutdown."""

    @property
    def is_requested(self) -> bool:
        """True if rmd has asked this node to leave. An operator can also set the attribute `shutdown` directly."""
        return self._requested_at is not None

    @property
    def has_left(self) -> bool:
        return self.phase in (Phase.LEFT_CLEANLY, Phase.LEFT_UNCLEANLY)

    def _become(self, phase: Phase) -> None:
        assert phase in MAY_BECOME[self.phase], f"{self.phase} => {phase}"
        self.phase = phase

    def on_request(self, configuration: Configuration) -> None:
        """Begin the shutdown at rmd's request. `configuration` sets the deadline until the CIB has been read."""
        if self.has_left:
            self.announce_to("rmd")
        elif not self.is_requested:
            self._requested_at = self._had_dc_at = self._context.now
            self._context.log("notice", "shutting down: moving resources off this node first")
            self._context.arm_in("shutdown/retry", RETRY_MS)
            self._arm_escalation(configuration)
            self._set_attribute()
            self.query_configuration()

    def query_configuration(self) -> None:
        """During a shutdown, ask the local cib for the configuration, which has `shutdown-escalation`."""
        if self.is_requested:
            self._context.send_to_worker("cib", Query(request_id=QUERY_ID, scope="configuration"))

    def on_configuration(self, answer: Answer) -> None:
        if answer.rc == 0:
            configuration = read_configuration(parse_own(answer.xml), self._context.unix_s())
            self._is_in_configuration = self._context.node in configuration.node_ids
            self._arm_escalation(configuration)

    def _arm_escalation(self, configuration: Configuration) -> None:
        deadline = (self._requested_at or 0) + configuration.shutdown_escalation_ms
        self._context.arm_at("shutdown/escalate", max(deadline, self._context.now))

    def _set_attribute(self) -> None:
        context = self._context
        value = str(context.unix_s())
        self._attribute = UpdateAttribute(
            request_id=context.new_request_id(), name=SHUTDOWN, value=value, node=context.node
        )
        self.resend_attribute()

    def resend_attribute(self) -> None:
        if self._attribute is not None:
            self._context.send_to_worker("attrd", self._attribute)

    def on_updated(self, message: Updated) -> None:
        """Give the next repeat of the request a new id, because attrd ignores an id that it has answered."""
        if self._attribute is not None and self._attribute.request_id == message.request_id:
            self._attribute = replace(self._attribute, request_id=self._context.new_request_id())

    def on_new_view(self) -> None:
        """Ask again, because the new DC may differ, and a partition that lost this node has cancelled its request."""
        self._become(Phase.MEMBER)
        self._had_dc_at = self._context.now
        self.drop_permission()
        if self.is_requested:
            self._set_attribute()

    def drop_permission(self) -> None:
        """Forget a Leave action that is not accepted yet, because it is refused or its sender is no longer the DC."""
        self._permission = None
        if self.phase is Phase.MEMBER:
            self._withdrawals.cancel()

    def on_timer(self, timer: str) -> None:
        if not self.is_requested:
            return
        if timer == "shutdown/escalate":
            self._context.log("critical", "shutdown-escalation has expired; leaving with resources still active")
            self.leave("shutdown-escalation has expired", is_clean=False)
            return
        self.resend_attribute()  # a DC that processed this node's join late may have cancelled the request
        if self._can_be_allowed():
            self._had_dc_at = self._context.now
        elif not self._waits_for_dc():
            self._checks_without_dc = True
            self._context.send_to_worker("lrmd", GetHistory())
        self._context.arm_in("shutdown/retry", RETRY_MS)

    def _can_be_allowed(self) -> bool:
        """Return True if there is a DC that can allow the shutdown. Only one with quorum can add a new node."""
        return bool(self._role.dc_node) and (self._is_in_configuration or self._lease.has_quorum)

    def _waits_for_dc(self) -> bool:
        """Return True while an election is worth waiting for, because only a DC knows which members must withdraw."""
        is_early = self._context.now < self._had_dc_at + self._withdrawals.timeout_ms
        return is_early and self._lease.has_quorum and bool(self._lease.is_used_in_cluster)

    def on_withdrawal_timer(self) -> None:
        self._withdrawals.repeat()
        if self._permission is not None and not self._withdrawals.delays_leaving:
            self._context.send_to_worker("lrmd", GetHistory())

    def on_permission(self, key: str, permission: Leave) -> None:
        """Start checking the DC's Leave action. The DC resends the action until it is answered."""
        self._permission = (key, permission)
        self._context.send_to_worker("lrmd", GetHistory())

    def on_history(self, history: History, *, is_transition_running: bool) -> None:
        """Leave if lrmd's history confirms the DC's permission, or if no DC can give one and nothing is active."""
        if self._permission is not None:
            if self._check_permission(*self._permission, history) and not is_transition_running:
                self.leave_if_allowed()
        elif self._checks_without_dc and not self._can_be_allowed() and not history.running:
            self._checks_without_dc = False
            if history.leaves_nothing_active:
                self._kept = None
                cause = "the configuration lacks this node" if self._role.dc_node else "there is no DC"
                self.leave(f"{cause}, and no resource is active here")

    def _check_permission(self, key: str, permission: Leave, history: History) -> bool:
        """Accept or refuse the Leave action, once no operation is changing a resource. Return True if accepted."""
        dc = self._role.dc_node
        if not dc or any(map(may_change_state, history.running)):
            return False
        active = history.active()
        unexpected = set() if permission.active is None else active - set(permission.active)
        if results := [each for each in history.results if each.resource.id in unexpected and not each.is_past]:
            names = ", ".join(sorted({result.resource.id for result in results}))
            self._context.log("error", f"refusing the shutdown that DC {dc} allows: {names} is still active")
            for result in results:
                self._executor.on_result(result)
            self._context.send_to_peer(dc, OrderDone(transition_key=key, ok=False, reason=f"{names} is active there"))
            self.drop_permission()
            return False
        active |= set(history.doubtful) & set(permission.active or ())
        if not self._settle_watchdogs(permission, active):
            return False
        self._permission = None
        self._kept = KeepAttributes(resources=tuple(sorted(active)), all=permission.in_maintenance) if active else None
        self._context.send_to_peer(dc, OrderSeen(transition_key=key))
        self._become(Phase.ALLOWED)
        return True

    def _settle_watchdogs(self, permission: Leave, active: set[str]) -> bool:
        """Have the watchdogs withdrawn that this shutdown concerns. Return True once the node may leave."""
        own, lease, withdrawals = self._context.node, self._lease, self._withdrawals
        is_armed = bool(active) and lease.state.is_stored
        if not lease.has_quorum:
            # The peers may already be waiting for the reset, and closing the device would feed it once more.
            if is_armed:
                self._announce_reset(active, "this node has no quorum")
            return not is_armed
        withdrawals.request(permission.must_withdraw)
        if active and lease.watchdog_timeout_ms:
            withdrawals.request([own])
        if withdrawals.delays_leaving:
            return False
        for node in withdrawals.missing:
            if node != own:
                self._context.log("warning", f"{node} has not withdrawn its watchdog, and is reset if it loses quorum")
        if is_armed:
            self._announce_reset(active, "the other members have not stored its withdrawal")
        return True

    def _announce_reset(self, active: set[str], cause: str) -> None:
        if not self._has_announced_reset:
            self._has_announced_reset = True
            names = ", ".join(sorted(active))
            text = f"the watchdog stays armed and will reset this node: {names} is left running, and {cause}"
            self._context.log("critical", text)

    def leave_if_allowed(self) -> None:
        if self.phase is not Phase.ALLOWED:
            return
        if self._kept is not None:
            self._context.send_to_worker("attrd", self._kept)
            self.leave(f"the DC allows the shutdown, with {', '.join(self._kept.resources)} left running")
        else:
            self.leave("the DC reports that no resource is active on this node")

    def leave(self, reason: str, *, is_clean: bool = True) -> None:
        """Leave the cluster now. `is_clean` lets the peers start this node's resources without fencing it."""
        self._become(Phase.LEFT_CLEANLY if is_clean else Phase.LEFT_UNCLEANLY)
        self.reason = reason
        has_no_lease = self._lease.watchdog is not None and not self._lease.state.is_stored
        self.may_disarm = is_clean and (self._kept is None or has_no_lease)
        self._withdrawals.cancel()
        self._context.log("notice", f"left the cluster: {reason}")
        for timer in ("shutdown/retry", "shutdown/escalate"):
            self._context.disarm(timer)
        for worker in ("heartbeat", "rmd"):
            self.announce_to(worker)

    def announce_to(self, worker: str) -> None:
        """Report to heartbeat or rmd that the node has left. The report is repeated if that worker restarts."""
        is_clean = self.phase is Phase.LEFT_CLEANLY
        if worker == "heartbeat" and is_clean:
            self._context.send_to_worker("heartbeat", NothingRuns())
        elif worker == "rmd":
            if self.may_disarm:
                self._lease.release()
            self._context.send_to_worker("rmd", LeftCluster(nothing_runs=is_clean))
