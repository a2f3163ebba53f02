# SPDX-License-Identifier: GPL-2.0-or-later
"""Which changes cause an outage that nobody asked for."""

import pytest
from lxml import etree

from ha.client import changes, configuration, nodes, options, resources
from ha.client.fencing import devices
from ha.client.outages import playing
from ha.client.outages.assessing import assess
from ha.client.outages.model import Assessment
from ha.lib.masking import mask
from ha.pe.simulate.edited_cib import EditedCib, Result
from tests.unit.forecast.clusters import PAIR, REPLICATED
from tests.unit.rehearsal.test_rehearsal import DUMMY, ONLY_ON_N1, power

TWO = {"web": DUMMY, "app": DUMMY}
APP_WITH_WEB = [{"colocation": {"resource": "app", "with": "web"}}]


def harms(node, proposal=None, absent=()):
    """Return the code and the subjects of each harm."""
    plan, transient = (None, ()) if proposal is None else (proposal.plan, getattr(proposal, "transient", ()))
    found = assess(node.root, plan, transient=transient, absent=absent, will_write=True)
    assert not any("could not find out" in each for each in found.warnings), found.warnings
    return [(each.code, *each.subjects) for each in found.harms]


def with_xml(node, section, *elements):
    """Return an object with the plan that appends XML to a section. It needs no installed agent."""
    added = [etree.fromstring(each) for each in elements]
    plan = changes.plan_edit(node.root, lambda cib: cib.find(f"configuration/{section}").extend(added))
    return configuration.Proposal(plan, ())


def fail_stop(cluster, resource="web", node="n1"):
    cib = cluster.cib
    cib.record(cib.histories(cib.node_state(node))[resource], Result(resource, "stop", 0, node, 1, 0, None))


def test_the_standby_of_the_last_node_names_the_service_the_cause_and_the_remedy(start):
    node = start(prepare=lambda cluster: cluster.set("n2", "standby", "on"), stopped=["n3"])
    (harm,) = assess(node.root, nodes.standby(node.root, ["n1"]).plan).harms
    assert harm.text.startswith("web would stop and stay down (") and "on n2: the node is in standby" in harm.text
    assert "ha node online n2" in harm.remedy and "ha node online n1" not in harm.remedy


@pytest.mark.parametrize(
    "verb",
    [
        lambda root: nodes.standby(root, ["n1"]),
        lambda root: nodes.set_attributes(root, "n1", {"standby": "on"}, transient=True),
        lambda root: resources.ban(root, "web"),
        lambda root: resources.ban(root, "web", lifetime="1h"),
    ],
)
def test_a_service_must_keep_a_node(start, verb):
    node = start(constraints=ONLY_ON_N1)
    assert harms(node, verb(node.root)) == [("service-down", "web")]


def test_a_remedy_names_no_constraint_that_is_not_written(start):
    node = start()
    bans = (f'<rsc_location id="no-{name}" rsc="web" node="{name}" score="-INFINITY"/>' for name in ("n1", "n2", "n3"))
    (harm,) = assess(node.root, with_xml(node, "constraints", *bans).plan).harms
    assert "no-n2" in harm.text and "no-n2" not in harm.remedy


def test_the_remedy_for_lost_fencing_looks_like_no_secret(start):
    node = start()
    (harm,) = assess(node.root, resources.stop(node.root, ["power"]).plan).harms
    assert mask(harm.remedy) == harm.remedy


def test_an_option_may_leave_a_service_down(start):
    node = start(resources=TWO)
    assert harms(node, options.set_options(node.root, {"symmetric-cluster": False})) == [("service-down", "app")]


def test_a_colocation_with_a_disabled_resource_was_not_asked_to_stop_anything(start):
    node = start(resources={"web": DUMMY, "off": {**DUMMY, "meta": {"target-role": "Stopped"}}})
    together = '<rsc_colocation id="c" rsc="web" with-rsc="off" score="INFINITY"/>'
    assert harms(node, with_xml(node, "constraints", together)) == [("service-down", "web")]


