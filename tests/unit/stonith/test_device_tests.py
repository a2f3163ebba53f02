# SPDX-License-Identifier: GPL-2.0-or-later
"""Fence device tests: their agent calls, their schedule, their findings and their distribution to all nodes."""

from __future__ import annotations

import pytest

from ha.client.fencing.requests import FENCE_TIMEOUT_S
from ha.stonith.core.device_tests import FIRST_TEST_DELAY_MS
from ha.stonith.model.device import AgentCapabilities, Device
from ha.stonith.model.device_test import judge_call, judge_list, judge_status
from ha.stonith.model.execution import FenceAgentResult, RunFenceAgent
from ha.stonith.msg import DrillDevices, DrillsBegun, FenceNode, FencingStatus, Finding, GetFencingStatus
from tests.unit.stonith.test_devices import APC
from tests.unit.stonith.world import FAILS, HANGS, OK, POWER, Behaviour, World, primitive

MAPPED = primitive("pdu", pcmk_host_map="n1:1;n2:2;n3:3")
HOUR_MS = 3_600_000


def pdu(
    labels: str = "", off: tuple[str, ...] = (), lists: str = "1,\n2,\n3,\n", lacks: tuple[str, ...] = ()
) -> object:
    """Return the agent behaviour of a PDU with the given outlet list and powered-off outlets."""

    def behave(node: str, request: RunFenceAgent) -> Behaviour:
        if request.action == "list":
            return Behaviour(result=FenceAgentResult(ok=True, output=labels or lists))
        if request.action == "status" and request.options["plug"] in off:
            return Behaviour(result=FenceAgentResult(ok=False, rc=2, reason="bad arguments (exit code 2): Status: OFF"))
        return FAILS if request.action == "status" and request.options["plug"] in lacks else OK

    return behave


def status(world: World, node: str = "n1") -> FencingStatus:
    world.nodes[node].program(GetFencingStatus(request_id="s"))
    answer = world.nodes[node].replies[-1]
    assert isinstance(answer, FencingStatus)
    return answer


def whats(world: World, node: str = "n1") -> list[str]:
    return [finding.what for finding in status(world, node).findings]


def drill_calls(world: World, node: str) -> list[str]:
    return [f"{call.request.action} {call.request.target}".strip() for call in world.calls if call.node == node]


def test_each_node_tests_a_device_a_minute_after_it_is_configured() -> None:
    world = World(MAPPED, behave=pdu())  # type: ignore[arg-type]
    world.advance(50_000)
    assert drill_calls(world, "n1") == []
    assert whats(world) == ["pdu was not tried yet from n1, n2, n3"]
    world.advance(40_000)
    for name in ("n1", "n2", "n3"):
        assert drill_calls(world, name) == ["monitor", "list", "status n1", "status n2", "status n3"]
    for name in ("n1", "n2", "n3"):
        found = status(world, name)
        assert found.findings == []
        assert [(drill.node, drill.exec_ms >= 0, drill.ok) for drill in found.drills] == [
            ("n1", True, True), ("n2", True, True), ("n3", True, True),
        ]  # fmt: skip
        assert [(node.node, node.levels) for node in found.nodes] == [(n, [["pdu"]]) for n in ("n1", "n2", "n3")]


def test_tests_follow_the_configured_interval_and_zero_disables_them() -> None:
    world = World(POWER, fencing_drill_interval="10min")
    world.advance(3 * 600_000 + 90_000)
    assert drill_calls(world, "n1").count("monitor") == 4
    world.set_options(fencing_drill_interval="0")
    world.advance(HOUR_MS)
    assert drill_calls(world, "n1").count("monitor") == 4
    assert "power is never drilled" in whats(world)
    world.set_options(fencing_drill_interval="1h")
    world.advance(90_000)
    assert drill_calls(world, "n1").count("monitor") == 5, "the last test is over an hour old, so one is due"


def test_a_changed_device_loses_its_results_and_is_tested_again() -> None:
    world = World(POWER)
    world.advance(90_000)
    assert whats(world) == []
    world.configure(primitive("power", pcmk_host_list="n1 n2 n3", ip="10.0.0.2"))
    assert whats(world) == ["power was not tried yet from n1, n2, n3"]
    assert status(world).drills == []
    world.advance(90_000)
    assert whats(world) == []
    world.configure("")
    assert status(world).drills == []


