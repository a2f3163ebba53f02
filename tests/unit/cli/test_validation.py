# SPDX-License-Identifier: GPL-2.0-or-later
"""Validation against the agents: each kind of mistake is found, and valid configurations raise no alarm."""

from __future__ import annotations

import pytest
from lxml import etree

from ha.config.agents import Agent, AgentError, Catalog
from ha.config.validation.validator import validate

WEB = """<resource-agent><parameters>
  <parameter name="port" required="1"><content type="integer"/></parameter>
  <parameter name="config" required="1"><content default="/etc/web"/></parameter>
  <parameter name="listen" required="1"><deprecated><replaced-with name="port"/></deprecated></parameter>
  <parameter name="password"/></parameters>
  <actions><action name="monitor" timeout="20s" interval="10s"/></actions></resource-agent>"""
FENCE = """<resource-agent><parameters>
  <parameter name="action" required="1"/><parameter name="plug" required="1" obsoletes="port"/>
  <parameter name="ip" required="1" obsoletes="ipaddr"/><parameter name="ipaddr" required="1" deprecated="1"/>
  </parameters></resource-agent>"""
EMPTY = "<resource-agent/>"
INSTALLED = {
    Agent("ocf", "heartbeat", "web"): WEB,
    Agent("ocf", "other", "web"): WEB,
    Agent("ocf", "other", "ping"): EMPTY,
    Agent("ocf", "a", "twin"): EMPTY,
    Agent("ocf", "b", "twin"): EMPTY,
    Agent("ocf", "heartbeat", "broken"): "oops",
    Agent("stonith", "", "fence_pdu"): FENCE,
    Agent("systemd", "", "nginx"): EMPTY,
}


class FakeAgents:
    def __init__(self):
        self.reads = []

    def installed(self, agent_class):
        return [agent for agent in INSTALLED if agent.agent_class == agent_class]

    def has(self, agent):
        return agent in INSTALLED

    def script(self, agent):
        return "$OCF_RESKEY_hidden $OCF_RESKEY_CRM_meta_web_flavour $OCF_RESKEY_CRM_meta_clone_max"

    def stop_limit_ms(self, agent):
        return None

    def command_to_disable(self, agent):
        return ""

    def metadata_xml(self, agent):
        self.reads.append(agent)
        return INSTALLED[agent]


def pairs(tag, owner, values):
    inner = "".join(f'<nvpair id="{owner}-{name}" name="{name}" value="{value}"/>' for name, value in values.items())
    return f'<{tag} id="{owner}-{tag}">{inner}</{tag}>' if values else ""


def primitive(agent="ocf:heartbeat:web", params=None, meta=None, *, name="r", tag="primitive", more=""):
    agent_class, *provider, kind = agent.split(":")
    attributes = f'class="{agent_class}" type="{kind}"' + "".join(f' provider="{each}"' for each in provider)
    params = {"port": "80"} if params is None else params
    body = pairs("instance_attributes", name, params) + pairs("meta_attributes", name, meta or {}) + more
    return f'<{tag} id="{name}" {attributes}>{body}</{tag}>'


def configuration(resources="", constraints="", more="", nodes=("alpha",)):
    listed = "".join(f'<node id="{name}" uname="{name}"/>' for name in nodes)
    return etree.fromstring(
        f"<configuration><nodes>{listed}</nodes><resources>{resources}</resources>"
        f"<constraints>{constraints}</constraints>{more}</configuration>"
    )


def location(node, resource="r"):
    return f'<rsc_location id="l" rsc="{resource}" node="{node}" score="1"/>'


def options(values):
    return configuration(more=f"<crm_config>{pairs('cluster_property_set', 'c', values)}</crm_config>")


def operation_defaults(values):
    return configuration(more=f"<op_defaults>{pairs('meta_attributes', 'd', values)}</op_defaults>")


def no_effect(element, key):
    return ("warning", "no-effect", element, key, "")


def found(element, *arguments, **more):
    findings = validate(element, Catalog(FakeAgents()), *arguments, **more)
    return [(each.severity, each.kind, each.element, each.key, each.suggestion) for each in findings]


