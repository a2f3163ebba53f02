# SPDX-License-Identifier: GPL-2.0-or-later
"""Remote nodes in the YAML form: `remote:` under a node is the connection resource."""

import pytest

from ha.config.form.export import export_data
from ha.config.form.writing import export_text
from tests.unit.form.samples import applied, as_written, cib_of, refusal, xml

CLUSTER = """
    nodes:
      n1: {}
      r1: {remote: {address: 192.0.2.11, port: 3122, reconnect-interval: 60s, monitor: 10s}}
      r2: {remote: {}, attributes: {rack: b}, utilization: {cpu: 4}}
      g1: {attributes: {rack: c}}
    fencing: {devices: {power: {agent: fence_x}}}
    resources:
      vm: {agent: "lsb:vm", meta: {remote-node: g1}}
"""
CONNECTION = 'class="ocf" provider="pacemaker" type="remote"'


def resources(cib):
    return cib.xpath("//resources/*/@id")


def test_a_remote_node_is_a_connection_and_has_an_entry_only_if_it_needs_one():
    cib = applied(CLUSTER)
    assert resources(cib) == ["power", "r1", "r2", "vm"]
    assert cib.xpath("//primitive[@provider='pacemaker'][@type='remote']/@id") == ["r1", "r2"]
    pairs = {each.get("name"): each.get("value") for each in cib.xpath("//primitive[@id='r1']//nvpair")}
    assert pairs == {"server": "192.0.2.11", "port": "3122", "reconnect_interval": "60s"}
    assert cib.xpath("//primitive[@type='remote']//op[@name='monitor']/@interval") == ["10s", "60s"]
    assert [(each.get("id"), each.get("type")) for each in cib.iter("node")] == [
        ("n1", None), ("r2", "remote"), ("g1", "remote"),
    ]  # fmt: skip


def test_the_export_has_remote_nodes_under_nodes():
    data = export_data(applied(CLUSTER))
    assert list(data["resources"]) == ["vm"]
    assert data["nodes"]["r1"] == {
        "remote": {
            "address": "192.0.2.11", "port": "3122", "reconnect-interval": "60s",
            "operations": [{"name": "monitor", "interval": "10s"}],
        }
    }  # fmt: skip
    assert list(data["nodes"]["r2"]) == ["remote", "attributes", "utilization"]


PARAMETERS = '<instance_attributes id="s{0}"><nvpair id="p{0}" name="{1}" value="1"/></instance_attributes>'
FOREIGN = {
    "an empty entry": f'<nodes><node id="r" uname="r" type="remote"/></nodes><resources><primitive id="r" {CONNECTION}/></resources>',  # noqa: E501
    "a member's name": f'<nodes><node id="1" uname="R"/></nodes><resources><primitive id="r" {CONNECTION}/></resources>',  # noqa: E501
    "after a resource": f'<resources><primitive id="a" class="lsb" type="a"/><primitive id="r" {CONNECTION}/></resources>',  # noqa: E501
    "two sets": f'<resources><primitive id="r" {CONNECTION}>{PARAMETERS.format(1, "server")}{PARAMETERS.format(2, "port")}</primitive></resources>',  # noqa: E501
    "addr": f'<resources><primitive id="r" {CONNECTION}>{PARAMETERS.format(1, "addr")}</primitive></resources>',
}


@pytest.mark.parametrize("cib", [applied(CLUSTER), *map(cib_of, FOREIGN.values())], ids=["own", *FOREIGN])
def test_applying_the_export_changes_nothing(cib):
    assert xml(applied(export_text(cib), cib)) == xml(cib)
    copy = as_written(export_text(cib))
    assert (export_data(copy), resources(copy)) == (export_data(cib), resources(cib))
    assert len(copy.findall(".//node")) == len(cib.findall(".//node"))


@pytest.mark.parametrize(
    ("text", "left", "entries"),
    [
        ("resources: {}", ["power", "r1", "r2"], ["n1", "r2", "g1"]),
        ("nodes: {n1: {}}", ["power", "r1", "r2", "vm"], ["n1", "r2", "g1"]),
        ("nodes: {r3: {remote: {}}}", ["power", "r1", "r2", "r3", "vm"], ["n1", "r2", "g1"]),
        ("{nodes: {r1: {remote: {}}}, resources: {}}", ["power", "r1"], ["n1"]),
        ("fencing: {devices: {b: {agent: fence_x}}}", ["b", "r1", "r2", "vm"], ["n1", "r2", "g1"]),
    ],
)
def test_only_a_file_with_nodes_and_resources_deletes_a_remote_node(text, left, entries):
    cib = applied(text, applied(CLUSTER))
    assert (resources(cib), cib.xpath("//node/@id")) == (left, entries)


def test_a_connection_may_move_between_the_two_sections():
    cib = applied("{nodes: {r1: {remote: {address: a, operations: []}}}, resources: {}}")
    as_resource = 'resources: {r1: {agent: "ocf:pacemaker:remote", params: {server: a}, operations: []}}'
    assert xml(applied(as_resource, cib)) == xml(cib)


@pytest.mark.parametrize(
    ("node", "message"),
    [
        ("{remote: {adress: a}}", "did you mean 'address'"),
        ("{remote: 192.0.2.11}", "expected settings such as {address: 192.0.2.11}"),
        ("{remote: {address: a, params: {server: b}}}", "write server only there"),
        ("{type: member, remote: {}}", "can only have the type remote"),
        ("{remote: {monitor: often}}", "invalid duration 'often'"),
    ],
)
def test_a_mistake_names_its_line(node, message):
    text = refusal(f"nodes:\n  r1: {node}")
    assert text.startswith("c.yaml:2") and message in text


def test_a_remote_node_and_a_resource_cannot_share_a_name():
    assert "the id 'r1' is already used" in refusal('{nodes: {r1: {remote: {}}}, resources: {r1: {agent: "lsb:a"}}}')


def test_the_acl_user_of_a_remote_node_has_its_name():
    cib = applied("{nodes: {r1: {remote: {}}}, acls: {roles: {host: {}}, users: {r1: [host]}}}")
    assert [each.tag for each in cib.xpath("//*[@id='r1']")] == ["primitive", "acl_target"]
    assert xml(applied(export_text(cib), cib)) == xml(cib)
