# SPDX-License-Identifier: GPL-2.0-or-later
"""When the crmd renews the watchdog lease, and when it lets the lease expire."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from ha.apphbd.msg import LEASE_MS
from ha.ccm.msg import GetViewProof, MembershipEvent, ViewProof
from ha.crm import msg
from ha.crm.core.controller import Controller
from ha.crm.core.member.watchdog_lease import RENEW_MS
from ha.crm.model.self_fencing import MARGIN_MS, least_wait_ms, proof_lifetime_ms, wait_of
from ha.lib.machine import Connected, Effect, Fired, Local, Lost, Received, Remote, Send
from ha.lrm.msg import GetHistory, History, OperationResult, Resource, RunOperation
from ha.rmd.msg import LeaseKept, ReleaseLease, RenewLease, ResetNode, WatchdogArmed
from ha.stonith.msg import FencesItself, GetSelfFencingOption, ResetYourself, SelfFencingOption, WithdrawalStored
from tests.unit.crm.test_controller import VIEW, crmd, notes, sent, view

TIMEOUT_MS = 10_000
WEB = Resource(id="web", agent_class="ocf", provider="heartbeat", agent_type="Dummy")


LIFETIME_MS = 5_500


def take(machine: Controller, sender: str, message: object) -> list[Effect]:
    return with_proofs(machine, machine.step(Received(Local(sender), message), machine.member.context.now))


def prove(machine: Controller, since: int) -> list[Effect]:
    held = machine.member.membership.view
    return take(machine, "ccm", ViewProof(view=held.id, quorate=held.quorate, since=since))


def with_proofs(machine: Controller, effects: list[Effect]) -> list[Effect]:
    """Answer a request for proof at once, as a healthy ccm does."""
    return effects + [each for asked in sent(effects, GetViewProof) for each in prove(machine, asked.message.since)]


def leases(effects: list[Effect]) -> list[int]:
    return [e.message.until for e in effects if isinstance(e, Send) and isinstance(e.message, RenewLease)]


def result(operation: str, rc: int = 0, call_id: int = 1) -> OperationResult:
    return OperationResult(resource=WEB, operation=operation, interval_ms=0, call_id=call_id, rc=rc, status="done",
                           last_rc_change_s=1, user_data="x", exec_ms=1, queue_ms=0)  # fmt: skip


def armed(*members: str, wait_ms: int = -1) -> tuple[Controller, list[Effect]]:
    machine = crmd()
    view(machine, *members)
    effects = take(machine, "rmd", WatchdogArmed(timeout_ms=TIMEOUT_MS))
    assert sent(effects, GetSelfFencingOption)
    return machine, take(machine, "stonithd", SelfFencingOption(wait_ms=wait_ms))


def alone_with_stored_lease() -> tuple[Controller, list[Effect]]:
    machine = crmd()
    view(machine, "n1")
    take(machine, "rmd", WatchdogArmed(timeout_ms=TIMEOUT_MS, leased=True))
    return machine, take(machine, "stonithd", SelfFencingOption(wait_ms=-1))


def told_peers(effects: list[Effect]) -> list[int]:
    return [e.message.wait_ms for e in effects if isinstance(e, Send) and isinstance(e.message, FencesItself)]


def store_withdrawal(machine, effects):
    """Answer the withdrawals among the effects, as stonithd does once a quorum has stored them."""
    asked = [each.message.request_id for each in sent(effects, FencesItself) if each.message.request_id]
    return [effect for each in asked for effect in take(machine, "stonithd", WithdrawalStored(request_id=each))]


def later_without_proof(machine: Controller) -> list[Effect]:
    return machine.step(Fired("lease/renew"), machine.member.context.now + RENEW_MS)


def later(machine: Controller) -> list[Effect]:
    return with_proofs(machine, later_without_proof(machine))


def test_a_quorate_member_renews_the_lease_immediately_and_periodically() -> None:
    machine, effects = armed("n1", "n2")
    now = machine.member.context.now
    assert leases(effects) == [now + LEASE_MS]
    assert leases(later(machine)) == [now + RENEW_MS + LEASE_MS]


@pytest.mark.parametrize("wait_ms", [0, 15_999])
def test_no_lease_is_taken_if_peers_do_not_wait_long_enough(wait_ms: int) -> None:
    _, effects = armed("n1", "n2", wait_ms=wait_ms)
    assert leases(effects) == [] and sent(effects, ReleaseLease)
    assert ("set it to 16000 ms or more" in notes(effects)) is (wait_ms > 0)


@pytest.mark.parametrize("leased", [False, True])
def test_peers_do_not_rely_on_a_watchdog_that_stops_when_apphbd_is_killed(leased: bool) -> None:
    """A lease from before an upgrade is renewed until the peers know, so that the upgrade resets nothing."""
    machine = crmd()
    view(machine, "n1", "n2")
    take(machine, "rmd", WatchdogArmed(timeout_ms=TIMEOUT_MS, leased=leased, stops_on_close=True))
    effects = take(machine, "stonithd", SelfFencingOption(wait_ms=-1))
    assert told_peers(effects) == [0] and "lacks magic close" in notes(effects)
    assert bool(leases(effects)) is leased
    effects += store_withdrawal(machine, effects)
    assert sent(effects, ReleaseLease) and leases(later(machine)) == []


def test_peers_rely_on_the_watchdog_once_rmd_has_stored_the_lease() -> None:
    machine, effects = armed("n1", "n2")
    assert told_peers(effects) == [0]
    assert told_peers(take(machine, "rmd", LeaseKept())) == [2 * TIMEOUT_MS]
    assert told_peers(take(machine, "rmd", LeaseKept())) == []
    assert told_peers(machine.step(Connected(Local("stonithd")), machine.member.context.now)) == [2 * TIMEOUT_MS]


def test_a_disabled_lease_is_released_once_a_quorum_has_stored_that() -> None:
    machine, _ = armed("n1", "n2")
    take(machine, "rmd", LeaseKept())
    effects = take(machine, "stonithd", SelfFencingOption(wait_ms=0))
    assert told_peers(effects) == [0] and leases(effects) and not sent(effects, ReleaseLease)
    for _ in range(20):
        renewal = later(machine)
        assert leases(renewal) and not sent(renewal, ReleaseLease)
    assert sent(store_withdrawal(machine, effects), ReleaseLease)
    take(machine, "rmd", LeaseKept())  # the late answer to the last renewal
    assert leases(later(machine)) == []


def test_the_receipt_of_an_earlier_withdrawal_releases_nothing() -> None:
    machine, _ = armed("n1", "n2")
    take(machine, "rmd", LeaseKept())
    first, _, second = (take(machine, "stonithd", SelfFencingOption(wait_ms=each)) for each in (0, -1, 0))
    assert not sent(store_withdrawal(machine, first), ReleaseLease)
    assert sent(store_withdrawal(machine, second), ReleaseLease)


def test_a_node_partitioned_before_all_members_know_keeps_the_lease() -> None:
    machine, _ = armed("n1", "n2")
    take(machine, "rmd", LeaseKept())
    take(machine, "stonithd", SelfFencingOption(wait_ms=0))
    view(machine, "n1", instance=2)
    for _ in range(20):
        effects = later(machine)
        assert leases(effects) == [] and not sent(effects, ReleaseLease)


def test_a_disabled_lease_is_kept_while_nothing_shows_that_the_peers_were_reachable() -> None:
    machine, _ = armed("n1", "n2")
    take(machine, "rmd", LeaseKept())
    take(machine, "stonithd", SelfFencingOption(wait_ms=0))
    assert not any(sent(later_without_proof(machine), ReleaseLease) for _ in range(20))


def test_a_self_fencing_request_makes_rmd_reset_the_node() -> None:
    machine, _ = armed("n1", "n2")
    assert sent(take(machine, "stonithd", ResetYourself(reason="web cannot be stopped")), ResetNode)


@pytest.mark.parametrize("ccm", ["silent", "in doubt", "gone", "back and silent"])
def test_the_age_of_the_last_proof_bounds_the_lease(ccm: str) -> None:
    machine, _ = armed("n1", "n2")
    proven_at = machine.member.context.now
    take(machine, "lrmd", ACTIVE)
    if ccm == "in doubt":
        take(machine, "ccm", MembershipEvent(event="NOT_PRIMARY", view=None))
    if ccm in ("gone", "back and silent"):
        machine.step(Lost(Local("ccm")), proven_at)
    if ccm == "back and silent":
        machine.step(Connected(Local("ccm")), proven_at)
    effects = [effect for _ in range(20) for effect in later_without_proof(machine)]
    assert max(leases(effects)) == proven_at + LIFETIME_MS and sent(effects, GetHistory)
    assert leases(take(machine, "lrmd", ACTIVE)) == []


def test_a_late_proof_counts_from_its_own_time() -> None:
    machine, _ = armed("n1", "n2")
    (asked,) = sent([effect for _ in range(6) for effect in later_without_proof(machine)], GetViewProof)
    assert leases(prove(machine, asked.message.since)) == [asked.message.since + LIFETIME_MS]


def test_a_restarted_ccm_is_asked_for_the_proof_again() -> None:
    machine, _ = armed("n1", "n2")
    asked = sent([effect for _ in range(2) for effect in later_without_proof(machine)], GetViewProof)
    assert asked and sent(machine.step(Connected(Local("ccm")), machine.member.context.now), GetViewProof) == asked


def test_a_node_without_self_fencing_asks_for_no_proof() -> None:
    machine, effects = armed("n1", "n2", wait_ms=0)
    assert not sent(effects + view(machine, "n1", "n2", "n3", instance=2), GetViewProof)


@pytest.mark.parametrize("is_evicted", [False, True])
def test_a_node_that_has_lost_quorum_does_not_use_its_last_proof(is_evicted: bool) -> None:
    machine, _ = armed("n1", "n2")
    if is_evicted:
        take(machine, "ccm", MembershipEvent(event="EVICTED", view=None))
    else:
        view(machine, "n1", instance=2)
    assert leases(later(machine)) == []


@pytest.mark.parametrize(("operation", "waits"), [("start", True), ("promote", True), ("stop", False)])
def test_nothing_starts_under_a_lease_that_was_renewed_only_because_the_node_was_idle(operation, waits) -> None:
    machine, _ = armed("n1", "n2")
    offer = msg.JoinOffer(view=VIEW, term=1, incarnation="i", established=True)
    machine.step(Received(Remote("n2", "crmd"), offer), machine.member.context.now)
    take(machine, "lrmd", EMPTY)
    for _ in range(3):
        later_without_proof(machine)
    assert leases(take(machine, "lrmd", EMPTY))
    request = RunOperation(resource=WEB, operation=operation, interval_ms=0, timeout_ms=1, parameters={}, user_data="k")
    order = Received(Remote("n2", "crmd"), msg.Order(view=VIEW, term=1, transition_key="k", what=request))
    assert bool(sent(machine.step(order, machine.member.context.now), RunOperation)) is not waits
    prove(machine, machine.member.context.now)
    assert sent(machine.step(order, machine.member.context.now), RunOperation)


ACTIVE = History(results=[result("start")], running=[])
STARTING = History(results=[], running=[RunOperation(
    resource=WEB, operation="start", interval_ms=0, timeout_ms=1, parameters={}, user_data="y")])  # fmt: skip
STOPPED = History(results=[result("start"), result("stop", call_id=2)], running=[])
STOP_FAILED = History(results=[result("start"), result("stop", rc=1, call_id=2)], running=[])


EMPTY = History(results=[], running=[])


@pytest.mark.parametrize(
    ("history", "idle"), [(ACTIVE, False), (STARTING, False), (STOP_FAILED, False), (STOPPED, True), (EMPTY, True)]
)
def test_without_quorum_the_lease_is_renewed_only_if_nothing_is_active(history: History, idle: bool) -> None:
    machine, effects = alone_with_stored_lease()
    asked_at = machine.member.context.now
    assert leases(effects) == []
    machine.step(Fired("reports/retry"), asked_at + 700)
    assert leases(take(machine, "lrmd", history)) == ([asked_at + LEASE_MS] if idle else [])


def test_an_unrequested_history_does_not_renew_the_lease() -> None:
    machine, _ = armed("n1", "n2")
    take(machine, "lrmd", ACTIVE)  # the answer to the request before the first proof
    assert leases(take(machine, "lrmd", STOPPED)) == []


def test_the_history_is_requested_again_after_the_lrm_reconnects() -> None:
    machine, _ = alone_with_stored_lease()
    machine.step(Lost(Local("lrmd")), machine.member.context.now)
    assert not sent(later(machine), GetHistory)
    machine.step(Connected(Local("lrmd")), machine.member.context.now)
    assert sent(later(machine), GetHistory)


def test_a_restarted_crmd_releases_a_lease_that_is_no_longer_needed() -> None:
    machine = crmd()
    view(machine, "n1", "n2")
    take(machine, "rmd", WatchdogArmed(timeout_ms=TIMEOUT_MS, leased=True))
    effects = take(machine, "stonithd", SelfFencingOption(wait_ms=0))
    assert leases(effects) and leases(later(machine))
    assert sent(store_withdrawal(machine, effects), ReleaseLease)


def test_only_a_clean_shutdown_releases_the_lease() -> None:
    machine, _ = armed("n1", "n2")
    machine.member.shutdown.leave("test")
    assert sent(machine.member.context.take(), ReleaseLease)
    machine, _ = armed("n1", "n2")
    machine.member.shutdown.leave("resources are still here", is_clean=False)
    assert not sent(machine.member.context.take(), ReleaseLease)


@given(deadtime_ms=st.integers(50, 60_000), timeout_ms=st.integers(1_000, 600_000), tie_ms=st.integers(0, 60_000))
def test_the_reset_comes_before_peers_may_start(deadtime_ms: int, timeout_ms: int, tie_ms: int) -> None:
    """The least wait is the one that release 0.3.0 accepted, and it outlasts the lease of the last proof."""
    lifetime_ms = proof_lifetime_ms(deadtime_ms, tie_ms)
    assert least_wait_ms(deadtime_ms, timeout_ms, tie_ms) == lifetime_ms + timeout_ms + MARGIN_MS
    missed = deadtime_ms
    knows = 2 * deadtime_ms + tie_ms + 1_500
    reset = knows + LEASE_MS + timeout_ms
    assert missed + least_wait_ms(deadtime_ms, timeout_ms, tie_ms) == reset + MARGIN_MS


@pytest.mark.parametrize(("option", "wait"), [(0, 0), (-1, 20_000), (-5_000, 20_000), (7, 7)])
def test_the_wait_option_has_the_same_meaning_as_in_pacemaker(option: int, wait: int) -> None:
    assert wait_of(option, TIMEOUT_MS) == wait


@pytest.mark.parametrize("nothing_runs", [True, False])
def test_a_node_that_has_left_does_not_renew_the_lease_for_a_new_rmd(nothing_runs: bool) -> None:
    machine, _ = armed("n1", "n2")
    machine.member.shutdown.leave("test", is_clean=nothing_runs)
    effects = take(machine, "rmd", WatchdogArmed(timeout_ms=TIMEOUT_MS))
    assert leases(effects) == [] and bool(sent(effects, ReleaseLease)) is nothing_runs


def test_the_first_lease_is_taken_when_the_same_view_gains_quorum():
    machine, effects = armed("n1")
    assert not leases(effects) and not sent(effects, GetHistory)
    assert machine.member.lease.is_used_in_cluster is None, "have-watchdog would be switched off meanwhile"
    quorate = replace(machine.member.membership.view, quorate=True)
    effects = take(machine, "ccm", MembershipEvent(event="NEW_MEMBERSHIP", view=quorate))
    assert leases(effects) and "self-fencing is active" not in notes(effects)
    assert "self-fencing is active" in notes(take(machine, "rmd", LeaseKept()))
