# SPDX-License-Identifier: GPL-2.0-or-later
"""A running cluster has one entry for each node, in lower case, however the name was written."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.cib.language.ids import derive_id
from ha.cib.model import validated_write
from ha.cib.model.document import Document
from ha.cib.msg import Write
from ha.cib.schema import load as load_schema
from tests.unit.cib.world import World


def attributes(set_id, **values):
    pairs = "".join(f'<nvpair id="{set_id}-{name}" name="{name}" value="{value}"/>' for name, value in values.items())
    return f'<instance_attributes id="{set_id}">{pairs}</instance_attributes>'


def write(world, scope, xml):
    order = Write(request_id="", operation="modify", scope=scope, xml=f"<{scope}>{xml}</{scope}>", allow_create=True)
    request = world.write("n1", order)
    world.settle()
    assert world.nodes["n1"].written(request).outcome == "committed"


def cluster():
    world = World("n1", "n2")
    world.view("n1", "n2")
    world.settle()
    return world


def entries(world, path):
    """Return the entries at `path` on n2, which received them as a diff."""
    assert len(world.digests()) == 1
    root = etree.fromstring(world.nodes["n2"].core._replica.head.to_bytes())
    return [
        (entry.get("id"), entry.get("uname"), {pair.get("name"): pair.get("value") for pair in entry.iter("nvpair")})
        for entry in root.iterfind(path)
    ]


def test_cluster_node_names_are_lowercased_and_remote_node_names_are_not():
    world = cluster()
    write(world, "nodes", '<node id="1" uname="N1"/><node id="Far" uname="Far" type="remote"/>')
    write(world, "status", '<node_state id="1" uname="N1"/><node_state id="Far" uname="Far" remote_node="true"/>')
    expected = [("1", "n1", {}), ("Far", "Far", {})]
    assert entries(world, "configuration/nodes/node") == expected
    assert entries(world, "status/node_state") == expected


def test_a_second_spelling_is_merged_into_the_running_node():
    world = cluster()
    write(world, "nodes", f'<node id="4" uname="n1">{attributes("a", rack="new")}</node>')
    write(world, "nodes", f'<node id="1" uname="N1">{attributes("b", rack="old", site="x")}</node>')
    assert entries(world, "configuration/nodes/node") == [("4", "n1", {"rack": "new", "site": "x"})]


def test_entries_that_release_0_1_0_stored_twice_are_merged_by_the_next_primary(monkeypatch):
    world = cluster()
    with monkeypatch.context() as release:
        release.setattr(validated_write, "fold_node_names", lambda transaction: None)
        write(world, "nodes", f'<node id="1" uname="N1">{attributes("b", site="x")}</node><node id="4" uname="n1"/>')
        write(world, "status", '<node_state id="1" uname="N1"/><node_state id="4" uname="n1"/>')
    assert len(entries(world, "configuration/nodes/node")) == 2
    world.restart("n1", power=True)
    world.view("n1", "n2")
    world.settle()
    assert entries(world, "configuration/nodes/node") == [("4", "n1", {"site": "x"})]
    assert entries(world, "status/node_state") == [("4", "n1", {})]


def test_a_cib_file_keeps_the_case_of_node_names():
    document = Document.empty()
    order = Write(request_id="r", operation="create", scope="nodes", xml='<node id="1" uname="N1"/>')
    validated_write.apply_write(document, order, load_schema())
    assert document.root.find(".//node").get("uname") == "N1"


@pytest.mark.parametrize(
    ("parts", "expected"),
    [
        (("nodes-1", "#health-site"), "nodes-1-.health-site"),
        (("status-1", "master-db:0"), "status-1-master-db.0"),
        (("1", "a b"), "_1-a.b"),
        (("größe", "状态"), "größe-状态"),
        (("m²", "\u00a0\udcff"), "m.-.."),
    ],
)
def test_a_derived_id_is_valid(parts, expected):
    assert derive_id(*parts) == expected
