# SPDX-License-Identifier: GPL-2.0-or-later
"""Conversion of real-world files: their encodings, upper-case names, and error messages with line numbers."""

from __future__ import annotations

import bz2

import pytest
from click.testing import CliRunner
from lxml import etree

from ha.cli.ha.convert import convert
from ha.config.convert import corosync, haresources, node_attributes, older_cib, pacemaker
from ha.config.convert.model import ConversionError

NODES = "nodelist {\n node {\n name: a\n ring0_addr: 192.0.2.1\n }\n node {\n name: b\n ring0_addr: 192.0.2.2\n }\n}\n"
HA_CF = "ucast eth0 192.0.2.1\nucast eth0 192.0.2.2\nnode alpha beta\n"


def on_disk(resources="", rest="<constraints/>", options="", head='validate-with="pacemaker-3.9"'):
    """Return a cib.xml as Pacemaker writes it: without a status section. Its resources are on line 4."""
    return f"""<cib admin_epoch="0" epoch="1" num_updates="0" {head}><configuration>
        <crm_config><cluster_property_set id="o">{options}</cluster_property_set></crm_config>
        <nodes><node id="1" uname="N1"/><node id="2" uname="N2"/><node id="Far" uname="Far" type="remote"/></nodes>
        <resources>{resources}</resources>{rest}</configuration></cib>"""


def converted(text):
    made = older_cib.convert(("cib.xml", text.encode()))
    return etree.fromstring(made.files["cib.xml"]), "\n".join(f"{r.what} ({r.advice})" for r in made.remarks)


def primitive(agent, **parameters):
    pairs = "".join(f'<nvpair id="p-{name}" name="{name}" value="{value}"/>' for name, value in parameters.items())
    return f'<primitive id="p" {agent}><instance_attributes id="i">{pairs}</instance_attributes></primitive>'


def pairs(root, path):
    return {pair.get("name"): pair.get("value") for pair in root.iterfind(f".//{path}/nvpair")}


@pytest.mark.parametrize(
    "save",
    [
        lambda text: bz2.compress(text.encode()),
        lambda text: f'<?xml version="1.0" encoding="ISO-8859-1"?>\n{text}'.encode("latin-1"),
        lambda text: f'<?xml version="1.0"?>\n<!DOCTYPE cib SYSTEM "crm.dtd">\n{text}'.encode(),
        lambda text: f"<!DOCTYPE cib [\n<!ELEMENT cib ANY>\n]>{text}".encode("utf-16"),
    ],
)
@pytest.mark.parametrize("conversion", [older_cib.convert, pacemaker.convert])
def test_a_cib_converts_in_any_form_in_which_it_is_saved(save, conversion):
    text = on_disk('<primitive id="p" class="lsb" type="x" description="für"/>')
    assert conversion(("c", save(text))).files == conversion(("c", text.encode())).files


def test_an_entity_is_never_expanded():
    text = '<!DOCTYPE cib [<!ENTITY e "x">]>' + on_disk('<primitive id="p" class="lsb" type="&e;"/>')
    with pytest.raises(ConversionError, match=r"cib\.xml:4: "):
        converted(text)


@pytest.mark.parametrize("conversion", [older_cib.convert, pacemaker.convert])
def test_a_refusal_names_the_line_in_the_users_file(conversion):
    with pytest.raises(ConversionError, match=r'^cib\.xml:6: <primitive id="p">: lacks'):
        conversion(("cib.xml", ('<!DOCTYPE cib\nSYSTEM "x">\n' + on_disk('<primitive id="p"/>')).encode()))


def test_a_cib_without_a_schema_keeps_current_defaults_and_agent_properties():
    root, _ = converted(on_disk(options='<nvpair id="x" name="p_mysql_REPL_INFO" value="1"/>', head=""))
    assert pairs(root, "cluster_property_set") == {"p_mysql_REPL_INFO": "1"}


