# SPDX-License-Identifier: GPL-2.0-or-later
"""The small tools take what scripts written for Pacemaker 2.1 give them, and print what those scripts read."""

from __future__ import annotations

import hashlib
import importlib
import random
import shlex
from pathlib import Path

import pytest
from lxml import etree

from ha.cli.compat import crm_node
from ha.ipc.client import READ_ONLY_VARIABLE

CIB = """\
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="5" num_updates="0" have-quorum="1">
  <configuration>
    <crm_config><cluster_property_set id="options">
      <nvpair id="acl" name="enable-acl" value="true"/></cluster_property_set></crm_config>
    <nodes>
      <node id="1" uname="Alpha"><instance_attributes id="nodes-1">
        <nvpair id="site" name="site" value="east"/></instance_attributes></node>
      <node id="2" uname="beta"/>
    </nodes>
    <resources>
      <primitive id="far" class="ocf" provider="pacemaker" type="remote"/>
      <primitive id="vm" class="ocf" provider="heartbeat" type="Dummy"><meta_attributes id="vm-meta">
        <nvpair id="vm-node" name="remote-node" value="inner"/></meta_attributes></primitive>
    </resources>
    <constraints/>
    <acls>
      <acl_role id="operator">
        <acl_permission id="see" kind="read" xpath="/cib"/>
        <acl_permission id="hide" kind="deny" xpath="//resources"/>
        <acl_permission id="pause" kind="write" xpath="//nvpair[@name='maintenance-mode']"/>
        <acl_permission id="people" kind="write" xpath="//acl_target[@id='friend']"/>
      </acl_role>
      <acl_role id="almost-all">
        <acl_permission id="all" kind="write" xpath="/cib"/>
        <acl_permission id="keep-fencing" kind="deny" xpath="//nvpair[@name='stonith-enabled']"/>
      </acl_role>
      <acl_target id="olga"><role id="operator"/></acl_target>
      <acl_target id="adam"><role id="almost-all"/></acl_target>
    </acls>
  </configuration>
  <status>
    <node_state id="1" uname="Alpha" in_ccm="true"><transient_attributes id="1"><instance_attributes id="status-1">
      <nvpair id="phase" name="phase" value="ready"/>
      <nvpair id="f1" name="fail-count-vm#monitor_10000" value="2"/>
      <nvpair id="f2" name="fail-count-vm#start_0" value="3"/>
    </instance_attributes></transient_attributes></node_state>
    <node_state id="2" uname="beta" in_ccm="false"/>
  </status>
</cib>
"""


