# SPDX-License-Identifier: GPL-2.0-or-later
"""The rehearsal of a node's planned absence, which `ha cluster roll` makes."""

import pytest
from msgspec.structs import replace

from ha.cib.language.options import ClusterOptions
from ha.client.forecast.baseline import settle
from ha.client.forecast.stage import LossStage
from ha.client.rehearsal.absence import rehearse_absence
from ha.client.rehearsal.source import read_source
from ha.pe.simulate.edited_cib import EditedCib
from ha.root import Root
from tests.unit.forecast.clusters import REPLICATED, Idle
from tests.unit.rehearsal.test_rehearsal import DUMMY, NOT_N3, NOW_S, ONLY_ON_N1, form_of, sections


def obstacles_to_absence(baseline, node):
    return list(rehearse_absence(baseline, node).obstacles)


def baseline_of(folder, settings=None, **given):
    source = read_source(Root.choose(str(folder)), form_of(sections(**given)))
    return settle(source.cib, replace(source.settings, **(settings or {})), NOW_S)


@pytest.mark.parametrize(
    "given",
    [
        {"nodes": ("n1", "n2")},
        {"fencing": NOT_N3},
        {"resources": {"web": DUMMY, "everywhere": {**DUMMY, "clone": True}}},
        {"constraints": [{"location": {**each["location"], "resource": "power"}} for each in ONLY_ON_N1]},
    ],
)
def test_a_node_may_leave_if_the_others_can_serve(short_path, given):
    baseline = baseline_of(short_path, **given)
    assert baseline.nodes and not any(obstacles_to_absence(baseline, node) for node in baseline.nodes)


@pytest.mark.parametrize(
    ("given", "reason"),
    [
        ({"constraints": ONLY_ON_N1}, "web would stop and stay down"),
        ({"settings": {"votes": {"n1": 3, "n2": 1, "n3": 1}}}, "quorum would be lost, with 2 of 5 votes left"),
    ],
)
def test_a_needed_node_may_not_leave(short_path, given, reason):
    baseline = baseline_of(short_path, **given)
    (found,) = obstacles_to_absence(baseline, "n1")
    assert found.startswith(reason) and obstacles_to_absence(baseline, "n2") == []


def test_maintenance_keeps_a_service_on_its_node(short_path):
    baseline = baseline_of(short_path)
    cib = EditedCib(baseline.cib)
    cib.set_option(ClusterOptions.maintenance_mode.name, "true")
    (found,) = obstacles_to_absence(replace(baseline, cib=cib.text()), "n1")
    assert "cannot move" in found and "web" in found


@pytest.mark.parametrize(("score", "obstacles", "unknown"), [("5", 0, []), (None, 0, ["db"]), ("-INFINITY", 2, [])])
def test_an_absent_promotion_score_is_no_obstacle_but_unknown(short_path, score, obstacles, unknown):
    cluster = Idle(short_path, **REPLICATED).set("n2", "master-db", score)
    baseline = settle(cluster.cib.text(), cluster.settings, NOW_S)
    absence = rehearse_absence(baseline, "n1")
    assert (len(absence.obstacles), absence.unknown) == (obstacles, unknown)
    assert LossStage(baseline).lose(("n1",)).is_problem == bool(obstacles)


@pytest.mark.parametrize(("state", "found"), [
    ("up", []), ("no-carrier", ["clients could not reach web on n2, where eth0 has no carrier"]),
])  # fmt: skip
def test_a_successor_without_a_carrier_is_an_obstacle_and_fails_the_rehearsal(short_path, state, found):
    home = [{"location": {"resource": "web", "node": "n1", "score": 10}}]
    cluster = Idle(
        short_path, nodes=("n1", "n2"), resources={"web": {**DUMMY, "requires-link": "eth0"}}, constraints=home
    )
    cluster.set("n1", "#carriers", "eth0/up/eth0").set("n2", "#carriers", f"eth0/{state}/eth0")
    baseline = settle(cluster.cib.text(), cluster.settings, NOW_S)
    assert (obstacles_to_absence(baseline, "n1"), obstacles_to_absence(baseline, "n2")) == (found, [])
    loss = LossStage(baseline).lose(("n1",))
    assert loss.is_problem == bool(found) and set(found) <= set(loss.notes)


def test_the_only_node_that_can_use_a_fence_device_is_needed(short_path):
    bans = [{"location": {"resource": "power", "node": name, "score": "-INFINITY"}} for name in ("n2", "n3")]
    baseline = baseline_of(short_path, constraints=bans)
    (sentence,) = rehearse_absence(baseline, "n1").unfenceable
    assert sentence.startswith("n2, n3 could no longer be fenced") and not rehearse_absence(baseline, "n2").unfenceable