@pytest.mark.parametrize(("feature_set", "meta"), [("3.0.14", {"target-role": "Stopped"}), ("3.1.0", {})])
def test_pacemaker_1_read_meta_attributes_from_parameters(feature_set, meta):
    resource = primitive('class="lsb" type="x"', **{"target-role": "Stopped"})
    root, _ = converted(on_disk(resource, head=f'validate-with="pacemaker-1.2" crm_feature_set="{feature_set}"'))
    assert pairs(root, "meta_attributes") == meta
    assert pairs(root, "instance_attributes") == {"target-role": "Stopped"}


def test_cluster_nodes_are_in_lower_case_wherever_they_are_named():
    rest = """<constraints><rsc_location id="a" rsc="p" node="N1" score="1"/>
        <rsc_location id="b" rsc="p" node="Far" score="1"/><rsc_location id="c" rsc="p"><rule id="r" score="1">
        <expression id="e" attribute="#uname" operation="eq" value="N2"/></rule></rsc_location></constraints>
        <fencing-topology><fencing-level id="l" index="1" target="N2" devices="p"/></fencing-topology>"""
    root, remarks = converted(on_disk(primitive('class="lsb" type="x"', node_list="N1 N2"), rest))
    assert root.xpath("//@uname | //@node | //expression/@value | //@target") == [
        "n1", "n2", "Far", "n1", "Far", "n2", "n2",
    ]  # fmt: skip
    assert pairs(root, "instance_attributes") == {"node_list": "N1 N2"}
    assert "renamed to n1" in remarks
    assert "parameter node_list still has N1, N2" in remarks


@pytest.mark.parametrize(
    ("parameters", "host_map", "is_reported"),
    [
        ({"pcmk_host_list": "N1"}, "n1:N1", True),
        ({"pcmk_host_list": "N1,N2", "pcmk_host_map": "N1:7"}, "N1:7;n2:N2", True),
        ({"pcmk_host_list": "N1", "plug": "3"}, None, False),
        ({"pcmk_host_map": "N1:7"}, "N1:7", False),
        ({}, None, True),
    ],
)
def test_a_fence_device_gets_the_same_outlets_as_before(parameters, host_map, is_reported):
    root, remarks = converted(on_disk(primitive('class="stonith" type="fence_x"', **parameters)))
    assert pairs(root, "instance_attributes").get("pcmk_host_map") == host_map
    assert ("pcmk_host_map" in remarks) == is_reported


def test_node_names_in_the_other_conversions():
    assert '<node id="7"' in pacemaker.convert(("c", on_disk().encode()), {"n1": "7"}).files["cib.xml"]
    status = """<status><node_state id="1" uname="N1"><transient_attributes id="1"><instance_attributes id="s">
        <attributes><nvpair id="a" name="pingd" value="1"/></attributes>
        </instance_attributes></transient_attributes></node_state></status></cib>"""
    script = node_attributes.convert(("c", on_disk().replace("</cib>", status).encode())).files["attributes.sh"]
    assert script.endswith("attrd_updater --node n1 --name pingd --update=1\n")


@pytest.mark.parametrize(
    ("text", "problems"),
    [
        (NODES.replace("name: b", "name: b old"), ["c:7: invalid node name 'b old'"]),
        (NODES.replace("name: b", "name: A"), ["c:7: node a is listed twice"]),
        (NODES.replace("name: a", "").replace("name: b", ""), ["c:2: a node without", "c:6: a node without"]),
        (NODES + "totem {\ninterface {\nmcastport: 99999\n}\n}\n", ["c:13: udpport: "]),
        (NODES + "logging {\nsyslog_facility: local0 x\n}\n", ["c:12: invalid value 'local0 x'"]),
    ],
)
def test_only_real_errors_in_corosync_conf_are_reported(text, problems):
    with pytest.raises(ConversionError) as caught:
        corosync.convert(("c", text))
    assert len(caught.value.problems) == len(problems)
    assert all(map(str.startswith, caught.value.problems, problems)), caught.value.problems


