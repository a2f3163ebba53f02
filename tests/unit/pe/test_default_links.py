# SPDX-License-Identifier: GPL-2.0-or-later
"""An address requires its link without a setting, and that default changes nothing while no cable is pulled."""

from __future__ import annotations

import re

import pytest
from lxml import etree

from ha.client.status.carriers import carrier_findings
from ha.crm.model.configuration import read_configuration
from ha.pe.core import engine
from ha.pe.core.engine import schedule
from ha.pe.incremental.scheduler import IncrementalScheduler
from ha.pe.view import view_of
from tests.unit.pe.small_cib import DUMMY, NOW, absent, cib, primitive, running
from tests.unit.pe.test_required_links import DOWN, STICKY, UP, VIP, clone, cluster, location, places

IP = "192.0.2.100"
IPADDR2 = 'class="ocf" provider="heartbeat" type="IPaddr2"'


def address(meta=STICKY, parameter="ip", value=IP):
    block = f'<instance_attributes id="p"><nvpair id="p-1" name="{parameter}" value="{value}"/></instance_attributes>'
    return primitive("vip", meta=meta, parameters=block)


def with_agent(text, agent=IPADDR2):
    """Give vip this agent, in the configuration and in the history."""
    return re.sub(f'(id="vip") {DUMMY}', rf"\1 {agent}", text.decode()).encode()


def site(states, resources=None, constraints="", target=IP, agent=IPADDR2):
    reports = [state and f"eth0/{state}/{target}" for state in states]
    return with_agent(cluster(reports, resources or address(), constraints), agent)


def targets(text):
    return read_configuration(etree.fromstring(text)[0]).links.targets


def codes(text):
    return [each.code for each in carrier_findings(view_of(text, NOW))]


@pytest.mark.parametrize(
    ("agent", "parameter", "value", "target"),
    [
        (IPADDR2, "ip", IP, IP),
        (IPADDR2, "nic", "eth0", "eth0"),
        ('class="ocf" provider="heartbeat" type="IPaddr"', "ip", IP, IP),
        ('class="ocf" provider="heartbeat" type="Address"', "ip", IP, IP),
        ('class="ocf" provider="heartbeat" type="IPv6addr"', "ipv6addr", "2001:db8::5", "2001:db8::5"),
        ('class="heartbeat" type="IPaddr"', "1", f"{IP}/24", IP),
    ],
)
def test_an_address_leaves_a_pulled_cable(agent, parameter, value, target):
    text = site((DOWN, DOWN, UP), address(STICKY, parameter, value), target=target, agent=agent)
    assert targets(text) == (target,)
    assert places(text) == {"vip": "n3"}
    assert codes(text) == ["no-carrier", "no-carrier"]


def test_an_address_from_a_template_does_so_too():
    text = site((DOWN, DOWN, UP)).replace(
        f'<primitive id="vip" {IPADDR2}'.encode(), b'<primitive id="vip" template="t"'
    )
    text = text.replace(b"<resources>", f'<resources><template id="t" {IPADDR2}/>'.encode())
    assert targets(text) == (IP,) and places(text) == {"vip": "n3"}


@pytest.mark.parametrize(
    "text",
    [site((DOWN, DOWN, UP), address({"requires-link": "false", **STICKY})), site((DOWN, DOWN, UP), agent=DUMMY)],
    ids=["opted out", "no address"],
)
def test_other_resources_stay(text):
    assert targets(text) == () and places(text) == {"vip": "n1"} and codes(text) == []


@pytest.mark.parametrize("states", [("", "", ""), (DOWN, "", ""), ("", UP, UP), (DOWN, DOWN, DOWN)])
def test_the_address_stays_unless_another_node_reports_a_carrier_that_its_own_lacks(states):
    assert places(site(states)) == {"vip": "n1"}


def test_a_clone_loses_no_instance():
    assert places(site((DOWN, UP, UP), clone(address()))) == {"vip": "n1 n2 n3"}


def test_the_status_names_a_silent_node_only_if_another_reports_the_link():
    assert codes(site(("", "", ""))) == []
    assert codes(site((UP, UP, UP), target="eth1")) == []
    assert codes(site((UP, UP, ""))) == ["carrier-unknown"]


def test_a_routed_address_whose_link_only_its_holder_finds_can_be_moved(monkeypatch):
    runs, decide = [], engine.decide
    monkeypatch.setattr(engine, "decide", lambda *arguments: runs.append(decide(*arguments)))
    text = site((UP, "missing", "missing"), address(None), location("vip", "n2", "INFINITY"))
    assert places(text) == {"vip": "n2"}
    assert len(runs) == 1
    assert codes(text) == []


def test_the_incremental_scheduler_still_notices_a_missing_interface_that_was_named():
    others = "".join(primitive(f"r{number}", meta=STICKY) for number in range(6))
    root = etree.fromstring(cluster((UP, UP, UP), VIP + others))
    scheduler = IncrementalScheduler(root)
    assert b"vip_stop_0" not in scheduler.schedule(NOW).graph_xml
    pair = root.find(".//nvpair[@name='#carriers']")
    pair.set("value", "eth0/missing/eth0")
    scheduler.touch([root.find("status/node_state[@id='n1']")], [pair])
    assert b"vip_stop_0" in scheduler.schedule(NOW).graph_xml


@pytest.mark.parametrize("meta", [None, {"requires-link": "false"}])
def test_the_default_adds_no_stickiness_which_would_move_other_resources(meta):
    homes = {"a": "n1", "b": "n2", "vip": "n1"}
    history = [running(name, node) for name, node in homes.items()]
    history += [absent(name, {"n1", "n2"} - {node}) for name, node in homes.items()]
    reports = {node: {"#carriers": f"eth0/up/{IP}"} for node in ("n1", "n2")}
    text = with_agent(
        cib(resources=primitive("a") + primitive("b") + address(meta), history=history, transient=reports)
    )
    assert places(text) == homes
    assert [each.stickiness for each in schedule(text, NOW).cluster.resources] == [0, 0, 0]