def test_a_corrected_device_is_no_longer_shown_as_failed() -> None:
    world = World(POWER, behave=lambda node, request: FAILS)
    world.advance(90_000)
    assert [drill.ok for drill in status(world).drills] == [False, False, False]
    world.configure(primitive("power", pcmk_host_list="n1 n2 n3", password="right"))
    assert (whats(world), status(world).drills) == (["power was not tried yet from n1, n2, n3"], [])


def test_a_wrong_password_is_reported_with_a_remedy_and_skips_further_checks() -> None:
    wrong = FenceAgentResult(ok=False, rc=3, reason="login denied (exit code 3)")
    world = World(POWER, behave=lambda node, request: Behaviour(result=wrong) if node == "n2" else OK)
    world.advance(90_000)
    assert drill_calls(world, "n2") == ["monitor"]
    finding = Finding(
        what="power from n2: monitor failed: login denied (exit code 3)",
        remedy="correct login and password of power, then: ha fencing drill power",
        device="power",
    )
    for name in ("n1", "n2", "n3"):
        assert status(world, name).findings == [finding]
    assert any("test of fence device power: monitor: login denied" in note.text for note in world.nodes["n2"].notes)


def test_an_unresponsive_device_is_reported_after_its_timeout() -> None:
    world = World(POWER, behave=lambda node, request: HANGS)
    world.advance(120_000)
    assert [what.partition(":")[0] for what in whats(world)] == ["power from n1", "power from n2", "power from n3"]
    drill = status(world).drills[0]
    assert (drill.proved_at_s, drill.ok) == (0, False)


def test_swapped_outlets_are_detected_by_their_labels() -> None:
    world = World(MAPPED, behave=pdu(labels="1,n2\n2,n1\n3,n3\n"))  # type: ignore[arg-type]
    world.advance(90_000)
    found = [what for what in whats(world) if what.startswith("pdu from n1")]
    assert found == [
        "pdu from n1: list failed: n1 is mapped to outlet 1, which is labelled n2: are they swapped?",
        "pdu from n1: list failed: n2 is mapped to outlet 2, which is labelled n1: are they swapped?",
    ]


def test_an_outlet_that_is_off_while_its_node_runs_is_reported() -> None:
    world = World(MAPPED, behave=pdu(off=("2",)))  # type: ignore[arg-type]
    world.advance(90_000)
    assert any("outlet 2 is off, but n2 is running" in what for what in whats(world))
    world.lose("n2")
    world.nodes["n1"].program(DrillDevices(request_id="d"))
    world.advance(5_000)
    assert not any(what.startswith("pdu from n1") for what in whats(world)), "a lost node's outlet may be off"


def test_the_outlet_of_a_member_that_was_just_fenced_may_be_off() -> None:
    world = World(MAPPED, behave=pdu(off=("2",)))  # type: ignore[arg-type]
    world.advance(1_000)
    world.nodes["n1"].program(FenceNode(request_id="f", target="n2", action="off", timeout_ms=10_000))
    world.nodes["n1"].program(DrillDevices(request_id="d"))
    world.advance(5_000)
    assert {what.split(":")[0] for what in whats(world) if "outlet 2 is off" in what} == {"pdu from n2", "pdu from n3"}


def test_a_missing_outlet_is_reported() -> None:
    world = World(MAPPED, behave=pdu(lists="1,\n2,\n", lacks=("3",)))  # type: ignore[arg-type]
    world.advance(90_000)
    assert "pdu from n1: list failed: n3 is mapped to outlet 3, which the device does not have" in whats(world)


@pytest.mark.parametrize(
    ("output", "wrong"),
    [
        ("n1,\nn2,\n", []),
        ("a,n1\nb,n2\n", []),
        ("n1,x\nn2,y\n", []),
        ("", []),
        ("n1,n2\nn2,n1\n", ["n1", "n2"]),
        ("garbage\x00\n,,,\n" * 100, ["n1", "n2"]),
    ],
)
def test_the_outlet_list_is_checked_without_a_host_map(output: str, wrong: list[str]) -> None:
    device = Device("d", "fence_x", {"pcmk_host_list": "n1 n2"})
    assert [c.target for c in judge_list(device, APC, output, ["n1", "n2"], ["n1", "n2"]) if not c.ok] == wrong


def findings_of(resources: str, behave: object, **more: str) -> list[str]:
    world = World(resources, behave=behave, **more)  # type: ignore[arg-type]
    world.advance(400_000)
    return [what for what in whats(world) if " from n2" not in what and " from n3" not in what]


