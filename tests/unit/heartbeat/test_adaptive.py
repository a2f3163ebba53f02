# SPDX-License-Identifier: GPL-2.0-or-later
"""The adaptive detector: early when all evidence agrees, and slower on a bad network or a stalled observer."""

from __future__ import annotations

import random

import pytest

from ha.cli.ha.membership import _show
from ha.heartbeat.core.arrivals import LEAST_KNOWN, Arrivals
from ha.heartbeat.model.ha_cf import HaCfError, Times
from ha.heartbeat.model.ha_cf_parser import parse
from ha.heartbeat.msg import Accusations, GetAccusations, PortClosed
from ha.lib.machine import Client, Received, Wire
from tests.unit.heartbeat.wire_world import World

TIMES = Times(keepalive_ms=200, warntime_ms=500, deadtime_ms=3000, initdead_ms=10_000, least_deadtime_ms=700)
CONFIG = "keepalive 200ms\ndeadtime 3\ndetector adaptive 0.7"


def heard(*silences_ms: int) -> Arrivals:
    arrivals = Arrivals()
    for silent_ms in silences_ms:
        arrivals.heard(silent_ms, TIMES.deadtime_ms)
    return arrivals


@pytest.mark.parametrize(
    ("silences_ms", "limit_ms"),
    [
        ([200] * (LEAST_KNOWN - 1), 3000),  # too few samples
        ([200] * LEAST_KNOWN, 700),  # regular: the least deadtime
        ([200] * 500 + [800] + [200] * 5000, 1400),  # one packet in thousands came late: twice as late is allowed
        ([200] * 500 + [2500], 3000),  # capped at deadtime
        ([200] * 500 + [60_000], 700),  # an outage does not count as a late packet
        ([800] + [200] * 10_100, 700),  # forgotten after 10,000 packets
    ],
)
def test_the_silence_limit_follows_from_earlier_silences(silences_ms: list[int], limit_ms: int) -> None:
    assert heard(*silences_ms).limit_ms(TIMES) == limit_ms


def test_a_lossy_link_is_given_enough_time() -> None:
    """At 20 % loss, five packets in a row are lost about once an hour. A fixed deadtime of 1 s reports false deaths."""
    chance = random.Random(1)
    arrivals, accused, accused_by_second = heard(), 0, 0
    silent_ms = 200
    for _ in range(200_000):
        if chance.random() < 0.2:
            silent_ms += 200
            continue
        if arrivals.count >= LEAST_KNOWN:
            accused += silent_ms > arrivals.limit_ms(TIMES)
            accused_by_second += silent_ms > 1000
        arrivals.heard(silent_ms, TIMES.deadtime_ms)
        silent_ms = 200
    assert accused_by_second > 20
    assert accused <= 2


@pytest.mark.parametrize("time", ["0.4", "3.1", "0"])
def test_the_least_deadtime_lies_between_two_keepalives_and_deadtime(time: str) -> None:
    with pytest.raises(HaCfError, match="least deadtime"):
        parse(f"node a b\nbcast eth0\ndeadtime 3\ndetector adaptive {time}\n", "ha.cf")


def test_the_detector_is_fixed_unless_configured_as_adaptive() -> None:
    for line, least_ms in (("", 0), ("detector fixed", 0), ("detector adaptive", 600), ("detector adaptive 0.8", 800)):
        assert parse(f"node a b\nbcast eth0\n{line}\n", "ha.cf").times.least_deadtime_ms == least_ms


def settled(names: str = "abcd") -> World:
    world = World(list(names), config=CONFIG)
    world.start()
    world.run(40_000)
    return world


def time_of_death(world: World, observer: str, node: str) -> int:
    """Run until the observer declares the node dead, and return the elapsed milliseconds."""
    began = world.now
    while world.hosts[observer].state_of(node) != "dead":
        assert world.now < began + 10_000, "the node was never declared dead"
        world.run(10)
    return world.now - began


def test_all_nodes_declare_a_failed_node_dead_early() -> None:
    world = settled()
    world.kill("d")
    assert 500 <= time_of_death(world, "a", "d") <= 720
    world.run(20)
    assert [world.hosts[name].state_of("d") for name in "abc"] == ["dead"] * 3


