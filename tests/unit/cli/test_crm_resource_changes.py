# SPDX-License-Identifier: GPL-2.0-or-later
"""Where crm_resource writes attributes and constraints, and what its queries answer, as in Pacemaker 2.1.5."""

import shlex
import time

import pytest
from lxml import etree

from ha.cli.compat import crm_resource
from tests.unit.cli.two_nodes import cib, history, pairs, primitive

RESOURCES = (
    primitive("web", meta={"target-role": "Started"})
    + primitive("app")
    + f'<clone id="c">{pairs("instance_attributes", "c", {"shared": "yes"})}{primitive("p")}</clone>'
    + f'<group id="g">{primitive("one", meta={"is-managed": "true"})}{primitive("two")}</group>'
)
COLOCATION = '<rsc_colocation id="together" rsc="app" with-rsc="web" score="INFINITY"/>'
AGENT = '#!/bin/sh\nprintf "$1 $OCF_RESKEY_a $OCF_CHECK_LEVEL\\033"\necho oops >&2\nexit 7\n'


class Tool:
    def __init__(self, path, capsys):
        self.path = path
        self._capsys = capsys

    def __call__(self, line, code=0):
        assert crm_resource.main(shlex.split(line)) == code
        return self._capsys.readouterr().out

    def find(self, xpath):
        return etree.parse(self.path).xpath(xpath)


@pytest.fixture
def tool(short_path, monkeypatch, capsys):
    path = short_path / "cib.xml"
    on_n1 = history("web", "monitor", "start") + history("p", "start")
    on_n2 = history("web", "start", "stop") + history("p", "start")
    path.write_text(cib(RESOURCES, on_n1=on_n1, on_n2=on_n2, constraints=COLOCATION))
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("HA_ROOT", str(short_path))
    agent = short_path / "usr/lib/ocf/resource.d/test/Dummy"
    agent.parent.mkdir(parents=True)
    agent.write_text(AGENT)
    agent.chmod(0o755)
    return Tool(path, capsys)


@pytest.mark.parametrize(
    ("lines", "holders"),
    [
        (["-r p"], ["c"]),
        (["-r p --force"], ["p"]),
        (["-r p --force -v true", "-r c"], ["p"]),
        (["-r g"], ["g", "one"]),
        (["-r g --force"], ["g"]),
        (["-r web --recursive"], ["web", "app"]),
    ],
)
def test_a_meta_attribute_is_set_where_it_takes_effect(tool, lines, holders):
    for line in lines:
        tool(f"--meta -p is-managed -v false {line}")
    assert sorted(tool.find("//*[meta_attributes/nvpair[@name='is-managed'][@value='false']]/@id")) == sorted(holders)


def test_deleting_a_meta_attribute_of_a_group_deletes_its_members_too(tool):
    tool("-r g --meta -d is-managed")
    assert not tool.find("//nvpair[@name='is-managed']")


def test_a_meta_attribute_without_the_meta_option_is_refused(tool):
    tool("-r web -p target-role -v Stopped", 109)
    assert tool.find("//nvpair[@name='target-role']/@value") == ["Started"]


def test_names_that_are_invalid_in_ids_get_distinct_valid_ids(tool):
    for name in ("a#b", "a:b", "a b"):
        tool(f"-r app -p '{name}' -v '{name}'")
    assert tool.find("//primitive[@id='app']//nvpair/@value") == ["a#b", "a:b", "a b"]
    assert tool("-r app -g a:b") == "a:b\n"


def test_set_name_and_nvpair_give_the_ids(tool):
    assert tool("-r app -p a -v 1 -s mine -i pair -Q") == ""
    assert tool.find("//instance_attributes[@id='mine']/nvpair/@id") == ["pair"]
    tool("-r app -d a -i other")
    assert tool("-r app -g a") == "1\n"


def test_a_value_is_escaped_in_the_message_and_exact_when_asked_for(tool):
    assert tool("-r app -p a -v 'x\ny'").endswith("value=x\\ny\n")
    assert tool("-r app -g a") == "x\ny\n"


