# SPDX-License-Identifier: GPL-2.0-or-later
"""crm_mon's options and output forms, as Pacemaker's clients use them."""

import pytest
from lxml import etree

from ha.cli.compat import crm_mon
from ha.cli.render.monitor.fences import Fences
from ha.cli.render.monitor.sections import ALL, DEFAULT, chosen
from ha.stonith.msg import FenceEvent
from tests.unit.cli.two_nodes import cib, history, primitive

WEB_ON_N1 = cib(primitive("web") + primitive("idle"), on_n1=history("web", "start"))


@pytest.fixture
def show(short_path, monkeypatch, capsys):
    monkeypatch.setenv("HA_ROOT", str(short_path))
    monkeypatch.setenv("CIB_file", "overridden by --xml-file")

    def run(text, *arguments):
        (short_path / "cib.xml").write_text(text)
        assert crm_mon.main([*arguments, "--xml-file", str(short_path / "cib.xml")]) == 0
        out = capsys.readouterr().out
        return etree.fromstring(out) if out.startswith("<") else out

    return run


@pytest.mark.parametrize(
    ("value", "warning"),
    [("0", ": Connectivity is lost"), ("100", ": Connectivity is degraded (Expected=200)"), ("200", "")],
)
def test_the_attribute_of_a_ping_resource_is_evaluated(show, value, warning):
    ping = primitive("p", "ping", {"name": "gateways", "host_list": "a  b", "multiplier": "100"})
    text = cib(
        f'<clone id="c">{ping}</clone>',
        on_n1=history("p", "start", agent="ping"),
        attributes={"gateways": value, "other": "0"},
    )
    lines = [" ".join(line.split()) for line in show(text, "-A").splitlines()]
    assert f"* gateways : {value} {warning}".strip() in lines
    assert "* other : 0" in lines
    assert [each.get("expected") for each in show(text, "--output-as=xml").iter("attribute")] == ["200", None]


@pytest.mark.parametrize("arguments", [(), ("-R",), ("-n",), ("--output-as=html",)])
def test_control_characters_are_escaped_in_text_and_exact_in_xml(show, short_path, arguments):
    odd = "a\n\t\x9b\u202eb"
    text = cib(primitive("web"), on_n1=history("web", "start", rc=1, reason=odd), attributes={"note": odd})
    show(text, "-A", *arguments, "--output-to", str(short_path / "out"))
    assert (short_path / "out").read_text().count(r"a\n\t\x9b\u202eb") == 2
    assert show(text, "--output-as=xml").xpath("//attribute/@value | //failure/@exitreason") == [odd, odd]


def test_as_xml_is_the_legacy_document(show):
    root = show(WEB_ON_N1, "--as-xml")
    assert root.tag == "crm_mon"
    assert root.get("version")
    assert [each.tag for each in root] == ["summary", "nodes", "resources", "node_history"]


def test_group_by_node_nests_resources_in_xml(show):
    root = show(WEB_ON_N1, "--output-as=xml", "-n")
    assert root.xpath("nodes/node[@name='N1']/resource/@id") == ["web"]
    assert root.xpath("resources/resource/@id") == ["idle"]


def test_quiet_leaves_out_only_the_times(show):
    tags = [each.tag for each in show(WEB_ON_N1, "--output-as=xml", "-Q").find("summary")]
    assert tags == ["stack", "current_dc", "nodes_configured", "resources_configured", "cluster_options"]


@pytest.mark.parametrize(
    ("arguments", "nodes"),
    [(("--node=n1",), ["N1"]), (("--node=N2",), ["n2"]), (("--node=*",), ["N1", "n2"]), (("--resource=b",), ["n2"])],
)
def test_filters_apply_to_failures_in_xml(show, arguments, nodes):
    text = cib(primitive("a") + primitive("b"), on_n1=history("a", "start", rc=1), on_n2=history("b", "start", rc=1))
    assert show(text, "--output-as=xml", *arguments).xpath("//failure/@node") == nodes


def test_one_part_of_a_bundle_can_be_selected(show):
    text = cib('<bundle id="b"><podman image="i" replicas="2"/><network ip-range-start="192.0.2.1"/></bundle>')
    assert show(text, "--output-as=xml", "--resource=b-podman-1").xpath("//replica/resource/@id") == ["b-podman-1"]


@pytest.mark.parametrize(
    ("changes", "parts"),
    [([(True, "none,Tickets,defaults")], DEFAULT | {"tickets"}), ([(False, "none")], ALL)],
)
def test_keywords_that_select_several_sections(changes, parts):
    assert chosen(DEFAULT, changes)[0] == parts


@pytest.mark.parametrize(
    ("parts", "targets"),
    [(DEFAULT, ["f", "p"]), ({"fencing-succeeded"}, ["s"]), ({"fencing-pending"}, ["p"]), ({"nodes"}, [])],
)
def test_fencing_sections_select_events(parts, targets):
    states = ("failed", "success", "pending")
    fences = Fences([FenceEvent(state[0], "off", "crmd", "n1", "ipmi", "n1", state, 1) for state in states])
    assert [line.split()[3] for line in fences.lines(frozenset(parts)) if "*" in line] == targets
    root = etree.Element("result")
    fences.append_to(root, frozenset(parts))
    assert root.xpath("//fence_event/@target") == targets


def test_brief_counts_an_unmanaged_resource_on_an_offline_node(show):
    text = cib(primitive("web", meta={"is-managed": "false"}), on_n2=history("web", "start"))
    offline = text.replace('"n2" in_ccm="true" crmd="online"', '"n2" in_ccm="false" crmd="offline"')
    offline = offline.replace('"stonith-enabled" value="false"', '"stonith-enabled" value="true"')
    offline = offline.replace('"offline" join="member" expected="member"', '"offline" join="down" expected="down"')
    assert "1\t(ocf:test:Dummy):\tActive n2" in show(offline, "--brief")


def test_a_node_pending_recovery_is_not_in_maintenance(show):
    text = cib(primitive("web"), on_n2=history("web", "start"), n2_state='awaited="true"')
    lines = show(text)
    assert "Node n2: OFFLINE (pending recovery)" in lines
    assert "Started n2 (pending recovery)" in lines
    root = show(text, "--output-as=xml")
    assert root.xpath("nodes/node[@name='n2']/@maintenance | resources/resource/@managed") == ["false", "true"]


def test_a_ticket_that_was_never_granted_is_revoked_and_freezes_its_resource(show):
    needs = '<rsc_ticket id="t" rsc="web" ticket="site" loss-policy="freeze"/>'
    text = cib(primitive("web"), on_n1=history("web", "start"), constraints=needs)
    root = show(text, "--output-as=xml")
    assert root.xpath("tickets/ticket[@id='site']/@status") == ["revoked"]
    assert root.xpath("resources/resource/@blocked") == ["true"]
    assert "* site: revoked" in " ".join(show(text, "--tickets").split())
