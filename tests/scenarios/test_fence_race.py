# SPDX-License-Identifier: GPL-2.0-or-later
"""Which of two nodes survives a split, with a switch that cuts the power 8 s after the call, whoever is left."""

import pytest

from ha.sim.configuration import to_xml
from ha.sim.power import SWITCH_MS, SwitchFault
from tests.scenarios.test_survivor import SWITCH, Pair, seconds_until_off, service

STANDBY = "node n1 standby=on"


def survivors(pair, *lines):
    """Add these lines to the configuration, split the pair, and return the nodes that keep their power."""
    if lines:
        assert pair.configure("n1", to_xml(list(lines), pair.node_ids("n1"))).outcome == "committed"
        pair.run_until_idle()
    pair.break_switch(SwitchFault("queued", extra_ms=8_000 - SWITCH_MS))
    pair.cut("n1", "n2")
    assert pair.world.run_while(lambda: len(pair.powered()) == 2, 60_000, poll_ms=100)
    pair.run(8)
    return [node.name for node in pair.powered()]


@pytest.mark.parametrize(
    ("delay", "lines", "winner"),
    [
        ("", [], "n1"),
        ("pcmk_delay_base=n1:2s", [], "n1"),
        ("pcmk_delay_base=n2:2s pcmk_delay_max=9s", [], "n2"),
        ("", ["property priority-fencing-delay=2s"], "n2"),
        ("", [STANDBY], "n2"),
        ("pcmk_delay_base=n1:2s", [STANDBY], "n2"),
        ("", ["location ban a -inf: n1"], "n2"),
    ],
)
def test_one_node_survives_and_runs_the_service(delay, lines, winner):
    pair = Pair(f"{SWITCH} params {delay}" if delay else SWITCH, *service("a", "n2", "meta priority=1"))
    assert survivors(pair, *lines) == [winner]
    assert pair.calls.count("start a n1") == (winner == "n1") and "stop a n2" not in pair.calls


def test_a_favoured_node_in_standby_gives_way_to_the_dc():
    pair = Pair(f"{SWITCH} params pcmk_delay_base=n2:2s", *service("a", "n1"))
    assert survivors(pair, "node n2 standby=on") == ["n1"]


def test_a_short_delay_does_not_let_the_peer_of_an_older_dc_lead():
    pair = Pair(f"{SWITCH} params pcmk_delay_base=n2:2s", older="n1")
    pair.break_switch(SwitchFault("fails", "n2"))
    assert seconds_until_off(pair, "n1") == 12


def test_a_dc_whose_crmd_restarts_at_the_split_lets_its_peer_win():
    pair = Pair(SWITCH, *service("a", "n2"))
    pair.cut("n1", "n2")
    pair.world.run_for(500)
    pair.kill("n1", "crmd")
    assert survivors(pair) == ["n2"]


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("delay_ms", [4, 0, 2, 8, 16, 32, 64, 128])
def test_a_node_that_has_just_joined_does_not_win(delay_ms):
    pair = Pair(SWITCH, *service("a", "n2"))
    pair.shut_down("n1")
    pair.run(5)
    pair.start_workers("n1")
    membership = pair.process("n2", "crmd").machine.member.membership
    assert pair.world.run_while(lambda: membership.members == ("n2",), 20_000, poll_ms=1)
    pair.world.run_for(delay_ms)
    assert survivors(pair) == ["n2"]


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("outage_s", [5, 15, 30, 45, 70, 130])
def test_one_node_survives_if_the_switch_returns_during_the_split(outage_s):
    pair = Pair(SWITCH, *service("a", "n2"))
    pair.break_switch(SwitchFault("fails"))
    pair.cut("n1", "n2")
    pair.run(outage_s)
    pair.world.switch.faults[:] = [SwitchFault("queued", extra_ms=6_000)]
    assert pair.world.run_while(lambda: len(pair.powered()) == 2, 90_000, poll_ms=100)
    pair.run(8)
    assert len(pair.powered()) == 1