@pytest.mark.parametrize(
    ("hosts", "listing"),
    [
        ("n1:1,2;n2:3,4;n3:5,6", "1,n1\n2,n1\n3,n2\n4,\n5,\n6,\n"),
        ("n1:4219-aa;n2:4219-bb;n3:4219-cc", "n1,\nn2,\nn3,\n"),
        ("n1:/dc/vm/a;n2:/dc/vm/b;n3:/dc/vm/c", "a,\nb,\nc,\n"),
    ],
    ids=["two outlets", "UUIDs", "inventory paths"],
)
def test_a_working_map_passes(hosts: str, listing: str) -> None:
    assert findings_of(primitive("pdu", pcmk_host_map=hosts), pdu(listing)) == []


def test_each_of_two_outlets_is_checked() -> None:
    device = primitive("pdu", pcmk_host_map="n1:1,2;n2:3,9;n3:5")
    assert findings_of(device, pdu("1,n1\n2,n3\n3,\n5,\n", lacks=("3,9",))) == [
        "pdu from n1: list failed: n1 is mapped to outlet 2, which is labelled n3: are they swapped?",
        "pdu from n1: list failed: n3 is mapped to outlet 5, but outlet 2 is labelled n3: are they swapped?",
        "pdu from n1: list failed: n2 is mapped to outlet 9, which the device does not have",
    ]


def test_an_unlisted_outlet_that_is_off_proves_nothing_and_fails_only_for_a_member() -> None:
    world = World(MAPPED, behave=pdu("1,\n2,\n", off=("3",)))  # type: ignore[arg-type]
    world.advance(90_000)
    assert "pdu from n1: list failed: n3 is mapped to outlet 3, which the device does not have" in whats(world)
    world.lose("n3")
    world.advance(HOUR_MS)
    own = status(world).drills[0]
    assert own.ok and "n3" not in {check.target for check in own.checks}


@pytest.mark.parametrize("listing", [FAILS, HANGS])
def test_a_status_overrules_a_failing_list_unless_fencing_needs_the_list(listing: Behaviour) -> None:
    def behave(node: str, request: RunFenceAgent) -> Behaviour:
        return listing if request.action == "list" else OK

    assert findings_of(MAPPED, behave) == []
    (what,) = findings_of(primitive("pdu", pcmk_host_check="dynamic-list"), behave)
    assert what.startswith("pdu from n1: list failed")


def test_a_status_does_not_overrule_the_list_by_which_fencing_chooses_the_device() -> None:
    (what,) = findings_of(primitive("pdu"), pdu("n1,\nn2,\n"))
    assert what == "pdu from n1: list failed: n3 is mapped to outlet n3, which the device does not have"


def test_a_call_may_take_as_long_as_in_a_fencing() -> None:
    assert findings_of(POWER, lambda node, request: Behaviour(duration_ms=25_000)) == []


LEVELS = "".join(f'<fencing-level id="l{n}" index="1" target="n{n}" devices="d{n}"/>' for n in "123")


@pytest.mark.parametrize(
    ("prefix", "listing", "topology"),
    [("n", "n1,\nn2,\nn3,\n", ""), ("", "1,\n2,\n3,\n", LEVELS)],
    ids=["by name", "by level"],
)
def test_one_device_for_each_node_passes_and_fences_only_its_own(prefix: str, listing: str, topology: str) -> None:
    devices = "".join(primitive(f"d{number}", plug=f"{prefix}{number}") for number in "123")
    assert findings_of(devices, pdu(listing), topology=topology) == []
    world = World(devices, behave=pdu(listing), topology=topology)  # type: ignore[arg-type]
    world.advance(5_000)
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(20_000)
    assert world.called() == ["n1: d3 reboot n3"]


BANS = "".join(f'<rsc_location id="b{n}" rsc="d{n}" node="n{n}" score="-INFINITY"/>' for n in "12")
BY_PATTERN = '<fencing-level id="l" index="1" target-pattern="n2" devices="d2"/>'