@pytest.fixture(autouse=True)
def cib(tmp_path: Path, short_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(CIB)
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("HA_ROOT", str(short_path))
    return path


def run(line: str) -> int:
    """Run commands that are separated by " ; ". All but the last must succeed."""
    *before, last = line.split(" ; ")
    for command in before:
        assert run(command) == 0, command
    tool, *words = shlex.split(last)
    return importlib.import_module(f"ha.cli.compat.{tool}").main(words)


@pytest.mark.parametrize(
    ("line", "output"),
    [
        ("crm_attribute -N alpha -n phase -t reboot -q", "ready"),
        ("crm_attribute -U ALPHA --attr-name site --get-value -t forever -Q", "east"),
        ("crm_attribute --nod alpha -G", "scope=nodes  name=site value=east"),
        ("crm_attribute -N alpha -i site", "scope=nodes id=site name=site value=east"),
        ("crm_attribute -N alpha -n site -D -G -q", "east"),
        ("crm_attribute -t nodes -N beta -n a -v 1 -l reboot ; crm_attribute -N beta -t status -n a -q", "1"),
        ("crm_attribute -N beta -p db -l forever -v 4 ; crm_attribute -N beta -n master-db -q", "4"),
        ("crm_attribute -N FAR -n a -v 1 ; crm_attribute -N far -n a -q", "1"),
        ("crm_attribute -N inner -z -n cpu -v 2 ; crm_attribute -N inner -z -q", "2"),
        ("crm_attribute -N alpha -l reboot -P '_[[:digit:]]$' -q", "3"),
        ("crm_attribute -N alpha -l reboot -P ^fail -v 1 ; crm_failcount -G -r vm -N alpha -Q", "2"),
        ("crm_attribute -N alpha -l reboot -P ^fail -D -q ; crm_attribute -N alpha -l reboot -q", "ready"),
        ("crm_attribute -n a -v 1 ; crm_attribute -n a -v 2 -s other ; crm_attribute -n a -q", "1\n2"),
        ("crm_standby -U alpha", "scope=status  name=standby value=off"),
        ("crm_standby -N beta -l reboot --attr-value on ; crm_standby -N BETA -Q", "on"),
        ("crm_standby -N beta -l reboot -v on ; crm_standby -N beta -q -D ; crm_standby -N beta -q", "off"),
        ("crm_master -r db:0 -U beta -v -INFINITY ; crm_master -r db:0 -N beta -Q", "-INFINITY"),
        ("crm_failcount -G -r vm -N ALPHA -l reboot -i x", "scope=status  name=fail-count-vm value=5"),
        ("crm_failcount -G -r vm -U alpha -n start", "scope=status  name=fail-count-vm#start_0 value=3"),
        ("crm_ticket -t T -v 1 -S term ; crm_ticket -t T -l -G term", "1"),
        ("crmadmin -q -N", "Alpha\nbeta\ninner\nfar"),
        ("crmadmin -N guest,remote", "guest node: inner (inner)\nremote node: far (far)"),
        ("crm_error -r -X -V 105", "  105: No such object"),
        ("cibadmin -B --quer -o constraints -h alpha -t 0", "<constraints/>"),
    ],
)
def test_output(line: str, output: str, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(line) == 0
    assert capsys.readouterr().out == f"{output}\n"


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("crm_attribute -n a -v 1 ; crm_attribute -n a -v 2 -s other ; crm_attribute -n a -v 3", 109),
        ("crm_attribute -t nodes -N alpha -P site -D", 0),
        ("crm_attribute -t nodes -N alpha -P absent -D", 64),
        ("crm_attribute -N alpha -P absent -D", 0),
        ("crm_attribute -N alpha -D", 64),
        ("crm_attribute -N gamma -l reboot -n a -d 1", 105),
        ("crm_ticket -t T -c", 105),
        ("crm_ticket -t T -C", 105),
        ("crm_ticket -t T -S 'a b' -v 1", 64),
        ("cibadmin -Q -S", 64),
        ("cibadmin -b -B", 107),
        ("cibadmin -b -B -f", 3),
        ("crm_standby --bogus", 1),
        ("crm_node --bogus", 64),
        ("crm_node", 64),
        ("crmadmin", 64),
        ("attrd_updater --bogus", 64),
        ("attrd_updater -n a -S status -l forever", 102),
        *((f"{tool} --help-all", 0) for tool in ("crm_attribute", "crm_node", "crmadmin", "crm_ticket", "crm_error")),
    ],
)
def test_exit_code(line: str, code: int) -> None:
    assert run(line) == code


@pytest.mark.parametrize(
    ("line", "xpath"),
    [
        ("crm_attribute -n a -v 1", "status[@code='0']"),
        ("crm_attribute -n a -D", "status[@code='0']"),
        ("crm_attribute -N beta -n a -d 7", "attribute[@name='a'][@value='7'][@scope='nodes'][@host='beta']"),
        ("crmadmin -N", "nodes/node[@type='guest'][@name='inner']"),
        ("crmadmin -D", "status[@code='102']"),
    ],
)
def test_xml_form(line: str, xpath: str, capsys: pytest.CaptureFixture[str]) -> None:
    run(f"{line} --output-as=xml")
    assert etree.fromstring(capsys.readouterr().out).find(xpath) is not None


