# SPDX-License-Identifier: GPL-2.0-or-later
"""What the scheduler makes of the fence guard and of a trial's settings, and which trials are refused."""

import time

import pytest
from lxml import etree

from ha.client.editing import fence_guard
from ha.client.trial import settings
from ha.client.trial.planning import allowed_nodes
from ha.client.trial.settings import Lock, Setup
from ha.config.agents import installed_catalog
from ha.config.validation.validator import validate
from ha.pe.view import view_of
from ha.root import Root
from tests.unit.cli.test_verbs import file as file
from tests.unit.cli.test_verbs import ha
from tests.unit.pe.small_cib import DUMMY, NOW, absent, cib, operation, plan, primitive, running

NODES = ["n1", "n2"]
X = primitive("x", meta={"target-role": "Stopped"})
GROUP = f'<group id="g">{primitive("a")}{X}{primitive("z")}</group>'
PROBED = [running("a", "n1"), absent("a", ["n2"]), absent("x", NODES), absent("z", NODES)]
DEVICE = '<primitive id="f" class="stonith" type="fence_dummy"/>'
BAN = '<rsc_location id="never" rsc="x" node="n2" score="-INFINITY"/>'
LOCK = Lock("ha-trial-0a", "n2", 1, NOW + 30)
SETUP = Setup(("x",), "x", "Started", "n1")


def failed(task, *, rc=1, resources=X, history=()):
    failure = operation("x", task, "n1", rc=rc, wanted=7 if task == "monitor" else 0, name="x_last_failure_0")
    history = [*history, {"n1": {"x": failure}}]
    return etree.fromstring(cib(resources=resources + DEVICE, history=history, options={"stonith-enabled": "true"}))


def guarded(tree):
    fence_guard.add(tree[0], tree.find(".//primitive[@id='x']"))
    return tree


def costs_node(tree):
    node = view_of(etree.tostring(tree), NOW).node("n1")
    return node.unclean or node.standby


@pytest.mark.parametrize("place", ["attribute", "meta", "defaults"])
@pytest.mark.parametrize("on_fail", ["fence", "standby"])
@pytest.mark.parametrize("task", ["monitor", "start", "stop"])
def test_the_guard_holds_until_any_tool_enables_the_resource(task, on_fail, place):
    tree = failed(task)
    if place == "defaults":
        holder = etree.SubElement(tree[0], "op_defaults")
    else:
        holder = etree.SubElement(tree.find(".//operations"), "op", id="op", name=task, interval="0")
    if place == "attribute":
        holder.set("on-fail", on_fail)
    else:
        etree.SubElement(
            etree.SubElement(holder, "meta_attributes", id="m"), "nvpair", id="p", name="on-fail", value=on_fail
        )
    assert costs_node(tree)
    assert not costs_node(guarded(tree))
    tree.find(".//nvpair[@name='target-role']").set("value", "Started")
    assert costs_node(tree)


def test_the_failed_probe_of_a_guarded_member_does_not_move_its_group():
    tree = failed("monitor", rc=5, resources=GROUP, history=PROBED[:2])
    assert "a_stop_0@n1" in plan(etree.tostring(tree)).executed()
    assert "a_stop_0@n1" not in plan(etree.tostring(guarded(tree))).executed()


@pytest.mark.parametrize("line", ["resource start x", "resource delete x", "apply {form} --yes"])
def test_no_change_lets_a_blocked_resource_cause_the_fence_after_all(file, line):
    file.write_bytes(before := etree.tostring(guarded(failed("stop"))))
    (form := file.with_name("cluster.yaml")).write_text("resources: {x: {agent: Dummy}}")
    assert "would be fenced" in ha(line.format(form=form), 107)
    assert file.read_bytes() == before


def test_the_resource_stops_when_the_lease_expires():
    tree = etree.fromstring(cib(resources=X, history=[running("x", "n1"), absent("x", ["n2"])]))
    settings.put(tree[0], LOCK, SETUP, "running")
    assert not plan(etree.tostring(tree)).executed()
    assert plan(etree.tostring(tree), LOCK.until_s).executed() == {"x_stop_0@n1"}


