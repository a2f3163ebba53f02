# SPDX-License-Identifier: GPL-2.0-or-later
"""A playground reacts to the loss of a node as the rehearsal predicted."""

from __future__ import annotations

import json
import random
import shutil
import time

import pytest

from ha.client.forecast.baseline import settle
from ha.client.forecast.outcomes import census
from ha.client.rehearsal.cases import Fault, Stage
from ha.client.rehearsal.source import read_source
from ha.client.source.cib import read_cib
from ha.client.status import losses
from ha.client.status.reading import read_status
from ha.pe.view import view_of
from ha.playground import control
from tests.random_forms import random_form
from tests.real.support import cluster, forked_ha
from tests.real.support.waiting import wait_for

pytestmark = pytest.mark.heavy


@pytest.fixture(scope="module")
def playground():
    with forked_ha.running(3) as c:
        for node in c.layout.nodes:
            provider = c.layout.root(node).path("/usr/lib/ocf/resource.d/test")
            shutil.copy(cluster.AGENT.with_name("promotable"), provider)
        yield c


def view(c, node):
    return view_of(read_cib(c.layout.root(node), "test"), int(time.time()))


def placements(c, node):
    return {name: (each.nodes, each.promoted) for name, each in census(view(c, node)).placements.items()}


def test_the_dc_stores_a_forecast_that_fits_on_every_node(playground, monkeypatch):
    c = playground
    monkeypatch.setattr(losses, "SMALL", 0)  # so the status in this process rehearses nothing itself

    def warnings():
        statuses = [read_status(c.layout.root(node)) for node in c.layout.nodes]
        if not all(each.losses and each.losses[0].is_current for each in statuses):
            return None
        return [[problem.id for problem in each.problems if problem.check == "readiness"] for each in statuses]

    c.add_recorder("app")
    c.run("n1", "ha", "node", "standby", "n2", "n3")
    expected = ["failover-suspended:n2", "failover-suspended:n3"]
    wait_for(lambda: (found := warnings()) and found[0] and set(found[0]) <= set(expected), "the DC has rehearsed", 120)
    c.run("n1", "ha", "node", "online", "n2", "n3")
    wait_for(lambda: warnings() == [[]] * 3, "the DC has rehearsed again", 120)
    c.run("n1", "ha", "resource", "delete", "app")


@pytest.mark.parametrize("seed", range(20))
def test_the_prediction_for_a_lost_node_is_correct(playground, seed):
    c, file = playground, playground.folder / "cluster.yaml"
    file.write_text(json.dumps(random_form(seed, c.layout.nodes)))
    applied = c.run("n1", "ha", "apply", "--yes", "--force", "--no-wait", str(file), check=False)
    assert applied.returncode == 0, applied.stderr
    c.settle()
    source = read_source(c.layout.root("n1"), None)
    baseline = settle(source.cib, source.settings, int(time.time()))  # not by the workers, which a busy machine starves
    predicted = {each.resource: (each.nodes, each.promoted) for each in baseline.resources}
    assert placements(c, "n1") == predicted

    losses = [Stage(baseline).play(Fault((node,))) for node in c.layout.nodes]
    case = random.Random(seed).choices(losses, [len(case.outcomes) for case in losses])[0]
    predicted |= {each.resource: (each.after, each.promoted_after) for each in case.outcomes}
    (victim,) = case.nodes
    survivors = [node for node in c.layout.nodes if node != victim]

    def is_fenced():
        node = view(c, survivors[0]).node(victim)
        return not node.online and not node.unclean

    c.order(f"off {victim}")
    try:
        control.await_condition(is_fenced, 60, f"{victim} is fenced", every_s=0.2)
        c.settle(*survivors)
        assert placements(c, survivors[0]) == predicted
    finally:
        c.order(f"on {victim}")
        c.settle()
