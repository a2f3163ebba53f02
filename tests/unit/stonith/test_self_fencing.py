# SPDX-License-Identifier: GPL-2.0-or-later
"""Watchdog fencing succeeds only for a node with a known watchdog, and never before that must have reset it."""

from __future__ import annotations

import pytest

from ha.lib.machine import Received
from ha.stonith.msg import (
    DeviceRan,
    Devices,
    FencesItself,
    FencingStatus,
    GetFencingStatus,
    GetSelfFencingOption,
    ListDevices,
    ResetYourself,
    SelfFencers,
    SelfFencingOption,
    WithdrawalStored,
)
from tests.unit.stonith.world import CRMD, FAILS, POWER, World, primitive

WAIT_MS = 20_000


def world(resources: str = "", *unarmed: str, **more: object) -> World:
    found = World(resources, stonith_watchdog_timeout="-1", **more)  # type: ignore[arg-type]
    for name, node in found.nodes.items():
        if name not in unarmed:
            node.give(Received(CRMD, FencesItself(wait_ms=WAIT_MS)))
    found.settle()
    return found


def verdicts(world: World, node: str = "n1") -> list[tuple[str, bool, int]]:
    return [(fenced.target, fenced.ok, fenced.exec_ms) for fenced in world.nodes[node].fenced()]


def last_reason(world: World, node: str = "n1") -> str:
    return world.nodes[node].fenced()[-1].reason


def test_a_lost_node_counts_as_fenced_after_the_watchdog_wait() -> None:
    cluster = world()
    cluster.lose("n3")
    cluster.advance(300)
    cluster.nodes["n1"].fences("n3")
    cluster.advance(WAIT_MS - 301)
    assert verdicts(cluster) == []
    cluster.advance(1)
    assert verdicts(cluster) == [("n3", True, WAIT_MS - 300)]
    assert cluster.nodes["n1"].fenced()[0].device == "watchdog"
    assert cluster.calls == [], "no fence agent may run"


def test_the_wait_does_not_succeed_without_proof_of_quorum() -> None:
    cluster = world()
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3")
    cluster.proves_views = False
    cluster.advance(5 * WAIT_MS)
    assert [ok for _, ok, _ in verdicts(cluster)] == [False]


def test_a_node_without_a_known_active_watchdog_is_not_fenced() -> None:
    cluster = world("", "n3")
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3")
    cluster.advance(10 * WAIT_MS)
    assert verdicts(cluster) == [("n3", False, 0)]
    assert "none of 0 fence devices can fence n3" in last_reason(cluster)


def test_the_watchdog_is_tried_after_the_devices_and_extends_the_timeout() -> None:
    cluster = world(POWER, behave=lambda node, request: FAILS)
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3", timeout_ms=5_000)
    cluster.advance(WAIT_MS)
    assert cluster.called()
    assert [(fenced.ok, fenced.device) for fenced in cluster.nodes["n1"].fenced()] == [(True, "watchdog")]


def test_a_member_is_asked_to_reset_itself_and_then_waited_for() -> None:
    cluster = world()
    cluster.nodes["n1"].fences("n3")
    cluster.advance(3_000)
    told = [message for message in cluster.nodes["n3"].told if isinstance(message, ResetYourself)]
    assert len(told) == 4, "the request must be repeated while the target is a member"
    cluster.lose("n3")
    cluster.advance(WAIT_MS - 1)
    assert verdicts(cluster) == []
    cluster.advance(1)
    assert verdicts(cluster) == [("n3", True, 3_000 + WAIT_MS)]


def test_a_coordinator_that_is_the_target_delegates_the_wait() -> None:
    cluster = world()
    cluster.nodes["n1"].fences("n1")
    cluster.settle()
    assert any(isinstance(message, ResetYourself) for message in cluster.nodes["n1"].told)
    cluster.lose("n1")
    cluster.advance(WAIT_MS)
    assert verdicts(cluster, "n2") == [("n1", True, WAIT_MS)]


def test_the_wait_restarts_when_partitions_merge() -> None:
    cluster = world()
    cluster.lose("n3")
    cluster.new_view("n1")
    cluster.new_view("n1")  # n2 and n3 may have been together until n2 came back
    cluster.nodes["n1"].fences("n3", view=None)
    cluster.advance(15_000)
    cluster.nodes["n2"].up = True
    cluster.new_view("n1", "n2")
    cluster.advance(WAIT_MS - 1)
    assert verdicts(cluster) == []
    cluster.advance(1)
    assert [ok for _, ok, _ in verdicts(cluster)] == [True]


def test_watchdog_fencing_fails_without_quorum() -> None:
    """Otherwise each partition would assume that the other has been reset."""
    cluster = world()
    cluster.quorate = False
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3")
    cluster.advance(10 * WAIT_MS)
    assert [ok for _, ok, _ in verdicts(cluster)] == [False]
    assert "without quorum" in last_reason(cluster)


def test_watchdog_fencing_fails_if_the_target_rejoins() -> None:
    cluster = world()
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3")
    cluster.advance(5_000)
    cluster.nodes["n3"].up = True
    cluster.new_view("n1", "n2", "n3")
    assert [ok for _, ok, _ in verdicts(cluster)] == [False]
    assert "member again" in last_reason(cluster)


def test_a_watchdog_report_is_valid_for_one_node_incarnation_only() -> None:
    cluster = world()
    cluster.lose("n3")
    cluster.lives["n3"] = "second"
    cluster.nodes["n3"] = type(cluster.nodes["n3"])(cluster, "n3")  # rebooted, and its crmd has not reported yet
    cluster.new_view("n1", "n2", "n3")
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3")
    assert [ok for _, ok, _ in verdicts(cluster)] == [False]


