# SPDX-License-Identifier: GPL-2.0-or-later
"""An outlet that pcmk_host_map gives to two nodes is never switched, is reported, and is refused if it is new."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.client import nodes
from ha.client.errors import ClientError
from ha.client.fence_state.prediction import Fencer
from ha.config.agents import Catalog
from ha.config.validation.validator import validate
from ha.pe.view import view_of
from ha.stonith.model.device import Device
from ha.stonith.model.shared_outlets import shared_outlets
from tests.unit.cli.test_validation import FakeAgents, configuration, pairs
from tests.unit.stonith.test_device_tests import status
from tests.unit.stonith.world import World, primitive

NODES = ("n1", "n2", "n3")
SHARED = primitive("pdu", pcmk_host_map="n1:1;n2:2;n3:2")
REMOTE = '<primitive id="r1" class="ocf" provider="pacemaker" type="remote"/>'
GUEST_META = pairs("meta_attributes", "vm", {"remote-node": "g1"})
GUEST = f'<primitive id="vm" class="systemd" type="nginx">{GUEST_META}</primitive>'


@pytest.mark.parametrize(
    ("parameters", "expected"),
    [
        ({"pcmk_host_map": "n1:1;n2:2;n3:2"}, [("n2", "n3")]),
        ({"pcmk_host_map": "n1:1,2;N2=3,2;n3:4"}, [("n1", "n2")]),
        ({"pcmk_host_map": "n1:1;n2:1;n3:1"}, [("n1", "n2"), ("n1", "n3"), ("n2", "n3")]),
        ({"pcmk_host_map": "n3:n2", "pcmk_host_list": "n1 n2"}, [("n2", "n3")]),
        ({"pcmk_host_map": "n3:n2", "pcmk_host_check": "status"}, [("n2", "n3")]),
        ({"pcmk_host_map": "n3:n2"}, []),
        ({"pcmk_host_map": "n1:n2;n2:n1"}, []),
        ({"pcmk_host_map": "n1:1,2;n2:3,4;n3:5,5"}, []),
        ({"pcmk_host_map": "n1:1;n1.example.org:1"}, []),
        ({"pcmk_host_map": "n1:1;n2:1", "pcmk_host_argument": "none"}, []),
    ],
)
def test_which_nodes_share_an_outlet(parameters, expected):
    assert [each.nodes for each in shared_outlets(Device("pdu", "fence_apc", parameters), NODES)] == expected


@pytest.mark.parametrize("action", ["reboot", "off", "on"])
@pytest.mark.parametrize("target", ["n2", "n3"])
def test_a_shared_outlet_is_not_switched(target, action):
    world = World(SHARED)
    world.lose(target)
    world.nodes["n1"].fences(target, action)
    world.advance(5_000)
    (result,) = world.nodes["n1"].fenced()
    assert not result.ok and "gives n2 and n3 the outlet 2" in result.reason
    assert world.called() == []


def test_the_device_still_fences_the_other_nodes_and_another_device_takes_its_place():
    world = World(SHARED + primitive("spare", pcmk_host_list="n1 n2 n3"))
    world.nodes["n2"].fences("n1", key="a")
    world.advance(5_000)
    world.nodes["n2"].fences("n3", key="b")
    world.advance(5_000)
    assert world.called() == ["n2: pdu reboot n1", "n2: spare reboot n3"]


@pytest.mark.parametrize("name", ["plug", "port"])
def test_a_fixed_plug_is_not_switched_for_several_nodes(name):
    world = World(primitive("pdu", pcmk_host_map="n1:1;n2:2;n3:3", **{name: "1"}))
    world.nodes["n2"].fences("n3")
    world.advance(5_000)
    (result,) = world.nodes["n2"].fenced()
    assert f"{name} gives n1 and n3 the outlet 1" in result.reason and world.called() == []
    assert all(each.remedy.startswith(f"remove {name}") for each in status(world).findings if each.shared_outlet)


@pytest.mark.parametrize(
    "limit",
    [
        {"constraints": '<rsc_location id="l" rsc="pdu" node="n1" score="-INFINITY"/>'},
        {"topology": '<fencing-level id="l" index="1" target="n2" devices="spare"/>'},
    ],
)
def test_unless_it_is_used_for_only_one_of_them(limit):
    devices = primitive("pdu", pcmk_host_list="n1 n2", plug="1") + primitive("spare", pcmk_host_list="n2")
    world = World(devices, ("n1", "n2"), **limit)
    world.nodes["n2"].fences("n1")
    world.advance(5_000)
    assert world.called() == ["n2: pdu reboot n1"]


def test_a_node_with_a_shared_key_is_still_unfenced():
    meta = pairs("meta_attributes", "pdu", {"provides": "unfencing"})
    world = World(SHARED.replace("</primitive>", f"{meta}</primitive>"))
    world.nodes["n1"].fences("n3", "on")
    world.advance(5_000)
    assert world.called() == ["n1: pdu on n3"]


def test_the_drill_and_the_prediction_name_both_nodes():
    world = World(SHARED)
    assert [each.node for each in status(world).findings if each.shared_outlet] == ["n2", "n3"]
    fencer = Fencer(etree.fromstring(f"<cib>{world.configuration}</cib>"), 0)
    assert [node for node in NODES if fencer.obstacle(node, NODES, quorate=True)] == ["n2", "n3"]


def severities(host_map, before, more=""):
    def with_map(text, resources):
        return configuration(primitive("pdu", "fence_pdu", pcmk_host_map=text) + resources, nodes=NODES)

    findings = validate(with_map(host_map, more), Catalog(FakeAgents()), with_map(before, ""))
    return [each.severity for each in findings if each.kind == "conflict"]


def test_only_a_new_shared_outlet_is_refused():
    assert severities("n1:1;n2:2;n3:2", before="n1:1;n2:2;n3:3") == ["error"]
    assert severities("n1:1;n2:2;n3:2", before="n1:2;n2:2;n3:2") == ["warning"]
    assert severities("n1:2;n2:2;n3:3", before="n1:1;n2:2;n3:2") == ["error"]


def test_a_new_remote_node_counts_and_a_guest_does_not():
    assert severities("n1:1;r1:1", before="n1:1;r1:1", more=REMOTE) == ["error"]
    assert severities("n1:1;g1:1", before="n1:1", more=GUEST) == []


def test_the_vote_of_a_node_with_the_outlet_of_another_is_refused(monkeypatch):
    device = primitive("pdu", pcmk_host_map="n1:1;n2:1;n3:3;n4:3;n5:5")
    cib = f"<cib>{etree.tostring(configuration(device, nodes=NODES), encoding='unicode')}<status/></cib>"
    monkeypatch.setattr(nodes.cluster_layer, "is_corosync", lambda root: False)
    monkeypatch.setattr(nodes, "read_cluster", lambda root: view_of(cib.encode(), 0))
    with pytest.raises(ClientError, match="gives n3 and n4 the outlet 3"):
        nodes.check_addition(None, "N4")
    nodes.check_addition(None, "n5")
    nodes.check_addition(None, "n2")