def test_the_start_of_one_service_must_not_push_out_another(start):
    apart = [{"colocation": {"resource": "web", "with": "off", "score": "-INFINITY"}}]
    first = [{"location": {"resource": "off", "node": node, "score": "-INFINITY"}} for node in ("n2", "n3")]
    off = {**DUMMY, "meta": {"target-role": "Stopped"}}
    node = start(resources={"web": DUMMY, "off": off}, constraints=[*ONLY_ON_N1, *apart, *first])
    assert harms(node, resources.start(node.root, ["off"])) == [("service-down", "web")]


@pytest.mark.parametrize(
    "verb",
    [
        lambda root: resources.stop(root, ["web"]),
        lambda root: resources.delete(root, ["web"]),
        lambda root: resources.move(root, "web", "n2"),
        lambda root: nodes.standby(root, ["n1"]),
        lambda root: nodes.maintenance(root, ["n1"]),
        lambda root: options.set_options(root, {"maintenance-mode": True}),
        lambda root: options.set_options(root, {"stonith-enabled": False}),
    ],
)
def test_the_usual_changes_are_harmless(start, verb):
    node = start(resources=TWO, constraints=APP_WITH_WEB)
    assert harms(node, verb(node.root)) == []


def test_a_stop_a_move_and_a_standby_cost_no_second_prediction(start, monkeypatch):
    node = start(resources=TWO, constraints=APP_WITH_WEB)
    monkeypatch.setattr(playing, "Stage", None)
    root = node.root
    for proposal in (resources.stop(root, ["web"]), resources.move(root, "web", "n2"), nodes.standby(root, ["n1"])):
        assert assess(root, proposal.plan) == Assessment()


def test_stopping_all_resources_is_asked_for(start):
    node = start()
    assert harms(node, options.set_options(node.root, {"stop-all-resources": True})) == []


def test_a_stop_excuses_what_depends_on_it_and_nothing_else(start):
    node = start(resources={**TWO, "mail": DUMMY}, constraints=APP_WITH_WEB)

    def edit(cib):
        meta = etree.SubElement(cib.find(".//primitive[@id='web']"), "meta_attributes", id="m")
        etree.SubElement(meta, "nvpair", id="p", name="target-role", value="Stopped")
        for name in ("n1", "n2", "n3"):
            etree.SubElement(cib.find(".//constraints"), "rsc_location", id=f"no-{name}", rsc="mail", node=name).set(
                "score", "-INFINITY"
            )

    assert [each.subjects for each in assess(node.root, changes.plan_edit(node.root, edit)).harms] == [("mail",)]


def test_a_clone_may_lose_instances_but_not_the_last(start):
    node = start(resources={"web": {**DUMMY, "clone": True}})
    assert harms(node, nodes.standby(node.root, ["n1", "n2"])) == []
    assert harms(node, nodes.standby(node.root, ["n1", "n2", "n3"])) == [("service-down", "web")]


def replicated(start, score):
    return start(PAIR, prepare=lambda cluster: cluster.set("n2", "master-db", score), **REPLICATED)


def test_a_database_must_keep_a_promoted_instance(start):
    node = replicated(start, "-INFINITY")
    assert harms(node, nodes.standby(node.root, ["n1"])) == [("service-down", "db"), ("service-down", "web")]


def test_a_promotion_score_that_the_agent_may_still_set_refuses_nothing(start):
    node = replicated(start, None)
    assert harms(node, nodes.standby(node.root, ["n1"])) == []


@pytest.mark.parametrize(("attribute", "expected"), [("pingd", []), ("rack", [("service-down", "web")])])
def test_neither_does_an_attribute_that_a_new_resource_sets(start, attribute, expected):
    node = start()

    def edit(cib):
        ping = '<clone id="pings"><primitive id="net" class="ocf" provider="pacemaker" type="ping"/></clone>'
        expression = f'<expression id="e" attribute="{attribute}" operation="not_defined"/>'
        rule = f'<rsc_location id="l" rsc="web"><rule id="r" score="-INFINITY">{expression}</rule></rsc_location>'
        cib.find("configuration/resources").append(etree.fromstring(ping))
        cib.find("configuration/constraints").append(etree.fromstring(rule))

    assert harms(node, configuration.Proposal(changes.plan_edit(node.root, edit), ())) == expected


