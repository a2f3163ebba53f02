# SPDX-License-Identifier: GPL-2.0-or-later
"""Rehearsals of two nodes without a tie-breaker. `web` runs on n1."""

import pytest
from msgspec.structs import replace

from ha.client.forecast.baseline import settle
from ha.client.forecast.settings import VoteQuorum
from ha.client.rehearsal.cases import Fault, Stage
from ha.client.rehearsal.model import Survival
from ha.client.rehearsal.pair import survivals
from ha.client.rehearsal.source import read_source
from ha.config.timing_conditions import Timing
from ha.root import Root
from ha.stonith.model.execution import FenceMetadata
from tests.unit.rehearsal.test_rehearsal import NOW_S, form_of, power, sections

SWITCH = FenceMetadata(actions=frozenset({"on", "off", "reboot", "status"}))
DISK = FenceMetadata(actions=frozenset({"on", "off", "status"}), unfences=True)
ONLY_N1 = {"fencing": {"devices": {"power": power("n1")}}}
NO_FENCING = {"fencing": {}, "options": {"stonith-enabled": False}}


@pytest.fixture
def pair(short_path):
    def source(given, **settings):
        found = read_source(Root.choose(str(short_path)), form_of(sections(("n1", "n2"), **given)))
        settings = {"fence_agents": {"fence_imaginary": SWITCH}} | settings
        return replace(found, settings=replace(found.settings, **settings))

    return source


def lose(source, node):
    case = Stage(settle(source.cib, source.settings, NOW_S)).play(Fault((node,)))
    return case, next((each for each in case.outcomes if each.resource == "web"), None)


@pytest.mark.parametrize(
    ("given", "settings", "keeps"),
    [
        (ONLY_N1, {}, True),
        (ONLY_N1, {"corosync": VoteQuorum(two_node=True)}, True),
        (NO_FENCING, {}, True),
        (ONLY_N1, {"corosync": VoteQuorum()}, False),
        (ONLY_N1, {"fence_agents": {"fence_imaginary": DISK}}, False),
        (ONLY_N1 | {"options": {"stonith-watchdog-timeout": "200s"}}, {}, True),
    ],
)
def test_what_a_survivor_keeps_while_its_peer_is_not_fenced(pair, given, settings, keeps):
    case, web = lose(pair(given, **settings), "n2")
    assert not case.has_quorum
    assert (web and web.result) == (None if keeps else "stopped")
    assert any("keeps its resources" in note for note in case.notes) == keeps


def test_without_fencing_the_resources_of_the_peer_wait_for_an_operator(pair):
    case, web = lose(pair(NO_FENCING), "n1")
    assert (web.result, case.is_problem) == ("blocked", True)
    assert "ha fencing confirm n1" in web.reasons[0].remedy
    assert not any("takeover-grace" in note or "freeze" in note for note in case.notes)


@pytest.mark.parametrize(("delay", "waits_ms"), [({}, (10_000, 10_000)), ({"pcmk_delay_base": "n2:3s"}, (7_000, 0))])
def test_the_race_delay_makes_up_for_a_short_fixed_one(pair, delay, waits_ms):
    source = pair({"fencing": {"devices": {"power": power("n1 n2", **delay)}}}, timing=Timing(deadtime_ms=15_000))
    of_n1, of_n2 = waits_ms
    assert lose(source, "n1")[1].recovery.fencing_ms == of_n2 + 60_000
    assert survivals(source, NOW_S) == [Survival("n1", "n2", True, of_n1), Survival("n2", "n1", True, of_n2)]


def test_a_tie_breaker_leaves_no_survivor(pair):
    assert survivals(pair({}, has_tie_breaker=True), NOW_S) == []
