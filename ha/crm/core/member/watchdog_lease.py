# SPDX-License-Identifier: GPL-2.0-or-later
"""Watchdog self-fencing: the watchdog is fed only while this node is allowed to keep running.

Problem. Without a fence device, the peers of a lost node wait for `stonith-watchdog-timeout` and then start its
resources. By then the node must have stopped them or been reset, or there is a split brain.

Rule. The crmd renews a lease with rmd, and the watchdog is fed only while the lease is valid. A renewal lasts for
LEASE_MS at most, and needs fresh proof of one of two things:

* A quorum counts this node as a member (`ha.ccm.msg.ViewProof`). The lease then ends no later than `proof_lifetime_ms`
  after the time of that proof.
* lrmd reports that no resource is active. A resource may then start only once a proof covers the lease.

So a worker that is dead, paused, mute or restarted again and again lets the lease expire.

* There is no lease where no peer can rely on it (`ha.stonith.model.watchdog_reliance`).
* There is none if the peers would not wait long enough for this watchdog, or if killing apphbd would stop it.
* A node without a stored lease takes one only with quorum. No peer could learn of it before.
* Peers rely on the lease only after rmd has stored it and stonithd has announced it.
* The lease is released only if nothing runs here, or once a quorum has stored its withdrawal
  (`ha.stonith.core.withdrawal`).
"""

from __future__ import annotations

from enum import Enum

from ha.apphbd.msg import LEASE_MS
from ha.crm.core.member.context import Context
from ha.crm.core.member.executor import Executor, LrmRequest
from ha.crm.core.member.membership import Membership
from ha.crm.core.member.view_proofs import ViewProofs
from ha.crm.model.history import may_change_state
from ha.crm.model.self_fencing import least_wait_ms, proof_lifetime_ms, wait_of
from ha.lib.machine import Instant
from ha.lrm.msg import GetHistory, History, RunOperation
from ha.rmd.msg import ReleaseLease, RenewLease, ResetNode, WatchdogArmed
from ha.stonith.msg import FencesItself, GetSelfFencingOption, SelfFencingOption, WithdrawalStored

RENEW_MS = 1_000
PROOF_REFRESH_MS = 1_500
"""A proof of this age is replaced, which happens at every second renewal."""
SUSPENSION_MS = 10_000
"""Longer than a node needs from its last request for a withdrawal until it no longer counts towards quorum."""
ACTIVATIONS = ("start", "promote", "migrate_from")
TIMER = "lease/renew"


class Lease(Enum):
    """The state of the lease. Each value is a pair: this node wants a lease, and rmd has stored one."""

    OFF = (False, False)
    REQUESTED = (True, False)
    ACTIVE = (True, True)
    RELEASING = (False, True)

    @property
    def is_wanted(self) -> bool:
        return self.value[0]

    @property
    def is_stored(self) -> bool:
        return self.value[1]