def test_a_service_that_would_stop_anyway_is_no_new_harm(start):
    node = start(resources=TWO, constraints=ONLY_ON_N1)
    cib = EditedCib(node.cib)
    cib.set_transient(cib.node_state("n1"), "standby", "on")
    node.cib, node.settle = cib.text(), lambda: None
    assert harms(node, resources.ban(node.root, "web", "n1")) == []


def test_a_plan_is_judged_by_the_cluster_as_it_is_at_the_write(start):
    node = start(PAIR)
    proposal = nodes.standby(node.root, ["n1"])
    cib = EditedCib(node.cib)
    cib.set_node("n2", up=False)
    node.cib = cib.text()
    assert harms(node, proposal) == [("service-down", "web")]


# Fencing


def test_a_healthy_node_must_not_be_fenced(start):
    node = start(options={"stonith-enabled": False}, prepare=fail_stop)
    assert harms(node, options.set_options(node.root, {"stonith-enabled": True})) == [("node-fenced", "n1")]


@pytest.mark.parametrize("verb", [resources.delete, resources.stop])
def test_the_last_fence_device_must_stay(start, verb):
    node = start()
    assert harms(node, verb(node.root, ["power"])) == [("node-unfenceable", "n1", "n2", "n3")]


def test_a_level_must_not_take_a_nodes_only_device(start):
    node = start(fencing={"devices": {"power": power(), "other": power("n2")}})
    assert harms(node, devices.set_level(node.root, "n1", 1, ["other"])) == [("node-unfenceable", "n1")]


def test_one_of_two_devices_may_go_as_far_as_the_other_covers_the_nodes(start):
    node = start(fencing={"devices": {"power": power(), "other": power("n1 n2")}})
    assert harms(node, resources.delete(node.root, ["other"])) == []
    assert harms(node, resources.delete(node.root, ["power"])) == [("node-unfenceable", "n3")]


def test_the_device_of_a_stopped_node_may_go(start):
    node = start(fencing={"devices": {"power": power("n3"), "other": power("n1 n2")}}, stopped=["n3"])
    assert harms(node, resources.delete(node.root, ["power"])) == []


def test_so_may_the_last_device_once_fencing_is_disabled(start):
    node = start(options={"stonith-enabled": False})
    assert harms(node, resources.delete(node.root, ["power"])) == []


# The stop of a node


def test_one_of_three_nodes_may_stop_unless_a_service_needs_it(start):
    node = start(constraints=ONLY_ON_N1)
    assert (harms(node, absent=["n2"]), harms(node, absent=["n1"])) == ([], [("service-down", "web")])


def test_the_second_of_three_takes_quorum_with_it(start):
    node = start(stopped=["n3"])
    (harm,) = assess(node.root, absent=["n2"]).harms
    assert (harm.code, harm.subjects) == ("quorum-lost", ("web",)) and "first start n3" in harm.remedy


@pytest.mark.parametrize("option", [{"maintenance-mode": True}, {"no-quorum-policy": "ignore"}])
def test_some_services_need_no_quorum(start, option):
    node = start(stopped=["n3"], prepare=lambda cluster: cluster.cib.set_option(*map(str, *option.items())))
    assert harms(node, absent=["n2"]) == []


def test_one_of_a_pair_may_stop_although_it_alone_could_fence_the_other(start):
    own = {f"off-{name}": power(name) for name in PAIR}
    bans = [{"location": {"resource": f"off-{name}", "node": name, "score": "-INFINITY"}} for name in PAIR]
    node = start(PAIR, fencing={"devices": own}, constraints=bans)
    assert harms(node, absent=["n1"]) == harms(node, absent=["n2"]) == []


def test_the_last_of_a_pair_is_not_the_whole_cluster(start):
    assert harms(start(PAIR, stopped=["n2"]), absent=["n1"]) == [("service-down", "web")]


def test_the_only_node_is(start):
    assert harms(start(["n1"]), absent=["n1"]) == []