def test_settings_of_corosync_that_change_nothing_are_not_lost():
    usual = """compatibility: whitetank\ntotem {\ncluster_name: Web Cluster\nthreads: 0\ntoken: 2000 # ms\n}
        logging {\ndebug: off\nlogger_subsys {\nsubsys: QUORUM\ndebug: off\n}\n}\namf {\nmode: disabled\n}\n"""
    made = corosync.convert(("c", usual + NODES))
    assert made.complete
    assert {"cluster Web_Cluster", "deadtime 2000ms"} <= set(made.files["ha.cf"].split("\n"))
    assert not corosync.convert(("c", usual.replace("debug: off", "debug: on") + NODES)).complete


def test_a_character_that_xml_cannot_hold_is_refused_with_its_line():
    with pytest.raises(ConversionError, match=r"^h:2: invalid character '\\x1b'"):
        haresources.convert(("h", "alpha apache\nbeta MailTo::root\x1b[A\n"), ("ha.cf", HA_CF))


def test_duplicate_ids_from_haresources_are_numbered():
    made = haresources.convert(("h", "alpha x\nalpha x_home group_1 x-monitor\n"), ("ha.cf", HA_CF))
    identities = etree.fromstring(made.files["cib.xml"]).xpath("//@id")
    assert len(identities) == len(set(identities))


def test_the_command_reads_saved_text_and_escapes_what_it_reports(tmp_path):
    path = tmp_path / "corosync.conf"
    path.write_bytes(b"\xef\xbb\xbf# \xbc\xaf\xc8\xba\r\ntotem {\r\njoin: \x1b[2J\r\n}\r\n" + NODES.encode())
    result = CliRunner().invoke(convert, ["corosync", str(path)])
    assert "node b\n" in result.stdout
    assert f"lost: {path}:3: totem.join: \\x1b[2J" in result.stderr


def test_an_empty_haresources_gets_a_remark():
    assert "lists no resources" in " ".join(r.what for r in haresources.convert(("h", ""), ("ha.cf", HA_CF)).remarks)


def test_sections_that_pacemaker_requires_are_added():
    assert "<constraints/>" in pacemaker.convert(("c", on_disk(rest="").encode())).files["cib.xml"]


@pytest.mark.parametrize(
    ("stack", "fencing", "policy", "remark"),
    [
        ("Heartbeat", "false", "ignore", "set no-quorum-policy=ignore"),
        ("Heartbeat", "true", "stop", ""),
        ("corosync", "false", "stop", "does not take over"),
    ],
)
def test_the_survivor_of_two_nodes_without_fencing(stack, fencing, policy, remark):
    given = {"cluster-infrastructure": stack, "stonith-enabled": fencing, "no-quorum-policy": "stop"}
    options = "".join(f'<nvpair id="{name}" name="{name}" value="{value}"/>' for name, value in given.items())
    root, remarks = converted(on_disk(options=options))
    assert pairs(root, "cluster_property_set")["no-quorum-policy"] == policy
    assert remark in remarks if remark else "quorum" not in remarks


@pytest.mark.parametrize(
    ("line", "policy"), [("", "ignore"), ("stonith_host * x y\n", "stop"), ("tie_breaker lease /srv/lease\n", "stop")]
)
def test_haresources_without_fencing_still_fails_over(line, policy):
    made = haresources.convert(("h", "alpha apache\n"), ("ha.cf", HA_CF + line))
    assert pairs(etree.fromstring(made.files["cib.xml"]), "cluster_property_set")["no-quorum-policy"] == policy


def test_lines_without_a_value_are_skipped_as_heartbeat_skips_them():
    made = haresources.convert(("h", "alpha apache\nbeta\n"), ("ha.cf", HA_CF + "deadtime\n"))
    assert made.files["cib.xml"].count("<primitive") == 1
    assert "deadtime 30000ms\n" in made.files["ha.cf"]