class WatchdogLease:
    def __init__(self, context: Context, membership: Membership, proofs: ViewProofs, executor: Executor) -> None:
        self._context, self._membership, self._proofs, self._executor = context, membership, proofs, executor
        self.state = Lease.OFF
        self.watchdog: WatchdogArmed | None = None
        """This node's watchdog as rmd has described it."""
        self.is_used_in_cluster: bool | None = None
        """The value of the cluster option have-watchdog (`SelfFencingOption.in_force`). None until it is known."""
        self._option_ms: int | None = None
        """stonith-watchdog-timeout. None until stonithd has reported it."""
        self._why_no_lease: str | None = None
        """Why no peer can rely on a lease, or "". None until stonithd has reported it."""
        self._until: Instant = 0
        """The end of the lease, as far as this crmd has renewed it."""
        self._lacks_proof = False
        """The last renewal was left out or shortened, so the next proof must not wait for the timer."""
        self._history_requested_at: Instant | None = None
        self._awaits_quorum = False
        """Only the lack of quorum keeps this node from taking a lease."""
        self._logged_problem = ""
        self._announced: FencesItself | None = None
        """The last message to the running stonithd."""
        self._suspended_until: Instant | None = None
        """No lease is wanted until a quorum has counted this node as a member at this time or later."""

    @property
    def watchdog_timeout_ms(self) -> int:
        return self.watchdog.timeout_ms if self.watchdog is not None else 0

    def on_watchdog(self, watchdog: WatchdogArmed) -> None:
        """Store rmd's description of the watchdog, which includes a lease that an earlier crmd has left."""
        self.watchdog = watchdog
        self.state = Lease((self.state.is_wanted, self.state.is_stored or watchdog.leased))

    def review(self) -> None:
        """Ask stonithd for the option again, and decide with what is known so far."""
        self._request_option()
        self._decide()

    def on_stonithd_linked(self) -> None:
        self._announced = None
        self._request_option()
        self._announce()

    def _request_option(self) -> None:
        if self.watchdog_timeout_ms:
            self._context.send_to_worker("stonithd", GetSelfFencingOption())

    def set_used_in_cluster(self, option: SelfFencingOption) -> bool:
        """Store whether any node has a lease, unless this node may be about to. Return True if that has changed."""
        is_coming = self.state is Lease.REQUESTED or self._awaits_quorum
        if not option.in_force and (option.why_no_lease is None or is_coming):
            return False
        was_used, self.is_used_in_cluster = self.is_used_in_cluster, option.in_force
        return was_used != option.in_force

    def on_option(self, option: SelfFencingOption) -> None:
        self._option_ms = option.wait_ms
        if option.why_no_lease not in (None, self._why_no_lease):  # a restarted stonithd does not know it at first
            self._why_no_lease = option.why_no_lease
            if option.why_no_lease and option.wait_ms and self.watchdog_timeout_ms:
                self._context.log("notice", f"this node does not fence itself: {option.why_no_lease}")
        self._decide()

    def on_new_view(self) -> None:
        if self.state is not Lease.OFF:
            self._refresh_proof()
        self.on_quorum_change()

    def on_quorum_change(self) -> None:
        if self._awaits_quorum:
            self._decide()

    def on_proof(self) -> None:
        if self.state is not Lease.OFF and self._lacks_proof:
            self._renew_by_proof()

    def on_unlinked(self, worker: str) -> None:
        if worker == "lrmd":
            self._history_requested_at = None

    def suspend(self, reason: str) -> None:
        """Withdraw the lease, and take it again once quorum has outlasted SUSPENSION_MS. This needs quorum."""
        if not self.has_quorum or not self.watchdog_timeout_ms:
            return
        was_suspended, self._suspended_until = self._suspended_until is not None, self._context.now + SUSPENSION_MS
        if was_suspended:
            return
        if self.state.is_stored:
            self._context.log("notice", f"withdrawing the watchdog: {reason}, and resources stay active on this node")
        self._decide()
        self._context.arm_in(TIMER, RENEW_MS)

    def _review_suspension(self, until: Instant) -> None:
        self._context.arm_in(TIMER, RENEW_MS)
        self._refresh_proof()
        if (self._proofs.quorum_at or 0) >= until:
            self._suspended_until = None
            self._decide()

    def _decide(self) -> None:
        """Begin or end the lease, once both the option and the watchdog are known."""
        if self._option_ms is None or self.watchdog is None:
            return
        was_wanted = self.state.is_wanted
        is_needed = self.state.is_stored if self._why_no_lease is None else not self._why_no_lease
        is_wanted = is_needed and self._is_usable(self._option_ms, self.watchdog) and self._suspended_until is None
        self._awaits_quorum = is_wanted and self.state is Lease.OFF and not self.has_quorum
        self._enter(Lease((is_wanted and not self._awaits_quorum, self.state.is_stored)))
        if self.state is Lease.RELEASING:
            self.renew()
        elif self.state is Lease.OFF:
            self.release()
        elif not was_wanted:
            self.renew()

    def _enter(self, state: Lease) -> None:
        if state is Lease.ACTIVE and self.state is not Lease.ACTIVE:
            text = "watchdog self-fencing is active: this node resets if it loses quorum with active resources"
            self._context.log("notice", text)
        self.state = state
        self._announce()

    def _is_usable(self, option_ms: int, watchdog: WatchdogArmed) -> bool:
        """Return True if self-fencing is configured and safe with this watchdog. Log each new problem once."""
        timeout_ms, settings = watchdog.timeout_ms, self._context.settings
        if not (wait_ms := wait_of(option_ms, timeout_ms)):
            return False
        least_ms = least_wait_ms(
            settings.deadtime_ms, timeout_ms, settings.tie_breaker_wait_ms, settings.least_deadtime_ms
        )
        problem = ""
        if watchdog.stops_on_close:
            problem = (
                "this node's watchdog lacks magic close, so it stops if apphbd is killed: no self-fencing; "
                "use another watchdog or a fence device"
            )
        elif wait_ms < least_ms:
            problem = (
                f"stonith-watchdog-timeout is {wait_ms} ms, but this node may run for {least_ms} ms after its peers "
                f"have lost it (watchdog timeout {timeout_ms} ms): no self-fencing; set it to {least_ms} ms or more"
            )
        if problem and problem != self._logged_problem:
            self._context.log("error", problem)
        self._logged_problem = problem
        return not problem

    def renew(self) -> None:
        """Renew the lease by the last proof, or else ask lrmd whether anything is active. Runs every RENEW_MS."""
        if self._suspended_until is not None:
            self._review_suspension(self._suspended_until)
        if self.state is Lease.OFF:
            return
        self._context.arm_in(TIMER, RENEW_MS)
        self._refresh_proof()
        self._renew_by_proof()
        if self._lacks_proof and self._history_requested_at is None and self._context.is_linked("lrmd"):
            self._history_requested_at = self._context.now
            self._context.send_to_worker("lrmd", GetHistory())

    def permits(self, request: LrmRequest) -> bool:
        """Return False if the request would make a resource active here while no proof covers the lease.

        A lease that was renewed because nothing was active may outlast the wait of peers that have excluded this node.
        A node without quorum knows that, and starts a resource only where the configuration accepts split brain.
        """
        is_activation = isinstance(request, RunOperation) and request.operation in ACTIVATIONS
        if not is_activation or self.state is Lease.OFF or not self.has_quorum:
            return True
        self._refresh_proof()
        return self._proven_until >= max(self._until, self._context.now + 1)

    @property
    def has_quorum(self) -> bool:
        view = self._membership.view
        return view is not None and view.quorate and self._context.node in view.names()

    @property
    def _proven_until(self) -> Instant:
        """The latest time at which the last proof allows feeding the watchdog, or 0 without one."""
        proven_at, settings = self._proofs.quorum_at, self._context.settings
        lifetime_ms = proof_lifetime_ms(settings.deadtime_ms, settings.tie_breaker_wait_ms, settings.least_deadtime_ms)
        return 0 if proven_at is None else proven_at + lifetime_ms

    def _refresh_proof(self) -> None:
        proven_at, now = self._proofs.quorum_at, self._context.now
        is_old = proven_at is None or now - proven_at >= PROOF_REFRESH_MS
        if is_old and self.has_quorum and not self._proofs.is_waiting:
            self._proofs.request(now)

    def _renew_by_proof(self) -> None:
        whole = self._context.now + LEASE_MS
        until = min(whole, self._proven_until) if self.has_quorum else 0
        self._lacks_proof = until < whole
        self._renew_until(until)

    def on_history(self, history: History) -> None:
        """Renew the lease without a proof if no resource is active and no operation could make one active."""
        requested_at, self._history_requested_at = self._history_requested_at, None
        if requested_at is None or self.state is Lease.OFF:
            return
        is_changing = any(map(may_change_state, (*history.running, *self._executor.pending_operations)))
        if not is_changing and history.leaves_nothing_active:
            self._renew_until(requested_at + LEASE_MS)

    def _renew_until(self, until: Instant) -> None:
        if until >= self._until and until > self._context.now:
            self._until = until
            self._context.send_to_worker("rmd", RenewLease(until=until))

    def on_stored(self) -> None:
        """Announce the lease, now that rmd has stored it durably."""
        if self.state is Lease.REQUESTED:  # otherwise rmd's answer may be older than a release
            self._enter(Lease.ACTIVE)

    def _announce(self) -> None:
        """Have stonithd announce to all nodes whether they can rely on this node's watchdog."""
        if self._option_ms is None or self.watchdog is None or not self._context.is_linked("stonithd"):
            return
        wait_ms = wait_of(self._option_ms, self.watchdog.timeout_ms) if self.state is Lease.ACTIVE else 0
        is_withdrawal, last = self.state is Lease.RELEASING, self._announced
        if last is not None and last.wait_ms == wait_ms and (last.request_id or not is_withdrawal):
            return
        request_id = self._context.new_request_id() if is_withdrawal else ""
        self._announced = FencesItself(wait_ms=wait_ms, request_id=request_id)
        self._context.send_to_worker("stonithd", self._announced)

    def on_withdrawal_stored(self, message: WithdrawalStored) -> None:
        if self._announced is not None and self._announced.request_id == message.request_id:
            self._announced = FencesItself(wait_ms=0)
            self._context.log("notice", "the other nodes no longer rely on this node's watchdog")
            self.release()

    def reset_node(self, reason: str) -> None:
        """Have rmd reset this node, because the peers are fencing it through its watchdog."""
        self._context.log("critical", f"this node is being fenced ({reason}); asking rmd to reset it")
        self._context.send_to_worker("rmd", ResetNode(reason=f"fenced by its peers: {reason}"))

    def release(self) -> None:
        """Have rmd drop the lease. The caller knows that nothing runs here, or that no peer relies on the lease."""
        self.state = Lease((self.state.is_wanted, False))
        if self.watchdog_timeout_ms:
            self._context.send_to_worker("rmd", ReleaseLease())