OP = '<operations><op id="o" name="monitor" interval="ten"/></operations>'
UNAME = """<rsc_location id="l" rsc="r">
<rule><expression attribute="#uname" operation="eq" value="alpah"/></rule></rsc_location>"""
PDU = "stonith:fence_pdu"
MISTAKES = {
    "agent": (configuration(primitive("ocf:heartbeat:wep")), ("error", "agent", "r", "type", "ocf:heartbeat:web")),
    "class": (configuration(primitive("lsb:nginx")), ("error", "agent", "r", "type", "systemd:nginx")),
    "parameter": (
        configuration(primitive(params={"port": 1, "pasword": 2})),
        ("error", "parameter", "r", "pasword", "password"),
    ),
    "required": (configuration(primitive(params={})), ("error", "missing-parameter", "r", "port", "")),
    "empty": (configuration(primitive(params={"port": ""})), ("error", "missing-parameter", "r", "port", "")),
    "unit": (configuration(primitive("systemd:nginx")), ("error", "parameter", "r", "port", "")),
    "common": (
        configuration(primitive(params={"port": 1, "trace_ra": 1})),
        ("warning", "parameter", "r", "trace_ra", ""),
    ),
    "undeclared": (
        configuration(primitive(params={"port": 1, "hidden": 1})),
        ("warning", "parameter", "r", "hidden", ""),
    ),
    "pcmk": (
        configuration(primitive(PDU, {"ip": 1, "pcmk_hostlist": "alpha"})),
        ("error", "parameter", "r", "pcmk_hostlist", "pcmk_host_list"),
    ),
    "meta": (configuration(primitive(meta={"clone_max": 1})), ("error", "meta", "r", "clone_max", "clone-max")),
    "own meta": (configuration(primitive(meta={"xyzzy": 1})), ("warning", "meta", "r", "xyzzy", "")),
    "role": (
        configuration(primitive(meta={"target-role": "Stoped"})),
        ("error", "value", "r", "target-role", "Stopped"),
    ),
    "duration": (configuration(primitive(more=OP)), ("error", "value", "o", "interval", "")),
    "option": (
        configuration(more=f"<crm_config>{pairs('cluster_property_set', 'c', {'stonith-enable': 1})}</crm_config>"),
        ("error", "option", "crm_config", "stonith-enable", "stonith-enabled"),
    ),
    "node": (configuration(primitive(), location("alpah")), ("error", "node", "l", "node", "alpha")),
    "node in a rule": (configuration(primitive(), UNAME), ("error", "node", "l", "value", "alpha")),
    "fence target": (
        configuration(primitive(PDU, {"ip": 1, "pcmk_host_map": "alpah:1"})),
        ("warning", "node", "r", "pcmk_host_map", "alpha"),
    ),
    "resource": (
        configuration(primitive(name="site"), location("alpha", "sitte")),
        ("error", "resource", "l", "rsc", "site"),
    ),
    "no effect: option": (options({"dc-deadtime": "20s"}), no_effect("crm_config", "dc-deadtime")),
    "no effect: overridden": (
        options({"stonith-timeout": 5, "fencing-timeout": 9}),
        no_effect("crm_config", "stonith-timeout"),
    ),
    "no effect: meta": (configuration(primitive(meta={"restart-type": "restart"})), no_effect("r", "restart-type")),
    "no effect: no clone": (configuration(primitive(meta={"clone-max": 2})), no_effect("r", "clone-max")),
    "no effect: no guest": (configuration(primitive(meta={"remote-port": 2})), no_effect("r", "remote-port")),
    "no effect: operation": (
        configuration(primitive(more=OP.replace('"ten"', '"10" requires="nothing"'))),
        no_effect("o", "requires"),
    ),
    "no effect: default": (operation_defaults({"requires": "quorum"}), no_effect("op_defaults", "requires")),
    "no effect: device": (
        configuration(primitive(PDU, {"ip": 1, "priority": 3})),
        no_effect("r", "priority"),
    ),
    "no effect: watchdog": (
        configuration(primitive("stonith:fence_watchdog", {"pcmk_hosts": "alpha"})),
        no_effect("r", "pcmk_hosts"),
    ),
    "metadata": (configuration(primitive("ocf:heartbeat:broken")), ("warning", "metadata", "r", "type", "")),
}


