# SPDX-License-Identifier: GPL-2.0-or-later
"""On which nodes only the cluster may start a unit."""

import pytest

from ha.pe.unit_rules import UnitRules
from tests.unit.pe.small_cib import DUMMY, NOW, cib, primitive

NODES = ("n1", "n2", "n3")


def unit(name="web", agent_class="systemd", **meta):
    return primitive(name, meta=meta).replace(DUMMY, f'class="{agent_class}" type="{name}"')


def clone(limit):
    meta = f'<meta_attributes id="m"><nvpair id="x" name="clone-max" value="{limit}"/></meta_attributes>'
    return f'<clone id="c">{meta}{unit()}</clone>'


def location(node="n3", score="-INFINITY", name="l", more=""):
    return f'<rsc_location id="{name}" rsc="web" node="{node}" score="{score}" {more}/>'


def ruled(attribute, operation, value="n3", score="-INFINITY", more=""):
    test = f'<expression id="e" attribute="{attribute}" operation="{operation}" value="{value}"/>'
    return f'<rsc_location id="l" rsc="web"><rule id="r" score="{score}">{test}{more}</rule></rsc_location>'


def rules(resources=None, **contents):
    return UnitRules().of(cib(nodes=NODES, resources=resources or unit(), **contents), NOW)


WITH_OTHER = '<rsc_colocation id="with" rsc="c" with-rsc="{}" score="INFINITY"/>'
UNTIL = '<date_expression id="d" operation="lt" end="2999-01-01"/>'


@pytest.mark.parametrize(
    ("constraints", "nodes"),
    [
        ("", NODES),
        (location(), NODES[:2]),
        (ruled("#uname", "eq"), NODES[:2]),
        (location(name="cli-ban-web-on-n3"), NODES),
        (location(name="cli-ban-web-on-n3", more='resource-discovery="never"'), NODES[:2]),
        (location(score="INFINITY"), NODES),
        (ruled("#uname", "eq", more=UNTIL), NODES),
        (ruled("pingd", "not_defined"), NODES),
    ],
)
def test_only_a_ban_for_good_leaves_a_node_to_the_operator(constraints, nodes):
    assert [each.guarded_on for each in rules(constraints=constraints)] == [nodes]


@pytest.mark.parametrize(
    ("constraints", "nodes"),
    [
        (location("n1", "0") + location("n1", name="cli-ban-web-on-n1"), ("n1",)),
        (ruled("site", "eq", "north", score="10"), NODES),
    ],
)
def test_an_opt_in_cluster_guards_each_node_that_may_be_admitted(constraints, nodes):
    found = rules(constraints=constraints, options={"symmetric-cluster": "false"})
    assert [each.guarded_on for each in found] == [nodes]


@pytest.mark.parametrize(
    ("resources", "constraints", "nodes"),
    [
        (clone(3), "", ()),
        (clone(2), "", NODES),
        (clone(3) + primitive("address"), WITH_OTHER.format("address"), NODES),
        (clone(3) + f'<clone id="disks">{primitive("disk")}</clone>', WITH_OTHER.format("disks"), ()),
        (clone(2), location().replace('"web"', '"c"'), ()),
        (unit() + unit("script", "lsb"), location("n2", name="a") + location(), ("n1",)),
    ],
)
def test_a_clone_with_an_instance_for_each_of_its_nodes_has_no_guard(resources, constraints, nodes):
    first, *scripts = rules(resources, constraints=constraints)
    assert first.guarded_on == nodes and not any(each.guarded_on for each in scripts)


@pytest.mark.parametrize(
    ("resources", "options", "nodes"),
    [(unit(), {}, ()), (unit(), {"maintenance-mode": "true"}, NODES), (unit(**{"is-managed": "false"}), {}, NODES)],
)
def test_a_unit_is_unmanaged_by_its_configuration(resources, options, nodes):
    assert [each.unmanaged_on for each in rules(resources, options=options)] == [nodes]


@pytest.mark.parametrize(("role", "nodes"), [("Stopped", ("n2",)), ("Started", ())])
def test_a_node_in_maintenance_leaves_only_a_disabled_unit_to_the_operator(role, nodes):
    setting = '<instance_attributes id="a"><nvpair id="b" name="maintenance" value="true"/></instance_attributes>'
    text = cib(resources=unit(**{"target-role": role})).replace(
        b'uname="n2"/>', f'uname="n2">{setting}</node>'.encode()
    )
    assert [each.unmanaged_on for each in UnitRules().of(text, NOW)] == [nodes]


def test_the_rules_follow_a_change_of_the_configuration():
    kept = UnitRules()
    texts = (cib(resources=each) for each in (unit(), unit("other"), primitive("plain")))
    assert [[rule.resource_id for rule in kept.of(text, NOW)] for text in texts] == [["web"], ["other"], []]
