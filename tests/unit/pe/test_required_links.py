# SPDX-License-Identifier: GPL-2.0-or-later
"""Where resources with requires-link run, for the carriers that the nodes report."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.client.explanation import explain_cib
from ha.client.status.carriers import carrier_findings
from ha.crm.model.configuration import read_configuration
from ha.pe.core import engine
from ha.pe.core.engine import schedule
from ha.pe.incremental.scheduler import IncrementalScheduler
from ha.pe.model.roles import Role
from ha.pe.view import primitives, view_of
from tests.unit.pe.small_cib import NOW, absent, cib, operation, primitive, running

NODES = ("n1", "n2", "n3")
STICKY = {"resource-stickiness": "INFINITY"}
VIP = primitive("vip", meta={"requires-link": "eth0", **STICKY})
APP = primitive("app", meta=STICKY)
DOWN, UP = "no-carrier", "up"


def cluster(states, resources=VIP, constraints="", on="n1", attributes=None, **more):
    """Return a CIB in which the nodes report these states for eth0, and everything runs or is promoted `on` a node."""
    history = []
    for element in etree.fromstring(f"<resources>{resources}</resources>").iter("primitive"):
        name, is_cloned = element.get("id"), element.getparent().tag == "clone"
        places = NODES if is_cloned else [on] if on else []
        history += [running(name, node) for node in places] + [absent(name, set(NODES) - set(places))]
        if name == "db":
            history.append({on: {name: operation(name, "promote", on, call=3, name="db_promote_0")}})
    reports = (state if not state or "/" in state else f"eth0/{state}/eth0" for state in states)
    transient = {
        node: ({"#carriers": report} if report else {}) | (attributes or {}).get(node, {})
        for node, report in zip(NODES, reports, strict=True)
    }
    return cib(nodes=NODES, resources=resources, constraints=constraints, history=history, transient=transient, **more)


def places(text):
    """Return the nodes of each primitive. For a promotable one, only those of the promoted role."""
    found = {}
    for part in primitives(schedule(text, NOW).cluster.resources):
        if part.assigned is not None and (part.next_role is Role.PROMOTED or not part.top.promotable):
            found[part.xml_id] = " ".join(sorted([*found.get(part.xml_id, "").split(), part.assigned.node.name]))
    return found


def location(resource, node, score="-INFINITY", more=""):
    return f'<rsc_location id="{resource}-{node}" rsc="{resource}" node="{node}" score="{score}" {more}/>'


def colocation(resource, other, more=""):
    return f'<rsc_colocation id="{resource}-{other}" rsc="{resource}" with-rsc="{other}" score="INFINITY" {more}/>'


def clone(content, **meta):
    pairs = "".join(f'<nvpair id="c-{key}" name="{key.replace("_", "-")}" value="{meta[key]}"/>' for key in meta)
    return f'<clone id="c"><meta_attributes id="c-m">{pairs}</meta_attributes>{content}</clone>'


@pytest.mark.parametrize(("states", "node"), [
    ((UP, UP, UP), "n1"), ((DOWN, DOWN, UP), "n3"), (("disabled", UP, DOWN), "n2"), (("missing", UP, DOWN), "n2"),
    ((DOWN, DOWN, DOWN), "n1"), (("lost", UP, UP), "n1"), (("returned", UP, UP), "n1"), (("", UP, UP), "n1"),
    ((DOWN, "lost", "returned"), "n1"), ((DOWN, "", ""), "n1"), ((DOWN, "", UP), "n3"), ((DOWN, "new", "new"), "n1"),
])  # fmt: skip
def test_a_running_resource_leaves_only_a_link_that_is_down_and_only_for_one_that_is_up(states, node):
    assert places(cluster(states)) == {"vip": node}


@pytest.mark.parametrize(("states", "node"), [
    ((DOWN, DOWN, "returned"), "n3"), (("lost", DOWN, UP), "n3"), ((DOWN, DOWN, DOWN), "n1"),
])  # fmt: skip
def test_a_start_takes_any_carrier_and_needs_none(states, node):
    assert places(cluster(states, on="")) == {"vip": node}


@pytest.mark.parametrize("obstacle", [
    {"constraints": location("vip", "n2")}, {"down": ["n2"]}, {"attributes": {"n2": {"standby": "on"}}},
    {"attributes": {"n2": {"maintenance": "true"}}}, {"attributes": {"n1": {"maintenance": "true"}}},
    {"attributes": {"n2": {"fail-count-vip#start_0": "INFINITY"}}}, {"options": {"maintenance-mode": "true"}},
    {"resources": VIP + APP, "constraints": colocation("app", "vip") + location("app", "n2")},
    {"resources": VIP + APP, "constraints": colocation("vip", "app") + location("app", "n2")},
    {"resources": VIP + APP, "constraints": colocation("vip", "app", 'influence="false"')},
    {"resources": f'<group id="g">{VIP}{primitive("app", meta={"is-managed": "false"})}</group>'},
])  # fmt: skip
def test_nothing_happens_if_the_node_with_a_carrier_cannot_take_everything(obstacle):
    graphs = [schedule(cluster(states, **obstacle), NOW).graph_xml for states in ((DOWN, UP, DOWN), (UP, UP, UP))]
    assert graphs[0] == graphs[1]


@pytest.mark.parametrize(("resources", "constraints"), [
    (f'<group id="g">{APP}{VIP}</group>', location("g", "n1", "INFINITY")), (f'<group id="g">{VIP}{APP}</group>', ""),
    (VIP + APP, colocation("vip", "app")), (VIP + APP, colocation("app", "vip")),
])  # fmt: skip
def test_the_resource_takes_along_what_runs_with_it(resources, constraints):
    assert places(cluster((DOWN, DOWN, UP), resources, constraints)) == {"vip": "n3", "app": "n3"}


def test_a_preference_does_not_bring_the_resource_to_a_node_without_a_carrier():
    vip, preference = primitive("vip", meta={"requires-link": "eth0"}), location("vip", "n2", "INFINITY")
    found = [places(cluster((UP, state, UP), vip, preference))["vip"] for state in (DOWN, "lost", "returned", UP)]
    assert found == ["n1", "n1", "n1", "n2"]


@pytest.mark.parametrize("more", [
    {"states": (DOWN, "returned", "")}, {"on": ""}, {"attributes": {"n1": {"standby": "on"}}},
    {"attributes": {node: {"fail-count-vip#start_0": "INFINITY"} for node in ("n1", "n3")}},
])  # fmt: skip
def test_a_resource_that_cannot_stay_takes_its_preferred_node_as_soon_as_the_carrier_returns(more):
    vip, preference = primitive("vip", meta={"requires-link": "eth0"}), location("vip", "n2", "100")
    text = cluster(**{"states": (UP, "returned", UP), **more}, resources=vip, constraints=preference)
    assert places(text) == {"vip": "n2"}


@pytest.mark.parametrize(("states", "node"), [
    (("lost", DOWN, UP), "n1"), (("lost", DOWN, DOWN), "n1"), ((DOWN, DOWN, DOWN), "n1"), (("", DOWN, UP), "n1"),
    ((DOWN, DOWN, "returned"), "n1"), ((DOWN, DOWN, UP), "n3"),
])  # fmt: skip
def test_a_resource_that_has_left_its_preferred_node_does_not_return_before_the_carrier(states, node):
    vip = primitive("vip", meta={"requires-link": "eth0"})
    assert places(cluster(states, vip, location("vip", "n2", "100"))) == {"vip": node}


def test_a_resource_that_must_leave_takes_a_carrier_that_has_just_returned_or_else_any_node():
    standby = {"n1": {"standby": "on"}}
    found = [places(cluster((UP, DOWN, state), attributes=standby))["vip"] for state in ("returned", DOWN)]
    assert found == ["n3", "n2"]


def test_the_resource_does_not_move_back_for_balance_alone():
    resources = primitive("app", meta=STICKY) + primitive("vip", meta={"requires-link": "eth0"})
    assert places(cluster((UP, UP, UP), resources, on="n2"))["vip"] == "n2"


def test_a_resource_that_must_stay_does_not_hold_back_another():
    resources = VIP + primitive("other", meta={"requires-link": "eth0"}) + clone(primitive("base"))
    constraints = colocation("vip", "c") + colocation("other", "c") + location("other", "n2")
    found = places(cluster((DOWN, UP, DOWN), resources, constraints))
    assert (found["vip"], found["other"]) == ("n2", "n1")


def test_a_group_does_not_trade_one_link_for_another():
    group = f'<group id="g">{VIP}{primitive("back", meta={"requires-link": "eth1"})}</group>'
    first, second = f"eth0/{DOWN}/eth0 eth1/up/eth1", f"eth0/up/eth0 eth1/{DOWN}/eth1"
    assert places(cluster((first, second, first), group)) == {"vip": "n1", "back": "n1"}
    assert places(cluster((first, second, "eth0/up/eth0 eth1/up/eth1"), group)) == {"vip": "n3", "back": "n3"}


def test_a_clone_loses_no_instance():
    assert places(cluster((DOWN, UP, UP), clone(VIP))) == {"vip": "n1 n2 n3"}
    assert places(cluster((DOWN, UP, UP), clone(VIP, clone_max=2))) == {"vip": "n2 n3"}


def database(states, scores, meta=None):
    """An address and a sticky application run with the promoted instance."""
    resources = clone(primitive("db", meta=meta), promotable="true") + ("" if meta else VIP) + APP
    users = ("app",) if meta else ("vip", "app")
    constraints = "".join(colocation(name, "c", 'with-rsc-role="Promoted"') for name in users)
    attributes = {node: {"master-db": score} for node, score in zip(NODES, scores, strict=True) if score}
    return cluster(states, resources, constraints, attributes=attributes)


@pytest.mark.parametrize("meta", [None, {"requires-link": "eth0"}], ids=["of the address", "of the database"])
@pytest.mark.parametrize(("states", "scores", "node"), [
    ((DOWN, UP, UP), ("1000", "1", "-1"), "n2"), ((DOWN, DOWN, UP), ("1000", "900", "5"), "n3"),
    ((DOWN, UP, UP), ("1000", "-INFINITY", ""), "n1"), ((DOWN, DOWN, UP), ("1000", "900", "-1"), "n1"),
    ((DOWN, DOWN, DOWN), ("1000", "900", "900"), "n1"), (("lost", UP, UP), ("1000", "900", "900"), "n1"),
    ((DOWN, DOWN, DOWN), ("5", "900", "900"), "n1"), ((UP, DOWN, DOWN), ("5", "900", "900"), "n1"),
    ((UP, "returned", DOWN), ("5", "900", "900"), "n1"),
])  # fmt: skip
def test_a_database_switches_over_only_to_a_replica_that_has_a_carrier_and_can_be_promoted(states, scores, node, meta):
    text = database(states, scores, meta)
    assert set(places(text).values()) == {node} and {"db", "app"} <= places(text).keys()
    assert all(part.assigned is not None for part in primitives(schedule(text, NOW).cluster.resources))


def address(name, value="auto", **parameters):
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{text}"/>' for key, text in parameters.items())
    block = f'<instance_attributes id="{name}-p">{pairs}</instance_attributes>'
    return primitive(name, meta={"requires-link": value} if value else None, parameters=block)


@pytest.mark.parametrize(("resource", "target"), [
    (address("vip", ip="192.0.2.100"), "192.0.2.100"), (address("vip", ip="2001:db8::5"), "2001:db8::5"),
    (address("vip", ip="192.0.2.100", nic="eth0:1"), "eth0"), (address("vip", "bond0", nic="eth1"), "bond0"),
    ('<group id="g"><meta_attributes id="m"><nvpair id="l" name="requires-link" value="auto"/></meta_attributes>'
     f'{APP}{address("vip", "", ip="192.0.2.100")}</group>', "192.0.2.100"),
])  # fmt: skip
def test_the_nodes_are_asked_for_the_target_that_the_scheduler_reads(resource, target):
    text = cluster([f"eth0/{state}/{target}" for state in (DOWN, DOWN, UP)], resource)
    assert places(text)["vip"] == "n3"
    assert target in read_configuration(etree.fromstring(text)[0]).links.targets


def test_the_number_of_trials_does_not_grow_with_the_resources(monkeypatch):
    runs, decide = [], engine.decide
    monkeypatch.setattr(engine, "decide", lambda *arguments: runs.append(decide(*arguments)))
    resources = "".join(primitive(f"vip{number}", meta={"requires-link": "eth0"}) for number in range(20))
    assert set(places(cluster((DOWN, UP, DOWN), resources)).values()) == {"n2"} and len(runs) == 3
    places(cluster((UP, UP, UP), resources))
    assert len(runs) == 4


def test_the_incremental_scheduler_moves_the_resource_when_a_node_with_a_carrier_becomes_available():
    others = "".join(primitive(f"r{number}", meta=STICKY) for number in range(6))
    root = etree.fromstring(cluster((DOWN, UP, DOWN), VIP + others, attributes={"n2": {"standby": "on"}}))
    scheduler = IncrementalScheduler(root)
    assert b"vip_stop_0" not in scheduler.schedule(NOW).graph_xml
    pair = root.find(".//nvpair[@name='standby']")
    pair.set("value", "off")
    scheduler.touch([root.find("status/node_state[@id='n2']")], [pair])
    assert b"vip_stop_0" in scheduler.schedule(NOW).graph_xml


def test_the_incremental_scheduler_notices_the_loss_of_a_carrier():
    others = "".join(primitive(f"r{number}", meta=STICKY) for number in range(6))
    root = etree.fromstring(cluster((UP, UP, UP), VIP + others))
    scheduler = IncrementalScheduler(root)
    assert b"vip_stop_0" not in scheduler.schedule(NOW).graph_xml
    pair = root.find(".//nvpair[@name='#carriers']")
    pair.set("value", f"eth0/{DOWN}/eth0")
    scheduler.touch([root.find("status/node_state[@id='n1']")], [pair])
    assert b"vip_stop_0" in scheduler.schedule(NOW).graph_xml


def test_the_explanation_names_the_link():
    leaves, stays = (explain_cib(cluster((DOWN, state, DOWN)), "vip", "n1", NOW) for state in (UP, DOWN))
    assert [term.reason for term in leaves.nodes[0].scores] == ["requires-link of vip: eth0 has no carrier"]
    assert "eth0 has no carrier on n1, but vip cannot move to a node that has a steady carrier" in stays.notes


def findings(*arguments, **more):
    return list(carrier_findings(view_of(cluster(*arguments, **more), NOW)))


def test_the_status_warns_of_each_link_that_is_down():
    assert findings((UP, "lost", "returned")) == []
    here, there = findings((DOWN, "disabled", UP))
    assert (here.id, here.subjects) == ("no-carrier:n1,eth0", ("n1", "eth0", "vip"))
    assert here.text == "eth0 has no carrier on n1, so clients may not reach vip there"
    assert "after a failover" in there.text and there.remedy == "run on n2: ip link set eth0 up"


def test_the_status_warns_of_an_address_without_an_interface_and_names_the_nodes_that_report_nothing():
    problem, unchecked = findings(("eth0/up/192.0.2.100", "/missing/192.0.2.100", ""), address("vip", ip="192.0.2.100"))
    assert problem.id == "no-interface:n2,192.0.2.100"
    assert problem.text.startswith("no interface is in the network of 192.0.2.100 on n2")
    assert (unchecked.code, unchecked.subjects) == ("carrier-unknown", ("n3",)) and "on n3," in unchecked.text


@pytest.mark.parametrize(
    ("reports", "parameters", "correction"),
    [
        (["ens18/missing/ens18"] * 3, {"nic": "ens18", "ip": "192.0.2.100"}, "ha resource set vip nic=NAME"),
        (["/missing/192.0.3.100"] * 3, {"ip": "192.0.3.100"}, "ha resource set vip ip=ADDRESS"),
        (["eth0/missing/192.0.2.100"] * 3, {"ip": "192.0.2.100"}, None),
        (["missing", "missing", UP], {"nic": "eth0"}, None),
        (["missing"] * 3, {"value": "eth0", "nic": "eth0"}, None),
    ],
    ids=["nic", "ip", "network-lost", "one-node-has-it", "not-auto"],
)
def test_the_status_names_the_parameter_if_no_node_has_its_link(reports, parameters, correction):
    found = findings(reports, address("vip", **parameters))
    assert {each.code for each in found} == {"no-interface"}
    assert all((correction or "in requires-link") in each.remedy for each in found)


def test_the_status_ignores_a_link_that_is_not_needed():
    assert findings((UP, "missing", ""), constraints=location("vip", "n2"), down=["n3"]) == []
    assert findings((DOWN, "", ""), primitive("vip", meta={"requires-link": "eth0", "target-role": "Stopped"})) == []
