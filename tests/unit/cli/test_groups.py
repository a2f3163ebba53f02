# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha status` and `ha metrics` in haresources mode, on a simulated pair of nodes."""

from __future__ import annotations

from ha.cli.render.screen import Screen
from ha.cli.render.status import status_lines
from ha.client.metrics import group_families
from ha.client.metrics.exposition import render
from ha.client.status.haresources import status_of_pair
from ha.haresources.msg import GetHolding, Holding
from ha.lib.machine import Client, Received, Reply
from tests.unit.cli.openmetrics_checker import check
from tests.unit.haresources.pair_world import PairWorld

LOST = "beta is lost and may still run its resources, so they are not recovered"


def holding(world: PairWorld, name: str = "alpha") -> Holding:
    worker = world.nodes[name].worker
    assert worker is not None
    (answer,) = worker.step(Received(Client("ha", 1, 0), GetHolding()), world.now)
    assert isinstance(answer, Reply)
    assert isinstance(answer.message, Holding)
    return answer.message


def started(**options: bool) -> PairWorld:
    world = PairWorld(**options)  # type: ignore[arg-type]
    world.power_on("alpha", "beta")
    world.run(10_000)
    return world


def test_a_healthy_pair_has_no_problems() -> None:
    status = status_of_pair(holding(started()), "pair")
    assert status.passes_check
    assert list(status_lines(status, Screen())) == [
        "Cluster pair: 2 of 2 nodes online, without a CRM (haresources)",
        "",
        "NODE   STATE   RESOURCES",
        "alpha  online  1",
        "beta   online  1",
        "",
        "RESOURCE  STATE    NODES",
        "ip::1     started  alpha",
        "ip::2     started  beta",
        "",
        "All is well.",
    ]


def test_each_problem_has_a_remedy() -> None:
    world = started(fencing=False)
    world.nodes["alpha"].broken.add(("ip::1", "stop"))
    world.standby("alpha")
    world.run(20_000)
    assert [problem.text for problem in status_of_pair(holding(world), "pair").problems] == [
        "ip::1 cannot be stopped", "no device can fence beta: if it is lost, its resources wait for an operator",
    ]  # fmt: skip
    assert status_of_pair(holding(world), "pair").problems[1].check == "readiness"
    world.cut_network(True)
    world.run(5_000)
    status = status_of_pair(holding(world), "pair")
    assert (status.nodes[1].state, status.passes_check) == ("unclean", False)
    assert status.problems[0].text == LOST and status.problems[0].remedy.endswith("then: hb_takeover --dead beta")


def test_metrics() -> None:
    world = started()
    world.standby("alpha", "local")
    world.run(5_000)
    families = check(render(group_families.families_of(holding(world))))
    assert families["ha_group_runs"].samples == {
        (("group", "ip::1"), ("home", "alpha"), ("node", "beta")): 1,
        (("group", "ip::2"), ("home", "beta"), ("node", "beta")): 1,
    }
    assert families["ha_group_state"].samples[("group", "ip::1"), ("home", "alpha"), ("state", "stopped")] == 1
    assert families["ha_peer_is_there"].samples == {(("node", "beta"),): 1}