def test_a_parameter_is_inherited(tool):
    assert tool("-r p -g shared") == "yes\n"


@pytest.mark.parametrize("line", ["-U -r web -N N2", "-M -r web -H N2", "-U -r web"])
def test_a_ban_is_found_in_any_letter_case(tool, line):
    tool("-B -r web -N N2")
    tool.path.write_text(tool.path.read_text().replace('-on-n2"', '-on-N2"').replace('node="n2"', 'node="N2"'))
    tool("-B -r web -N n2")
    assert tool.find("//rsc_location/@id") == ["cli-ban-web-on-N2"]
    tool(line)
    assert not tool.find("//rsc_location[@score='-INFINITY']")


def test_a_forced_move_bans_the_node_that_is_left(tool):
    tool("-M -r web -N n2 --force")
    assert tool.find("//rsc_location/@id") == ["cli-prefer-web", "cli-ban-web-on-N1"]
    tool("-U -r web -N n1 --force")
    assert not tool.find("//rsc_location")


def test_a_lifetime_counts_calendar_months(tool, monkeypatch):
    monkeypatch.setattr(time, "time", lambda: 1_768_478_400)  # 2026-01-15 12:00 UTC
    tool("-B -r web --lifetime P1M")
    assert tool.find("//date_expression/@end")[0].startswith("2026-02-15")


def test_moving_a_stopped_resource_prints_what_pcs_expects(tool, capsys):
    assert crm_resource.main(["-M", "-r", "app"]) == 64
    assert "Resource 'app' not moved: active in 0 locations" in capsys.readouterr().err


@pytest.mark.parametrize(("name", "nodes"), [("c", "n2\nN1\n"), ("p", "n2\nN1\n"), ("p:0", "N1\n"), ("p:1", "n2\n")])
def test_locate_distinguishes_instances(tool, name, nodes):
    assert tool(f"-W -Q -r {name}") == nodes


def test_list_operations_begins_at_the_last_start(tool):
    def listed(option):
        return etree.fromstring(tool(f"{option} -r web --output-as=xml")).xpath("//operation/@op")

    assert listed("-O") == ["web_start_0"]
    assert listed("-o") == ["web_monitor_0", "web_start_0", "web_start_0", "web_stop_0"]


@pytest.mark.parametrize("which", ["-r c", "--class ocf --provider test --agent Dummy"])
def test_force_check_takes_a_level_and_overrides(tool, which):
    assert "monitor 1 10\\x1b\noops\n" in tool(f"--force-check=10 {which} a=1", 7)
    action = etree.fromstring(tool(f"--force-check {which} a=1 --output-as=xml", 7)).find("resource-agent-action")
    assert action.xpath("overrides/override/@name | agent-status/@code") == ["a", "7"]
    assert action.xpath("string(command/output[@source='stderr'])") == "oops\n"


def test_exported_parameters_reach_the_agent_unless_overridden(tool, monkeypatch):
    monkeypatch.setenv("OCF_RESKEY_a", "exported")
    assert "validate-all exported" in tool("--validate -r app", 7)
    assert "validate-all given" in tool("--validate -r app a=given", 7)


def test_xml_file_and_output_to(tool, monkeypatch, short_path):
    monkeypatch.setenv("CIB_file", "overridden by --xml-file")
    assert tool(f"-W -Q -r web -x {tool.path} --output-to {short_path}/out") == ""
    assert (short_path / "out").read_text() == "N1\n"


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("-r web --class ocf --provider test --agent Dummy", 64),
        ("--class ocf --provider test --agent Dummy -D", 64),
        ("--expired", 64),
        ("--validate=deep -r web", 64),
        ("-B -r web -x other.xml", 64),
        ("-M -r p:0 -N n2", 2),
        ("-M -r web -N n1", 108),
        ("-W -r 'a\x1b' --output-as=xml", 105),
        ("-B -r web --output-to /", 73),
    ],
)
def test_a_refused_command_changes_nothing(tool, line, code):
    before = tool.path.read_text()
    tool(line, code)
    assert tool.path.read_text() == before
