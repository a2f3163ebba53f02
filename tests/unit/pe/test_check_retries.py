# SPDX-License-Identifier: GPL-2.0-or-later
"""Which bans of a check are lifted, and when, so that no running resource is moved without need."""

from __future__ import annotations

import pytest

from ha.pe.core.check_retries import MAX_DISTURBING_PAUSE_S, MAX_PAUSE_S, planned_retries
from ha.pe.core.engine import schedule
from tests.unit.pe.small_cib import NOW, absent, cib, operation, plan, primitive, running

NODES = ("n1", "n2", "n3")
SHORT, LONG = MAX_PAUSE_S, MAX_DISTURBING_PAUSE_S
BAN = {"fail-count-web#start_0": "INFINITY", "last-failure-web#start_0": str(NOW)}
WEB, APP = primitive("web"), primitive("app", meta={"resource-stickiness": "100"})


def failed_often(node):
    mark = 'failed-checks="20;0:1;1:1:0:u"'
    start = operation("web", "start", node, rc=1, name="web_last_failure_0", more=mark)
    return {node: {"web": start + operation("web", "stop", node, call=2)}}


def pauses(text):
    return {retry.ban.node.name: retry.at_s - NOW for retry in planned_retries(schedule(text, NOW).cluster)}


def beside_app(resources, constraints, banned=NODES, more=None):
    """Return a CIB in which app runs on n1, and the check of web has failed on every node."""
    history = [*map(failed_often, NODES), running("app", "n1"), absent("app", NODES[1:]), absent("last", NODES)]
    history = history if "last" in resources else history[:-1]
    transient = {node: BAN | (more or {}).get(node, {}) for node in banned}
    return cib(nodes=NODES, resources=resources, constraints=constraints, history=history, transient=transient)


@pytest.mark.parametrize(("primary", "resources"), [
    ("web", WEB + APP), ("g", f'<group id="g">{WEB}{primitive("last")}</group>{APP}'),
])  # fmt: skip
@pytest.mark.parametrize(("score", "disturbing"), [("500", "n2 n3"), ("-INFINITY", "n1"), ("-500", "n1"), ("50", "")])
def test_a_try_that_moves_a_running_resource_is_left_out_while_another_does_not(primary, resources, score, disturbing):
    constraint = f'<rsc_colocation id="c" rsc="app" with-rsc="{primary}" score="{score}"/>'
    tries = {node: plan(beside_app(resources, constraint, set(NODES) - {node})).executed() for node in NODES}
    assert [node for node, actions in tries.items() if "app_stop_0@n1" in actions] == disturbing.split()
    assert pauses(beside_app(resources, constraint)) == {node: SHORT for node in NODES if node not in disturbing}


@pytest.mark.parametrize(("served", "tried"), [
    ({"n1": -5, "n2": -9}, {"n1": SHORT}), ({"n1": -9, "n2": -5}, {"n1": SHORT, "n2": LONG}),
    ({"n1": 0}, {"n1": SHORT}), ({"n1": 1}, {"n1": SHORT + 1, "n2": LONG, "n3": LONG}),
])  # fmt: skip
def test_the_node_that_served_last_and_those_not_tried_since_are_worth_a_move(served, tried):
    times = {node: {"last-failure-web#monitor_10000": str(NOW + at_s)} for node, at_s in served.items()}
    text = beside_app(WEB + APP, '<rsc_colocation id="c" rsc="app" with-rsc="web" score="500"/>', more=times)
    assert pauses(text) == tried


@pytest.mark.parametrize(("state", "lifted"), [("up", ["n2"]), ("no-carrier", []), ("lost", []), ("returned", [])])
def test_a_resource_on_a_pulled_cable_loses_its_ban_only_where_it_would_have_a_carrier(state, lifted):
    transient = {"n1": {"#carriers": "eth0/no-carrier/eth0"}, "n2": {"#carriers": f"eth0/{state}/eth0", **BAN}}
    web, history = primitive("web", meta={"requires-link": "eth0"}), [running("web", "n1"), failed_often("n2")]
    assert list(pauses(cib(resources=web, history=history, transient=transient))) == lifted