def test_every_name_keeps_its_own_value(cib: Path) -> None:
    chance = random.Random(1)
    names = {"#health-x", "db:0", "db#0", "db.0", "db.0-2", "utilization", "größe"}
    names |= {"".join(chance.choices("a#:.&'\" <", k=2)) for _ in range(12)}
    assert run("crm_attribute -N alpha -z -n cpu -v 1") == 0
    for value in ("old", "new"):
        for name in sorted(names):
            assert run(f"crm_attribute -N alpha -n {shlex.quote(name)} -v {shlex.quote(value + name)}") == 0
    pairs = etree.parse(cib).findall(".//instance_attributes[@id='nodes-1']/nvpair")[1:]
    assert {pair.get("name"): pair.get("value") for pair in pairs} == {name: f"new{name}" for name in names}
    assert {"nodes-1-.health-x", "nodes-1-größe"} <= {pair.get("id") for pair in pairs}


def test_an_agents_call_defaults_to_the_node_of_its_operation(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setenv("OCF_RESKEY_CRM_meta_on_node", "alpha")
    assert run("crm_attribute -l reboot -n phase -q ; crm_attribute -N localhost -n site -q ; crm_node -n") == 0
    assert capsys.readouterr().out == "ready\neast\nalpha\n"


def test_crm_node_runs_its_last_command(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setattr(crm_node, "_membership", lambda root: ("alpha", ["alpha"], False))
    assert [run("crm_node -l -p"), run("crm_node -p -l"), run("crm_node -q"), run("crm_node -N 9")] == [0, 0, 106, 68]
    assert capsys.readouterr().out == "alpha\n1 alpha member\n2 beta lost\n0\n"


def test_crm_node_reads_the_cib_in_a_plan(monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> None:
    monkeypatch.setenv(READ_ONLY_VARIABLE, "1")
    assert run("crm_node -p ; crm_node -q") == 0
    assert capsys.readouterr().out == "alpha\n1\n"


def test_digests_ignore_the_layout(capsys: pytest.CaptureFixture[str]) -> None:
    xml = shlex.quote("<cib crm_feature_set='3.16.1'  update-user='u'>\n <a></a>\n</cib>")
    assert run(f"cibadmin -5 -X {xml} ; cibadmin -6 -X {xml}") == 0
    texts = (
        b' <cib crm_feature_set="3.16.1" update-user="u"><a/></cib>\n',
        b'<cib crm_feature_set="3.16.1"><a/></cib>',
    )
    assert capsys.readouterr().out.split() == [hashlib.md5(text, usedforsecurity=False).hexdigest() for text in texts]


def test_a_cib_without_status_can_replace(cib: Path) -> None:
    assert run(f"cibadmin -R -X {shlex.quote(CIB[: CIB.index('<status>')] + '</cib>')}") == 0
    assert not len(etree.parse(cib).find("status"))


@pytest.mark.parametrize(
    ("user", "line", "code"),
    [
        ("olga", "crm_attribute -n maintenance-mode -v true", 0),
        ("olga", "crm_attribute -n cluster-delay -v 5", 4),
        ("olga", """cibadmin -C -o acls -X '<acl_target id="friend"><role id="almost-all"/></acl_target>'""", 4),
        ("adam", "crm_attribute -n cluster-delay -v 5", 0),
        ("adam", "crm_attribute -n stonith-enabled -v false", 4),
    ],
)
def test_permissions_select_new_elements(user: str, line: str, code: int, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CIB_user", user)
    assert run(line) == code


def test_cibadmin_shows_a_users_view_and_access(capsys: pytest.CaptureFixture[str]) -> None:
    assert run("cibadmin -Q -U olga") == 0
    assert etree.fromstring(capsys.readouterr().out).find(".//primitive") is None
    assert run("cibadmin -Q -U olga --show-access=namespace") == 0
    marked = [each.tag for each in etree.fromstring(capsys.readouterr().out).iter(etree.Element) if "}" in each.tag]
    assert [tag.rpartition("/")[2] for tag in marked] == ["readable}cib", "denied}resources"]


def test_fence_metadata_needs_no_cluster(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    agent = tmp_path / "fence_echo"
    agent.write_text("#!/bin/sh\nread line; echo \"<resource-agent name='$line'/>\"\n")
    agent.chmod(0o755)
    monkeypatch.setattr("ha.cli.compat.stonith_admin.find", lambda folders, name: agent)
    assert run("stonith_admin -M -a fence_echo --tolerance 2min -y -1") == 0
    assert capsys.readouterr().out == "<resource-agent name='action=metadata'/>\n"