def test_watchdog_reports_survive_a_restart_of_all_stonithds() -> None:
    """The whole cluster loses power, and one node does not come back."""
    cluster = world()
    cluster.members = ("n1", "n2")
    cluster.nodes["n3"].up = False
    cluster.instance += 1
    for name in ("n1", "n2"):
        cluster.nodes[name].records.clear()
        cluster.restart(name)
    cluster.nodes["n1"].fences("n3")
    cluster.advance(WAIT_MS)
    assert [ok for _, ok, _ in verdicts(cluster)] == [True]


def test_a_rejoining_node_learns_that_a_watchdog_is_no_longer_active() -> None:
    cluster = world()
    cluster.nodes["n1"].up = False
    cluster.new_view("n2", "n3")
    cluster.nodes["n3"].give(Received(CRMD, FencesItself(wait_ms=0)))
    cluster.settle()
    cluster.nodes["n3"].up = False
    cluster.nodes["n1"].up = True
    cluster.new_view("n1", "n2")
    cluster.nodes["n1"].fences("n3")
    assert [ok for _, ok, _ in verdicts(cluster)] == [False]


def test_a_new_dc_does_not_restart_the_wait() -> None:
    cluster = world()
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3", key="old")
    cluster.advance(15_000)
    cluster.nodes["n2"].fences("n3", key="new")
    cluster.advance(WAIT_MS - 15_001)
    assert verdicts(cluster, "n2") == []
    cluster.advance(1)
    assert verdicts(cluster, "n2")[0] == ("n3", True, WAIT_MS - 15_000)


@pytest.mark.parametrize(("hosts", "ok"), [("n1 n3", True), ("n1 n2", False)])
def test_a_configured_watchdog_device_limits_the_targets(hosts: str, ok: bool) -> None:
    cluster = world(primitive("watchdog", "fence_watchdog", pcmk_host_list=hosts))
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3")
    cluster.advance(WAIT_MS)
    assert [verdict for _, verdict, _ in verdicts(cluster)] == [ok]
    assert cluster.calls == []


def test_a_level_may_combine_a_power_device_and_the_watchdog() -> None:
    topology = '<fencing-level id="l" target="n3" index="1" devices="power,watchdog"/>'
    cluster = world(POWER, topology=topology)
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3")
    cluster.advance(WAIT_MS + 1_000)
    assert cluster.called() == ["n1: power off n3", "n1: power on n3"]
    assert cluster.nodes["n1"].fenced()[0].device == "power,watchdog"


def test_clients_and_the_crmd_can_query_watchdog_fencing() -> None:
    cluster = world("", "n2")
    cluster.lose("n3")
    n1 = cluster.nodes["n1"]
    n1.program(ListDevices(request_id="1", target="n3"))
    n1.program(ListDevices(request_id="2", target="n2"))
    n1.program(ListDevices(request_id="3"))
    found = [reply.devices for reply in n1.replies if isinstance(reply, Devices)]
    assert found == [["watchdog"], [], ["watchdog"]]
    n1.program(GetFencingStatus(request_id="4"))
    status = n1.replies[-1]
    assert isinstance(status, FencingStatus)
    assert status.watchdogs == {"n1": WAIT_MS, "n3": WAIT_MS}
    assert [finding.node for finding in status.findings if "does not fence itself" in finding.what] == ["n2"]
    n1.give(Received(CRMD, GetSelfFencingOption()))
    assert n1.told[-1] == SelfFencingOption(wait_ms=-1, in_force=True)


def test_watchdog_fencing_fails_without_stonith_watchdog_timeout() -> None:
    cluster = world()
    cluster.set_options()
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3")
    assert [ok for _, ok, _ in verdicts(cluster)] == [False]


def withdraw(cluster, name):
    cluster.nodes[name].give(Received(CRMD, FencesItself(wait_ms=0, request_id="w")))
    cluster.settle()


def test_a_withdrawal_is_repeated_until_every_member_has_it():
    cluster = world()
    cluster.lost_mail = lambda sender, to, message: to == "n1" and isinstance(message, SelfFencers)
    withdraw(cluster, "n3")
    cluster.advance(5_000)
    assert WithdrawalStored(request_id="w") not in cluster.nodes["n3"].told
    cluster.lost_mail = lambda sender, to, message: False
    cluster.advance(1_000)
    assert WithdrawalStored(request_id="w") in cluster.nodes["n3"].told


@pytest.mark.parametrize(("unsaved", "is_stored"), [(("n1",), True), (("n1", "n2"), False)])
def test_a_withdrawal_counts_only_when_a_quorum_has_it_on_disk(unsaved, is_stored):
    cluster = world()

    def reports_saving(sender, to, message):
        return sender in unsaved and isinstance(message, DeviceRan) and not message.is_unsaved

    cluster.lost_mail = reports_saving
    withdraw(cluster, "n3")
    cluster.advance(5_000)
    assert (WithdrawalStored(request_id="w") in cluster.nodes["n3"].told) is is_stored


def test_a_withdrawal_prevails_over_an_earlier_report_of_the_same_view():
    cluster = world()
    cluster.lost_mail = lambda sender, to, message: (sender, to) == ("n3", "n1")
    withdraw(cluster, "n3")
    cluster.lose("n3")
    cluster.nodes["n1"].fences("n3")
    cluster.advance(2 * WAIT_MS)
    assert verdicts(cluster) == [("n3", False, 0)]
