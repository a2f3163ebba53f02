# SPDX-License-Identifier: GPL-2.0-or-later
"""When stonithd does not believe in a fencing, repeat one or send a report, and which invariants it asserts."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from ha.ccm.msg import ViewId
from ha.cib.language.history import NOT_RUNNING
from ha.lib.log_events import FencingRequested
from ha.lib.machine import Connected, Local, Note, Outbox, Received, Remote
from ha.lib.sbd.model import Daemon
from ha.stonith.core.confirmations import Confirmations
from ha.stonith.core.executor import MAX_WAITING_TASKS
from ha.stonith.core.watchdogs import Watchdogs
from ha.stonith.msg import (
    ConfirmFenced,
    DeviceRan,
    Fenced,
    FenceNode,
    FencesItself,
    GetFenceHistory,
    RemoteTarget,
    RunDevice,
    SbdStatus,
    SelfFencer,
    SelfFencers,
)
from tests.unit.stonith.test_remote_nodes import POWER as POWER_OF_REMOTES
from tests.unit.stonith.test_remote_nodes import REMOTES
from tests.unit.stonith.test_sbd import DISK, run_sbd
from tests.unit.stonith.test_self_fencing import WAIT_MS, verdicts
from tests.unit.stonith.test_self_fencing import world as with_watchdogs
from tests.unit.stonith.world import CRMD, HANGS, OK, POWER, Behaviour, World

ALL = ("n1", "n2", "n3")
CCM = Local("ccm")
REBOOT = "n1: power reboot n3"


def slow(node, request):
    return Behaviour(5_000) if request.action == "reboot" else OK


def sent_mail(world):
    """Return a list that collects the messages between the nodes from now on."""
    mail = []
    world.lost_mail = lambda sender, to, message: bool(mail.append(message))
    return mail


def history(world):
    world.nodes["n1"].program(GetFenceHistory(request_id="h"))
    return [(each.client, each.state) for each in world.nodes["n1"].replies[-1].events]


def notes_of_request(world, action):
    request = FenceNode(request_id=action, target="n3", action=action, timeout_ms=1_000)
    return [each for each in world.nodes["n1"].core.step(Received(CRMD, request), world.now) if isinstance(each, Note)]


# Earlier results -----------------------------------------------------------------------------------------------------


def test_a_fencing_does_not_answer_for_a_target_that_has_rebooted_and_was_lost_again_meanwhile():
    world = World(POWER, behave=slow)
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    world.lives["n3"] = "second"
    world.new_view(*ALL)
    world.lose("n3")
    world.advance(5_000)
    world.nodes["n1"].fences("n3", key="f2")
    assert world.called() == [REBOOT] * 2


def test_the_fencing_of_a_member_does_not_answer_for_its_later_loss():
    world = World(POWER)
    world.nodes["n1"].fences("n3")
    world.advance(30_000)
    world.lose("n3")
    world.nodes["n1"].fences("n3", key="f2")
    assert world.called() == [REBOOT] * 2


def test_a_repeated_request_is_answered_without_a_second_event_in_the_history():
    world = World(POWER)
    for _ in range(2):
        world.nodes["n1"].fences("n3")
        world.advance(5_000)
    first, second = world.nodes["n1"].fenced()
    assert first == second
    assert history(world) == [("crmd", "success")]


def test_the_fencing_of_a_member_by_an_operator_does_not_end_the_request_of_the_crmd():
    world = World(POWER)
    world.nodes["n1"].fences("n3", "off", delay_ms=5_000)
    world.nodes["n2"].program(FenceNode(request_id="p", target="n3", action="reboot", timeout_ms=10_000))
    world.advance(6_000)
    assert world.called() == ["n2: power reboot n3", "n1: power off n3"]


def test_a_confirmation_ends_a_pending_request_for_a_remote_node_with_an_event_in_the_history():
    world = World(POWER_OF_REMOTES + REMOTES, behave=slow)
    world.nodes["n1"].fences("r1", remote=RemoteTarget("s1"))
    world.nodes["n1"].program(ConfirmFenced(request_id="c", target="r1"))
    assert ("crmd", "success") in history(world)


# Requests and their steps --------------------------------------------------------------------------------------------


def test_a_node_is_fenced_if_it_joins_in_the_view_of_the_request():
    world = World(POWER)
    world.lose("n3")
    world.nodes["n1"].fences("n3", view=ViewId(world.instance + 1, "ccm"), delay_ms=500)
    world.new_view(*ALL)
    world.advance(1_000)
    assert world.called() == [REBOOT]


def test_a_node_fences_without_the_network():
    world = World(POWER)
    world.lost_mail = lambda sender, to, message: True
    world.nodes["n1"].fences("n3")
    world.advance(1_000)
    assert [each.ok for each in world.nodes["n1"].fenced()] == [True]


@pytest.mark.parametrize(("action", "events"), [("reboot", [FencingRequested("n3")]), ("on", [])])
def test_unfencing_is_not_logged_as_a_fencing(action, events):
    assert [each.event for each in notes_of_request(World(POWER), action) if each.event] == events


def test_a_repeated_step_leaves_nothing_behind():
    world = World(POWER)
    step = RunDevice(key="k", device="power", action="reboot", target="n3", timeout_ms=1_000)
    for _ in range(2):
        world.nodes["n2"].give(Received(Remote("n1", "stonithd"), step))
    world.advance(1_000)
    assert world.called() == ["n2: power reboot n3"]
    assert world.nodes["n2"].core._device_calls._adopted == {}


# Devices -------------------------------------------------------------------------------------------------------------


def test_a_monitor_that_ends_after_the_stop_does_not_start_the_device():
    world = World(POWER)
    n1 = world.nodes["n1"]
    n1.device("start", "1")
    world.advance(1_000)
    n1.device("monitor", "2")
    n1.device("stop", "3")
    world.advance(1_000)
    n1.device("monitor", "4")
    assert (n1.lrmd[-1].request_id, n1.lrmd[-1].rc) == ("4", NOT_RUNNING)


def test_the_queue_of_a_device_is_limited():
    n1 = World(POWER, behave=lambda node, request: HANGS).nodes["n1"]
    for number in range(MAX_WAITING_TASKS + 2):
        n1.device("start", str(number))
    assert [each.exit_reason for each in n1.lrmd] == [f"the device has {MAX_WAITING_TASKS} queued actions"]


def test_a_restart_kills_a_monitor_instead_of_taking_it_for_a_fencing():
    world = World(POWER, behave=lambda node, request: HANGS)
    world.nodes["n1"].device("start", "1")
    world.restart("n1")
    world.advance(100)
    assert [call.result.reason for call in world.calls] == ["killed"]


# sbd and watchdogs ---------------------------------------------------------------------------------------------------


def test_an_executor_reports_a_failure_if_sbd_ends_on_the_target_during_the_call():
    world = World(DISK, behave=slow)
    run_sbd(world, *ALL)
    mail = sent_mail(world)
    step = RunDevice(key="k", device="disk", action="reboot", target="n3", timeout_ms=60_000)
    world.nodes["n2"].give(Received(Remote("n1", "stonithd"), step))
    world.nodes["n3"].sbd = Daemon()
    world.advance(6_000)
    assert world.called() == ["n2: disk reboot n3"]
    assert [each.ok for each in mail if isinstance(each, DeviceRan)] == [False]


def test_a_cluster_without_sbd_and_watchdogs_reports_nothing_about_them():
    world = World(POWER)
    mail = sent_mail(world)
    world.new_view(*ALL)
    world.nodes["n1"].give(Connected(CRMD))
    assert not [each for each in (*mail, *world.nodes["n1"].told) if isinstance(each, SelfFencers | SbdStatus)]
    assert not [each for each in notes_of_request(world, "reboot") if "sbd" in each.text]


def test_the_wait_for_a_watchdog_does_not_end_while_the_membership_is_changing():
    world = with_watchdogs()
    world.lose("n3")
    n1 = world.nodes["n1"]
    n1.fences("n3")
    n1.give(Received(CCM, replace(world.membership(), event="NOT_PRIMARY")))
    world.advance(WAIT_MS + 1_000)
    assert verdicts(world) == []
    world.new_view("n1", "n2")
    assert verdicts(world) == [("n3", True, WAIT_MS + 1_000)]


def test_a_restarted_stonithd_does_not_vouch_for_a_watchdog_that_has_ended_meanwhile():
    world = with_watchdogs()
    world.restart("n3")
    world.nodes["n3"].give(Received(CRMD, FencesItself(wait_ms=0)))
    world.settle()
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(2 * WAIT_MS)
    assert verdicts(world) == [("n3", False, 0)]


def test_an_older_report_does_not_bring_back_the_watchdog_of_an_absent_node():
    watchdogs = Watchdogs(Outbox(), "n1")
    for instance, wait_ms in ((5, 0), (3, WAIT_MS)):
        watchdogs.on_reports("n2", SelfFencers(known=[SelfFencer("n3", "first", ViewId(instance, "ccm"), wait_ms)]))
    assert watchdogs.wait_ms("n3") == 0


# Assertions ----------------------------------------------------------------------------------------------------------


def fails(text):
    return pytest.raises(AssertionError, match=text)


def fencing_n3(world):
    """Return the core of n1 while it fences n3."""
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    return world.nodes["n1"].core


def test_a_target_has_one_request_and_one_attempt_at_a_time():
    attempts = fencing_n3(World(POWER))._coordinator.attempts
    (request,) = attempts._requests.values()
    with fails("another request for n3 is being tried"):
        attempts.start(replace(request, key="other"))
    with fails("the attempt on n1 has not ended"):
        attempts._try_next(request)


def test_a_fencing_is_never_preempted():
    world = World(POWER)
    (task,) = fencing_n3(world)._executor._running.values()
    task.preempted = True
    with fails("a fencing is never killed"):
        world.advance(1_000)


def test_a_watchdog_counts_only_with_quorum():
    self_fencing = fencing_n3(with_watchdogs())._self_fencing
    (wait,) = self_fencing._waits.values()
    self_fencing._absences.quorate = False
    with fails("only once a view with quorum has lost it"):
        self_fencing._end(wait, "")


@pytest.mark.parametrize("fields", [{"ok": False}, {"action": "on"}, {"is_back": True}])
def test_only_a_node_that_is_down_is_remembered_as_fenced(fields):
    with fails("n3 is not known to be down"):
        Confirmations(Outbox()).remember_fenced(
            replace(Fenced(request_id="f", target="n3", action="off", ok=True), **fields)
        )
