# SPDX-License-Identifier: GPL-2.0-or-later
"""The nodes on which the configuration lets a resource run."""

import pytest

from ha.pe.possible_nodes import possible_nodes
from ha.pe.view import view_of
from tests.unit.form.samples import applied, cib_of, xml

NODES = '<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>'
RESOURCES = """resources:
  a: {agent: IPaddr2}
  c: {agent: IPaddr2, clone: true}
  g: {group: [g1: {agent: IPaddr2}, g2: {agent: IPaddr2}]}
"""
OPT_IN = "options: {symmetric-cluster: false}\n"


def location(resource, node, score, more=""):
    return f"location: {{resource: {resource}, node: {node}, score: {score}, {more}}}"


def colocation(resource, primary, score):
    return f"colocation: {{resource: {resource}, with: {primary}, score: {score}}}"


def without_n2(*constraints, more=""):
    text = f"{RESOURCES}{more}constraints: [{', '.join(constraints)}]"
    possible = possible_nodes(view_of(xml(applied(text, cib_of(NODES))).encode(), 0))
    return " ".join(name for name, nodes in possible.items() if "n2" not in nodes)


@pytest.mark.parametrize(("constraints", "expected"), [
    ([location("a", "n1", "INFINITY")], ""),
    ([location("a", "n2", "-INFINITY")], "a"),
    ([location("a", "n1", 0, "resource-discovery: exclusive")], "a"),
    ([location("c", "n2", "-INFINITY")], "c"),
    ([location("c", "n2", "-INFINITY", "role: Promoted")], ""),
    ([location("g", "n2", "-INFINITY")], "g1 g2"),
    ([location("g1", "n2", "-INFINITY")], "g1 g2"),
    ([location("g2", "n2", "-INFINITY")], "g2"),
    ([location("c", "n2", "-INFINITY"), colocation("a", "g", "INFINITY"), colocation("g", "c", "INFINITY")],
     "a c g1 g2"),
    ([location("c", "n2", "-INFINITY"), colocation("a", "c", 100)], "c"),
    ([location("a", "n2", "-INFINITY"), colocation("a", "c", "INFINITY")], "a"),
])  # fmt: skip
def test_constraints_keep_resources_off_a_node(constraints, expected):
    assert without_n2(*constraints) == expected


def test_an_opt_in_cluster_allows_only_the_named_nodes():
    assert without_n2(location("g", "n2", 0), location("a", "n1", 5), more=OPT_IN) == "a c"