@pytest.mark.parametrize(
    ("plugs", "listing", "more"),
    [
        (("1", "2"), "1,n2\n2,n1\n", {"constraints": BANS}),
        (("n2", "n1"), "n1,\nn2,\n", {"constraints": BANS}),
        (("n2", "n1"), "n1,\nn2,\n", {"topology": BY_PATTERN}),
    ],
    ids=["stale labels", "swapped names", "swapped names and a level"],
)
def test_the_name_of_a_fixed_outlet_never_leaves_a_node_without_its_device(plugs, listing, more) -> None:
    devices = primitive("d1", plug=plugs[0]) + primitive("d2", plug=plugs[1])
    world = World(devices, ("n1", "n2"), pdu(listing), **more)  # type: ignore[arg-type]
    world.advance(90_000)
    world.lose("n2")
    world.nodes["n1"].fences("n2")
    world.advance(20_000)
    assert world.called() == ["n1: d2 reboot n2"]


def test_a_fixed_outlet_fails_if_it_would_be_switched_for_another_node() -> None:
    devices, behave = primitive("d1", plug="1") + primitive("d2", plug="2"), pdu("1,n1\n2,n2\n")
    for constraints, wrong in (("", {("d1", "n2"), ("d2", "n1")}), (BANS, set())):
        world = World(devices, ("n1", "n2"), behave, constraints)  # type: ignore[arg-type]
        world.advance(90_000)
        failed = [(each.device, check) for each in status(world).drills for check in each.checks if not check.ok]
        assert {(device, check.target) for device, check in failed} == wrong
        assert all("pcmk_host_list=" in check.remedy for _, check in failed)


@pytest.mark.parametrize(("timeout", "passes"), [("60s", True), ("30s", False)])
def test_a_slow_device_gets_the_timeout_of_a_fencing(timeout: str, passes: bool) -> None:
    world = World(POWER, behave=lambda node, request: Behaviour(duration_ms=45_000), stonith_timeout=timeout)
    world.advance(FIRST_TEST_DELAY_MS + 300_000)
    assert [drill.ok for drill in status(world).drills] == [passes] * 3


def test_a_dead_device_is_reported_before_the_command_gives_up() -> None:
    world = World(POWER, behave=lambda node, request: HANGS, stonith_timeout="300s")
    world.advance(FIRST_TEST_DELAY_MS + FENCE_TIMEOUT_S * 1_000)
    assert any("from n1: monitor failed" in what for what in whats(world))


def test_a_fixed_outlet_that_no_node_is_known_to_be_on_fails() -> None:
    found = findings_of(primitive("pdu", plug="1"), pdu())
    assert "pdu from n1: list failed: the device does not list n2, so it is not used for that node" in found


@pytest.mark.parametrize(
    ("message", "remedy"),
    [
        ("Unable to connect/login to fencing device", "check the address, the login and the password of d,"),
        ("Connection timed out", "check the address of d, its network"),
        ("Failed: You have to set login password", "give d a password"),
        ("Failed: The user does not have the correct privileges to do the requested action.", "give the account"),
        ("Failed: Unable to obtain correct plug status or plug is not available", "check the login"),
        ("something else", "try the agent by hand"),
    ],
)
def test_a_stock_agents_message_chooses_the_remedy(message: str, remedy: str) -> None:
    result = FenceAgentResult(ok=False, rc=1, reason=f"failed (exit code 1): 2026-01-01 10:00:00,000 ERROR: {message}")
    assert judge_call(Device("d", "fence_x"), "monitor", result)[1].startswith(remedy)


def test_a_device_that_has_fenced_since_a_failed_test_is_tested_again() -> None:
    answers = [FAILS]
    world = World(POWER, behave=lambda node, request: answers[0])
    world.advance(90_000)
    assert len(whats(world)) == 3
    answers[0] = OK
    world.lose("n3")
    world.nodes["n1"].fences("n3")
    world.advance(30_000)
    assert [(each.node, each.ok) for each in status(world).drills] == [("n1", True), ("n2", True), ("n3", False)]


def test_bad_arguments_are_not_mistaken_for_status_off() -> None:
    device = Device("d", "fence_x", {})
    result = FenceAgentResult(ok=False, rc=2, reason="bad arguments (exit code 2): no such option")
    assert not judge_status(device, APC, "n1", result, is_member=False).ok


def test_a_requested_test_runs_on_every_member() -> None:
    world = World(POWER)
    world.nodes["n2"].program(DrillDevices(request_id="d", device="power"))
    begun = world.nodes["n2"].replies[-1]
    assert isinstance(begun, DrillsBegun)
    assert begun.expected == [("power", "n1"), ("power", "n2"), ("power", "n3")]
    world.advance(2_000)
    assert sorted(status(world, "n2").orders) == [(begun.order, device, node) for device, node in begun.expected]
    world.nodes["n2"].program(DrillDevices(request_id="d2", device="nothing"))
    unknown = world.nodes["n2"].replies[-1]
    assert isinstance(unknown, DrillsBegun) and unknown.expected == []