def test_the_guard_of_a_killed_trial_stays_until_the_resource_has_stopped(file):
    tree = etree.fromstring(cib(resources=X, history=[running("x", "n1"), absent("x", ["n2"])]))
    settings.put(tree[0], Lock(LOCK.id, "n2", 1, 0), SETUP, "running")
    file.write_bytes(etree.tostring(tree))
    assert "still active from a trial" in ha("resource delete x", 75)
    assert any("settings of a trial" in str(each) for each in validate(tree[0], installed_catalog(Root.choose(None))))


TEMPLATE = (
    f'<template id="t" {DUMMY}><operations><op id="t1" name="stop" interval="0" on-fail="fence"/>'
    '<op id="t2" name="monitor" interval="0" timeout="5s"/></operations></template><primitive id="x" template="t"/>'
)


@pytest.mark.parametrize("has_guard", [False, True])
@pytest.mark.parametrize("resources", [X, TEMPLATE, f'<primitive id="x" {DUMMY}/>'], ids=["plain", "template", "bare"])
def test_the_settings_are_removed_without_a_trace(resources, has_guard):
    tree = etree.fromstring(cib(resources=resources))
    before = etree.tostring(guarded(tree) if has_guard else tree)
    for phase in ("locked", "running", "stopping", "left"):
        settings.put(tree[0], LOCK, SETUP, phase)
    settings.clear(tree[0], LOCK.id)
    assert etree.tostring(tree) == before


@pytest.mark.parametrize(("constraints", "nodes"), [("", NODES), (BAN, ["n1"]), (BAN.replace('"x"', '"g"'), ["n1"])])
def test_every_node_is_validated_to_which_the_resource_could_fail_over(constraints, nodes):
    tree = etree.fromstring(cib(resources=GROUP, history=PROBED, constraints=constraints))
    assert [node.name for _, node in allowed_nodes(tree, SETUP)] == nodes


@pytest.mark.parametrize(
    ("arguments", "given", "code", "text"),
    [
        ("x", {"resources": GROUP}, 0, "x on n1.\nThese resources depend on it, and would stay stopped: z"),
        ("x --node n2", {"resources": GROUP}, 113, "group"),
        ("a", {}, 107, "a is running on n1"),
        ("x", {"quorum": False}, 106, "no quorum"),
        ("x", {"options": {"maintenance-mode": "true"}}, 113, "maintenance"),
        ("x --node n2", {"constraints": BAN}, 113, "never"),
        ("x --node n2", {"down": ["n2"]}, 113, "offline"),
        ("x", {"constraints": '<rsc_ticket id="t" rsc="x" ticket="site"/>'}, 113, "ticket site"),
        (
            "x --node n1",
            {"constraints": '<rsc_colocation id="c" rsc="a" with-rsc="x" score="-INFINITY"/>'},
            107,
            "stop a on n1",
        ),
        ("f", {"resources": DEVICE}, 64, "ha fencing drill f"),
    ],
)
def test_a_trial_is_planned_first(file, arguments, given, code, text):
    file.write_bytes(before := cib(**{"resources": primitive("a") + X, "history": PROBED, **given}))
    assert text in ha(f"resource try {arguments} --dry-run", code)
    assert file.read_bytes() == before


@pytest.mark.parametrize(("left_s", "down", "code"), [(600, [], 75), (-1, [], 0), (600, ["n2"], 0)])
def test_a_lock_counts_while_its_lease_and_its_node_last(file, left_s, down, code):
    tree = etree.fromstring(cib(resources=X, down=down))
    settings.put(tree[0], Lock(LOCK.id, "n2", 1, int(time.time()) + left_s), SETUP, "running")
    file.write_bytes(etree.tostring(tree))
    ha("resource start x", code)
    assert (b"ha-trial" in file.read_bytes()) == (b"on-fail" in file.read_bytes()) == bool(code)