@pytest.mark.parametrize(("element", "expected"), MISTAKES.values(), ids=list(MISTAKES))
def test_a_mistake_is_found_and_is_only_a_warning_once_it_exists(element, expected):
    assert found(element) == [expected]
    assert found(element, element) == [("warning", *expected[1:])]
    stays_an_error = expected[1] in ("value", "resource")
    assert found(element, offline=True) == [("error" if stays_an_error else "warning", *expected[1:])]


BY_RULE = '<instance_attributes id="s"><rule id="x"/><nvpair id="p" name="port" value="1"/></instance_attributes>'
VALID = {
    "template": configuration(primitive(tag="template", name="t") + '<primitive id="r" template="t"/>'),
    "incomplete template": configuration(primitive(params={}, tag="template")),
    "rule": configuration(primitive(params={}, more=BY_RULE)),
    "id-ref": configuration(
        primitive(name="a") + primitive(params={}, more='<instance_attributes id-ref="a-instance_attributes"/>')
    ),
    "inherited": configuration(
        f'<group id="g">{pairs("instance_attributes", "g", {"port": 1})}{primitive(params={})}</group>'
    ),
    "secret": configuration(primitive(params={"port": "lrm://"})),
    "old name": configuration(primitive(params={"listen": 1}) + primitive(PDU, {"ipaddr": 1}, name="f")),
    "fence": configuration(primitive(PDU, {"ip": 1, "pcmk_host_list": "ALPHA", "pcmk_reboot_action": "off"})),
    "agent's meta": configuration(primitive(meta={"web-flavour": 1, "memory-max": "2G"})),
    "remote": configuration(
        primitive("ocf:pacemaker:remote", {"server": "x"}) + primitive(PDU, {"ip": 1, "pcmk_host_list": "r"}, name="f"),
        location("r"),
    ),
    "guest": configuration(primitive(meta={"remote-node": "guest"}), location("guest")),
    "bundle": configuration(
        f'<bundle id="b"><network control-port="3122"/>{primitive("ocf:heartbeat:inside")}</bundle>',
        location("b-0", "b"),
    ),
    "written by clients": operation_defaults({"record-pending": "true", "timeout": 600}),
    "written by agents": options({"hana_ha1_site_srHook_A": "SOK", "last-lrm-refresh": 1}),
    "description": configuration(primitive(meta={"description": "web"})),
    "in a clone": configuration(f'<clone id="c">{primitive(meta={"globally-unique": "false"})}</clone>'),
    "no nodes yet": configuration(primitive(), location("beta"), nodes=()),
}


@pytest.mark.parametrize("element", VALID.values(), ids=list(VALID))
def test_no_false_alarm(element):
    assert found(element) == []


def test_a_new_node_entry_must_be_a_member():
    before, after = configuration(), configuration(nodes=("alpha", "alpah"))
    assert found(after, before) == [("error", "node", "alpah", "uname", "alpha")]
    assert found(after, before, nodes=["alpah"]) == []


def test_a_changed_bad_value_is_a_new_mistake():
    before, after = (configuration(primitive(meta={"priority": value})) for value in ("high", "higher"))
    assert found(after, before) == [("error", "value", "r", "priority", "")]


def test_metadata_is_read_once():
    source = FakeAgents()
    element = configuration("".join(primitive(params={}, name=f"r{number}") for number in range(20)))
    assert len(validate(element, Catalog(source), element)) == 20
    assert source.reads == [Agent("ocf", "heartbeat", "web")]


@pytest.mark.parametrize(
    ("name", "full"),
    [("web", "ocf:heartbeat:web"), ("ping", "ocf:other:ping"), ("ocf:web", "ocf:heartbeat:web"),
     ("absent", "ocf:heartbeat:absent"), ("fence_x", "stonith:fence_x"), ("systemd:a@b:c", "systemd:a@b:c")],
)  # fmt: skip
def test_short_names(name, full):
    assert str(Catalog(FakeAgents()).resolve(name)) == full


@pytest.mark.parametrize(
    ("name", "words"), [("twin", "ocf:a:twin or ocf:b:twin"), ("other:web", "'ocf:other:web'"), ("ocf::x", "invalid")]
)
def test_bad_names(name, words):
    with pytest.raises(AgentError, match=words):
        Catalog(FakeAgents()).resolve(name)