def test_fencing_does_not_wait_for_a_device_test() -> None:
    world = World(POWER, behave=lambda node, request: HANGS if request.action == "monitor" else OK)
    world.lose("n3")
    world.advance(61_000)
    assert drill_calls(world, "n1") == ["monitor"]
    world.nodes["n1"].fences("n3")
    world.advance(200)
    assert [told.ok for told in world.nodes["n1"].fenced()] == [True]


def test_results_survive_a_restart_and_reach_a_rejoining_node() -> None:
    world = World(POWER)
    world.lose("n3")
    world.advance(90_000)
    calls = len(world.calls)
    world.restart("n1")
    assert [drill.node for drill in status(world, "n1").drills] == ["n1", "n2"]
    world.advance(90_000)
    assert len(world.calls) == calls, "a recently tested device must not be tested again"
    world.nodes["n3"].up = True
    world.new_view("n1", "n2", "n3")
    world.restart("n3")
    assert [drill.node for drill in status(world, "n3").drills] == ["n1", "n2"]


def test_devices_are_not_tested_while_fencing_is_disabled() -> None:
    world = World(POWER, stonith_enabled="false")
    world.advance(2 * HOUR_MS)
    assert world.calls == []
    assert whats(world)[0] == "fencing is off"


def test_nodes_that_cannot_be_fenced_are_reported() -> None:
    ban = "".join(f'<rsc_location id="{n}" rsc="power" node="{n}" score="-INFINITY"/>' for n in ("n2", "n3"))
    world = World(
        primitive("power", pcmk_host_list="n1 n2"), constraints=ban,
        topology='<fencing-level id="f" target="n2" index="1" devices="gone"/>',
    )  # fmt: skip
    world.advance(90_000)
    assert whats(world) == [
        "no other member may use power to fence n1",
        "the topology of n2 names gone, which is not configured",
        "no fence device reaches n2",
        "no fence device reaches n3",
    ]


def test_a_device_without_outlets_has_no_host_argument() -> None:
    board = AgentCapabilities(frozenset({"ip", "username"}), frozenset({"list", "status"}), known=True)
    assert Device("d", "fence_ipmilan", {}).host_argument(board) == ""


@pytest.mark.parametrize(
    ("behave", "outlets", "rc", "reason"),
    [
        (pdu(), "n1:1;n2:2;n3:3", 0, ""),
        (lambda node, request: FAILS, "n1:1;n2:2;n3:3", 1, "monitor: failed (exit code 1)"),
        (lambda node, request: HANGS, "n1:1;n2:2;n3:3", 1, "monitor: the agent did not end"),
        (pdu(lacks=("7",)), "n1:1;n2:7;n3:3", 6, "list: n2 is mapped to outlet 7, which the device does not have"),
        (pdu(labels="1,n1\n2,n2\n3,n3\n"), "n1:2;n2:1;n3:3", 6, "are they swapped?"),
        (lambda node, request: HANGS if request.action == "status" else OK, "n1:1;n2:2;n3:3", 0, ""),
    ],
)
def test_a_validation_tests_the_given_parameters_in_time_and_keeps_no_result(behave, outlets, rc, reason):
    world = World(MAPPED, behave=behave)
    world.nodes["n1"].device("validate-all", "v", "pdu", timeout_ms=5_000, pcmk_host_map=outlets)
    world.advance(5_001)
    (answer,) = world.nodes["n1"].lrmd
    assert answer.rc == rc and answer.exit_reason.endswith(reason)
    assert status(world).drills == []


@pytest.mark.parametrize(
    ("given", "expected"),
    [
        ({"port": "1"}, (6, "port gives n1 and n2 the outlet 1")),
        ({"pcmk_reboot_action": "of"}, (6, "fence_test has no action 'of'")),
        ({"pcmk_reboot_action": "Off"}, (0, "")),
    ],
)
def test_a_validation_finds_mistakes_that_no_call_shows(given, expected):
    world = World(MAPPED, behave=pdu())
    world.nodes["n1"].device("validate-all", "v", "pdu", pcmk_host_map="n1:1;n2:2;n3:3", **given)
    world.advance(5_000)
    assert [(each.rc, each.exit_reason) for each in world.nodes["n1"].lrmd] == [expected]
