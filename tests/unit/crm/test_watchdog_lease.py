# SPDX-License-Identifier: GPL-2.0-or-later
"""When the crmd renews the watchdog lease, and when it lets the lease expire."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ha.apphbd.msg import LEASE_MS
from ha.ccm.msg import MembershipEvent
from ha.crm.core import Controller
from ha.crm.core.member.watchdog_lease import RENEW_MS
from ha.crm.model.self_fencing import MARGIN_MS, least_wait_ms, wait_of
from ha.lrm.msg import GetHistory, History, OperationResult, Resource, RunOperation
from ha.machine import Connected, Effect, Event, Fired, Local, Lost, Received, Send
from ha.rmd.msg import LeaseKept, ReleaseLease, RenewLease, ResetNode, WatchdogArmed
from ha.stonith.msg import FencesItself, GetSelfFencingOption, ResetYourself, SelfFencingOption
from tests.unit.crm.test_controller import crmd, notes, sent, view

TIMEOUT_MS = 10_000
WEB = Resource(id="web", agent_class="ocf", provider="heartbeat", agent_type="Dummy")


def take(machine: Controller, sender: str, message: object) -> list[Effect]:
    return machine.step(Received(Local(sender), message), machine.member.context.now)  # type: ignore[arg-type]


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


def told_peers(effects: list[Effect]) -> list[int]:
    return [e.message.wait_ms for e in effects if isinstance(e, Send) and isinstance(e.message, FencesItself)]


def later(machine: Controller, event: Event | None = None) -> list[Effect]:
    return machine.step(event or Fired("lease/renew"), machine.member.context.now + RENEW_MS)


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
    effects += [effect for _ in range(6) for effect in later(machine)]
    assert sent(effects, ReleaseLease) and leases(later(machine)) == []


def test_peers_rely_on_the_watchdog_once_rmd_has_stored_the_lease() -> None:
    machine, effects = armed("n1", "n2")
    assert told_peers(effects) == [0]
    assert told_peers(take(machine, "rmd", LeaseKept())) == [2 * TIMEOUT_MS]
    assert told_peers(take(machine, "rmd", LeaseKept())) == []
    assert told_peers(machine.step(Connected(Local("stonithd")), machine.member.context.now)) == [2 * TIMEOUT_MS]


def test_a_disabled_lease_is_released_once_all_members_know() -> None:
    machine, _ = armed("n1", "n2")
    take(machine, "rmd", LeaseKept())
    effects = take(machine, "stonithd", SelfFencingOption(wait_ms=0))
    assert told_peers(effects) == [0] and leases(effects) and not sent(effects, ReleaseLease)
    for _ in range(2):
        effects = later(machine)
        assert leases(effects) and not sent(effects, ReleaseLease)
    view(machine, "n1", "n2", "n3", instance=2)  # a new view restarts the wait
    for _ in range(5):
        assert leases(later(machine))
    assert sent(later(machine), ReleaseLease)
    assert leases(later(machine)) == []


def test_a_node_partitioned_before_all_members_know_keeps_the_lease() -> None:
    machine, _ = armed("n1", "n2")
    take(machine, "rmd", LeaseKept())
    take(machine, "stonithd", SelfFencingOption(wait_ms=0))
    view(machine, "n1", instance=2)
    for _ in range(20):
        effects = later(machine)
        assert leases(effects) == [] and not sent(effects, ReleaseLease)


def test_a_self_fencing_request_makes_rmd_reset_the_node() -> None:
    machine, _ = armed("n1", "n2")
    assert sent(take(machine, "stonithd", ResetYourself(reason="web cannot be stopped")), ResetNode)


@pytest.mark.parametrize("doubt", ["in doubt", "ccm is gone", "ccm is back and silent", "no quorum", "evicted"])
def test_a_possibly_partitioned_node_does_not_renew_the_lease(doubt: str) -> None:
    machine, _ = armed("n1", "n2")
    match doubt:
        case "in doubt":
            take(machine, "ccm", MembershipEvent(event="NOT_PRIMARY", view=None))
        case "ccm is gone":
            machine.step(Lost(Local("ccm")), machine.member.context.now)
        case "ccm is back and silent":
            machine.step(Lost(Local("ccm")), machine.member.context.now)
            machine.step(Connected(Local("ccm")), machine.member.context.now)
        case "no quorum":
            view(machine, "n1", instance=2)
        case _:
            take(machine, "ccm", MembershipEvent(event="EVICTED", view=None))
    effects = later(machine)
    assert leases(effects) == [] and sent(effects, GetHistory)
    assert leases(take(machine, "lrmd", History(results=[result("start")], running=[]))) == []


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
    machine, effects = armed("n1")
    asked_at = machine.member.context.now
    assert leases(effects) == []
    machine.step(Fired("reports/retry"), asked_at + 700)
    assert leases(take(machine, "lrmd", history)) == ([asked_at + LEASE_MS] if idle else [])


def test_an_unrequested_history_does_not_renew_the_lease() -> None:
    machine, _ = armed("n1", "n2")
    assert leases(take(machine, "lrmd", STOPPED)) == []


def test_the_history_is_requested_again_after_the_lrm_reconnects() -> None:
    machine, _ = armed("n1")
    machine.step(Lost(Local("lrmd")), machine.member.context.now)
    assert not sent(later(machine), GetHistory)
    machine.step(Connected(Local("lrmd")), machine.member.context.now)
    assert sent(later(machine), GetHistory)


def test_a_restarted_crmd_releases_a_lease_that_is_no_longer_needed() -> None:
    machine = crmd()
    view(machine, "n1", "n2")
    take(machine, "rmd", WatchdogArmed(timeout_ms=TIMEOUT_MS, leased=True))
    assert leases(take(machine, "stonithd", SelfFencingOption(wait_ms=0)))
    for _ in range(4):
        assert leases(later(machine))
    assert sent(later(machine), ReleaseLease)


def test_only_a_clean_shutdown_releases_the_lease() -> None:
    machine, _ = armed("n1", "n2")
    machine.member.shutdown.leave("test")
    assert sent(machine.member.context.take(), ReleaseLease)
    machine, _ = armed("n1", "n2")
    machine.member.shutdown.leave("resources are still here", is_clean=False)
    assert not sent(machine.member.context.take(), ReleaseLease)


@given(deadtime_ms=st.integers(50, 60_000), timeout_ms=st.integers(1_000, 600_000), tie_ms=st.integers(0, 60_000))
def test_the_reset_comes_before_peers_may_start(deadtime_ms: int, timeout_ms: int, tie_ms: int) -> None:
    """The worst case of docs/internals/timing.md. Times count from the last packet that the peers received."""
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