def test_a_short_outage_does_not_raise_the_silence_limit() -> None:
    world = settled()
    world.kill("d")
    world.run(1_500)
    world.boot("d")
    world.run(3_000)
    world.kill("d")
    assert time_of_death(world, "a", "d") <= 720


def test_one_observer_with_a_bad_link_waits_for_deadtime() -> None:
    world = settled()
    world.cut.add(("d", "a"))
    assert 2700 <= time_of_death(world, "a", "d") <= 3010


def test_a_closed_port_confirms_a_suspicion_but_does_not_kill_a_live_node() -> None:
    world = World(list("abcd"), config=CONFIG, media="\n".join(f"ucast eth0 10.0.0.{n}" for n in (1, 2, 3, 4)))
    world.start()
    world.run(40_000)
    world.cut.add(("d", "a"))  # b and c still receive d's packets
    world.run(10)
    closed = Received(Wire("ucast eth0", "10.0.0.4:694"), PortClosed())
    world.step("a", closed)
    assert world.hosts["a"].state_of("d") == "active"
    assert 500 <= time_of_death(world, "a", "d") <= 720
    assert "confirmed by its closed port" in world.hosts["a"].statuses[-1].evidence
    world = settled()
    world.step("a", closed)
    world.run(5_000)
    assert world.hosts["a"].state_of("d") == "active"


def test_a_node_without_other_peers_decides_alone() -> None:
    world = settled("ab")
    world.kill("b")
    assert time_of_death(world, "a", "b") <= 720


def test_a_stalled_observer_gives_its_peers_more_time() -> None:
    died_after_ms = []
    for paused_ms in (0, 370):  # too short to count as a stall, but recorded as lateness
        world = settled("ab")
        world.pause("a", paused_ms)
        world.run(400)
        world.kill("b")
        died_after_ms.append(time_of_death(world, "a", "b"))
    assert died_after_ms[1] >= died_after_ms[0] + 150


def test_the_evidence_of_all_nodes_is_collected() -> None:
    world = settled("abc")
    world.kill("c")
    world.run(4_000)
    client = Client("ha", 1, 0)
    world.step("a", Received(client, GetAccusations(node="c")))
    world.run(50)
    answer = world.hosts["a"].replies[-1].message
    assert isinstance(answer, Accusations)
    assert [line.accuser for line in answer.lines if "silent for" in line.evidence] == ["a", "b"]
    assert all("200, 200 ms" in line.links[0] for line in answer.lines)
    assert answer.silent == []


def test_a_failure_report_includes_the_reporters_own_stall(capsys: pytest.CaptureFixture[str]) -> None:
    """Node b is paused within 200 ms of its next keepalive. Node a receives b's evidence over the network."""
    world = settled("abc")
    world.kill("c")
    world.pause("b", 600)
    world.run(6_000)
    world.step("a", Received(Client("ha", 1, 0), GetAccusations(node="c")))
    world.run(50)
    answer = world.hosts["a"].replies[-1].message
    assert isinstance(answer, Accusations)
    lines = {line.accuser: line for line in answer.lines}
    assert lines["a"].late_ms == 0
    assert 400 <= lines["b"].late_ms <= 600
    _show(lines["b"])
    assert f"b itself was at most {lines['b'].late_ms} ms late" in capsys.readouterr().out


def test_a_returning_node_learns_why_it_was_declared_dead() -> None:
    world = settled("abc")
    world.cut |= {("c", "a"), ("c", "b"), ("a", "c"), ("b", "c")}
    world.run(4_000)
    world.cut.clear()
    world.run(4_000)
    world.step("c", Received(Client("ha", 1, 0), GetAccusations(node="c")))
    world.run(50)
    answer = world.hosts["c"].replies[-1].message
    assert isinstance(answer, Accusations)
    assert {line.accuser for line in answer.lines} == {"a", "b"}
    assert all("silent for" in line.evidence for line in answer.lines)


def test_nodes_that_do_not_answer_the_evidence_request_are_listed() -> None:
    world = settled("abc")
    world.kill("c")
    world.step("a", Received(Client("ha", 1, 0), GetAccusations(node="b")))
    assert not world.hosts["a"].replies
    world.run(1_100)
    answer = world.hosts["a"].replies[-1].message
    assert isinstance(answer, Accusations)
    assert answer.silent == ["c"]
