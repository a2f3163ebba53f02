# SPDX-License-Identifier: GPL-2.0-or-later
"""The search for order cycles, compared with what the scheduler then does."""

from __future__ import annotations

import random

import pytest
from lxml import etree

from ha.client.check import cib as check
from ha.client.explanation import explain_cib
from ha.pe.core.engine import schedule
from ha.pe.explain.order_cycles import order_cycles
from ha.pe.model.action import OPTIONAL, RUNNABLE
from ha.pe.view import view_of


def primitive(name):
    return f'<primitive id="{name}" class="ocf" provider="heartbeat" type="Dummy"/>'


def meta(owner, name, value):
    return f'<meta_attributes id="{owner}-m"><nvpair id="{owner}-v" name="{name}" value="{value}"/></meta_attributes>'


RESOURCES = (
    f'{primitive("a")}{primitive("b")}{primitive("c")}<group id="g">{primitive("g1")}{primitive("g2")}</group>'
    f'<group id="u">{meta("u", "ordered", "false")}{primitive("u1")}{primitive("u2")}</group>'
    f'<clone id="k">{primitive("k1")}</clone><clone id="p">{meta("p", "promotable", "true")}{primitive("p1")}</clone>'
)


def cib(*orders):
    """Return the CIB of one node on which nothing runs. An order is "FIRST THEN [ATTRIBUTES]", or XML for its sets."""
    constraints = ""
    for number, order in enumerate(orders):
        if order.startswith("<"):
            constraints += f'<rsc_order id="o{number}">{order}</rsc_order>'
        else:
            first, then, *more = order.split()
            constraints += f'<rsc_order id="o{number}" first="{first}" then="{then}" {" ".join(more)}/>'
    return etree.fromstring(
        '<cib have-quorum="1" dc-uuid="1"><configuration><crm_config><cluster_property_set id="s">'
        '<nvpair id="f" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>'
        f'<nodes><node id="1" uname="n1"/></nodes><resources>{RESOURCES}</resources>'
        f'<constraints>{constraints}</constraints><tags><tag id="t"><obj_ref id="a"/><obj_ref id="b"/></tag></tags>'
        '</configuration><status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" '
        'expected="member"/></status></cib>'
    )


def resource_set(*names, more=""):
    members = "".join(f'<resource_ref id="{name}"/>' for name in names)
    return f'<resource_set id="set-{"-".join(names)}" {more}>{members}</resource_set>'


def cycles(*orders):
    return order_cycles(cib(*orders).find("configuration"))


@pytest.mark.parametrize(
    ("orders", "resources", "constraints"),
    [
        (("a b", "b a"), "a b", "o0 o1"),
        (("a b", "b g", "b c", "c a"), "a b c", "o0 o2 o3"),
        (('a b symmetrical="false"', 'b a symmetrical="false"'), "a b", "o0 o1"),
        (('a b first-action="stop" symmetrical="false"', "a b"), "a b", "o0 o1"),
        (("g2 g1",), "g1 g2", "o0"),
        (("g2 a", "a g1"), "a g1 g2", "o0 o1"),
        (("g a", "a g2"), "a g g2", "o0 o1"),
        (("k a", "a k"), "a k", "o0 o1"),
        (('p a first-action="promote" then-action="start"', "a p"), "a p", "o0 o1"),
        (("t c", "c b"), "b c", "o0 o1"),
        ((resource_set("a", "b", "c"), "c a"), "a b c", "o0 o1"),
        ((resource_set("a", "b", more='sequential="false" require-all="false"') + resource_set("c"), "c a"),
         "a c", "o0 o1"),
    ],
)  # fmt: skip
def test_a_cycle_is_named_once_with_its_resources_and_constraints(orders, resources, constraints):
    assert [(" ".join(each.resources), " ".join(each.constraints)) for each in cycles(*orders)] == [
        (resources, constraints)
    ]


@pytest.mark.parametrize(
    "orders",
    [
        (),
        ("a b", "b c", "a c"),
        ("a b", 'b a kind="Optional"'),
        ("a b", 'b a score="0"'),
        ("g1 a", "a g2"),
        ("u2 u1",),
        ('a b first-action="start" then-action="stop"',),
        ("p a", 'a p then-action="promote"'),
        ('a b symmetrical="false"', 'b a first-action="stop" symmetrical="false"'),
        ("a missing", "missing a"),
    ],
)
def test_orders_that_can_be_satisfied_are_no_cycle(orders):
    assert cycles(*orders) == []


def test_each_of_two_cycles_has_its_remedy():
    assert sorted(each.remedy for each in cycles("a b", "b a", "g2 g1")) == [
        "correct or delete it: ha constraint delete o2",
        "correct or delete one of them: ha constraint delete o1",
    ]


def running(tree):
    """Return the CIB with every resource running, and with the option that stops them all."""
    options = tree.find(".//cluster_property_set")
    etree.SubElement(options, "nvpair", id="stop", name="stop-all-resources", value="true")
    histories = etree.SubElement(etree.SubElement(tree.find(".//node_state"), "lrm", id="1"), "lrm_resources")
    for each in tree.iterfind(".//primitive"):
        start = {"id": "last", "operation": "start", "call-id": "1", "rc-code": "0", "op-status": "0", "interval": "0"}
        etree.SubElement(etree.SubElement(histories, "lrm_resource", each.attrib), "lrm_rsc_op", start)
    return tree


def is_stuck(tree, task):
    actions = [each for each in schedule(tree, 1000).cluster.actions if each.task == task and not each.has(OPTIONAL)]
    assert actions
    return any(each.resource.is_primitive and not each.has(RUNNABLE) for each in actions)


@pytest.mark.heavy
def test_there_is_a_cycle_exactly_if_the_scheduler_cannot_start_or_stop_everything():
    chance = random.Random(1)
    names = ["a", "b", "c", "g", "g1", "g2", "u", "u1", "u2", "k"]
    kinds = ["", "", "", 'kind="Optional"', 'symmetrical="false"']
    outcomes = []
    for _ in range(150):
        # The scheduler ignores a second constraint for the same pair, whatever its kind.
        pairs = dict.fromkeys(" ".join(chance.choices(names, k=2)) for _ in range(chance.randint(1, 4)))
        orders = [f"{pair} {chance.choice(kinds)}" for pair in pairs]
        outcomes.append(is_stuck(cib(*orders), "start") or is_stuck(running(cib(*orders)), "stop"))
        assert bool(cycles(*orders)) == outcomes[-1], orders
    assert 30 < sum(outcomes) < 120


def test_explain_and_the_configuration_check_name_the_cycle():
    text = etree.tostring(running(cib("a g2", "g1 c", "g a")))
    cause = explain_cib(text, "g1", None, 1000).causes[0]
    assert cause.text == (
        "the order constraints o0, o2 form a cycle: the actions of a, g, g2 wait for each other, so a start, stop or "
        "move may never happen"
    )
    assert [(each.weight, each.what) for each in check.cycles(view_of(text, 1000))] == [("error", cause.text)]
    assert not any("cycle" in each.text for each in explain_cib(text, "b", None, 1000).causes)
