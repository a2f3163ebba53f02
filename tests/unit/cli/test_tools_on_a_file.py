# SPDX-License-Identifier: GPL-2.0-or-later
"""The tools on a CIB in a file: outputs and exit codes that other programs parse."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
from lxml import etree

from ha.cli.compat import cibadmin, crm_attribute, crm_diff, crm_resource, crm_standby, crm_verify
from tests.unit.pe import small_cib

CIB = """\
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="7" num_updates="3">
  <configuration>
    <crm_config>
      <cluster_property_set id="cib-bootstrap-options">
        <nvpair id="cib-bootstrap-options-stonith-enabled" name="stonith-enabled" value="false"/>
      </cluster_property_set>
    </crm_config>
    <nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>
    <resources>
      <primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>
      <primitive id="db" class="ocf" provider="heartbeat" type="Dummy"/>
    </resources>
    <constraints/>
  </configuration>
  <status/>
</cib>
"""

PROMOTABLE = (
    '<clone id="db"><meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'
    f"{small_cib.primitive('d')}</clone>"
)


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(CIB)
    monkeypatch.setenv("CIB_file", str(path))
    return path


def run(tool: object, line: str | list[str]) -> int:
    arguments = line.split() if isinstance(line, str) else line
    return int(tool.main(arguments))  # type: ignore[attr-defined]


@pytest.mark.parametrize(
    ("order", "code"),
    [
        (["-C", "-o", "resources", "-X", '<primitive id="web" class="ocf" type="Dummy"/>'], 108),
        (["-M", "-X", '<primitive id="absent" class="ocf" type="Dummy"/>'], 105),
        (["-M", "-c", "-o", "resources", "-X", '<primitive id="new" class="ocf" type="Dummy"/>'], 0),
        (["-C", "-o", "resources", "-X", '<primitive idd="new"/>'], 78),
        (["-C", "-o", "resources", "-X", "<primitive"], 65),
        (["-R", "-X", '<cib admin_epoch="0" epoch="1" num_updates="0"><configuration/><status/></cib>'], 103),
        (["-D", "-o", "resources", "-X", '<primitive id="absent"/>'], 0),
        (["-D", "--xpath", "//primitive[@id='web']"], 0),
        (["-Q", "--xpath", "//primitive[@id='absent']"], 105),
        (["-Q", "--xpath", "//["], 64),
        (["-Q", "-o", "nonsense"], 105),
        (["-E"], 107),
        (["-Q", "-M"], 64),
        ([], 0),
    ],
)
def test_exit_codes_of_cibadmin(cib: Path, order: list[str], code: int) -> None:
    assert run(cibadmin, order) == code


@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "cp1252"])
def test_xml_is_read_in_the_encoding_that_it_declares(
    cib: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str], encoding: str
) -> None:
    declared = encoding.removesuffix("-sig")
    xml = f'<?xml version="1.0" encoding="{declared}"?><tags><tag id="fürth"><obj_ref id="x"/></tag></tags>'
    (tmp_path / "tags.xml").write_bytes(xml.encode(encoding))
    assert run(cibadmin, ["--create", "--scope", "configuration", "--xml-file", str(tmp_path / "tags.xml")]) == 0
    assert run(cibadmin, "--query --scope tags") == 0
    assert 'id="fürth"' in capsys.readouterr().out


def test_output_is_utf8_in_any_locale(cib: Path) -> None:
    cib.write_text(cib.read_text().replace("<cib ", '<cib update-origin="fürth" ', 1), encoding="utf-8")
    latin = os.environ | {"PYTHONIOENCODING": "latin-1"}
    command = [sys.executable, "-c", "from ha.cli.entry import cibadmin; cibadmin()", "--query"]
    assert (
        'update-origin="fürth"'.encode() in subprocess.run(command, env=latin, capture_output=True, check=True).stdout
    )


def test_a_refused_write_names_element_line_and_rule_and_changes_nothing(
    cib: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    run(cibadmin, ["-C", "-o", "resources", "-X", '<primitive idd="new"/>'])
    captured = capsys.readouterr()
    assert "line 1, <primitive>: has no attribute 'idd'" in captured.err
    assert etree.fromstring(captured.out).find("failed_update") is not None
    assert cib.read_text() == CIB


def test_a_query_of_several_elements_is_wrapped(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(cibadmin, ["-Q", "--xpath", "//primitive"]) == 0
    found = etree.fromstring(capsys.readouterr().out)
    assert found.tag == "xpath-query"
    assert [e.get("id") for e in found] == ["web", "db"]


def test_a_query_prints_the_paths_of_its_matches(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(cibadmin, ["-Q", "--xpath", "//primitive|//constraints", "--node-path"]) == 0
    assert capsys.readouterr().out.splitlines() == [
        "/cib/configuration/resources/primitive[@id='web']",
        "/cib/configuration/resources/primitive[@id='db']",
        "/cib/configuration/constraints",
    ]
    assert run(cibadmin, ["-Q", "--xpath", "//ticket", "-e"]) == 105
    assert run(cibadmin, ["-Q", "--xpath", "//[", "-e"]) == 64


def test_a_configuration_change_raises_the_epoch(cib: Path) -> None:
    run(cibadmin, ["-D", "--xpath", "//primitive[@id='web']"])
    root = etree.parse(cib).getroot()
    assert (root.get("epoch"), root.get("num_updates")) == ("8", "0")


def test_an_attribute_is_set_queried_and_deleted(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(crm_attribute, "-n maintenance-mode -v true") == 0
    assert run(crm_attribute, "-n maintenance-mode -G") == 0
    assert capsys.readouterr().out == "scope=crm_config  name=maintenance-mode value=true\n"
    assert run(crm_attribute, "-n maintenance-mode -G -q") == 0
    assert capsys.readouterr().out == "true\n"
    assert run(crm_attribute, "-n maintenance-mode -D") == 0
    assert capsys.readouterr().out.startswith("Deleted crm_config option: id=")
    assert run(crm_attribute, "-n maintenance-mode -G") == 105
    assert run(crm_attribute, "-n maintenance-mode -G -q -d unset") == 0
    assert capsys.readouterr().out == "unset\n"


def test_a_transient_attribute_of_a_file_is_in_its_status(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(crm_attribute, "-N n1 -l reboot -n pingd -v 100") == 0
    assert run(crm_attribute, "-N n1 -l reboot -n pinged -v 1") == 0
    assert run(crm_attribute, "-N n1 -l reboot -n pingd -G -q") == 0
    assert run(crm_attribute, "-N n1 -l reboot -P ^ping -G") == 0
    assert capsys.readouterr().out.splitlines() == [
        "100", "scope=status  name=pingd value=100", "scope=status  name=pinged value=1",
    ]  # fmt: skip
    assert run(crm_attribute, "-N n1 -l reboot -n pingd -D") == 0
    assert len(etree.parse(cib).findall("status/node_state[@uname='n1']/transient_attributes//nvpair")) == 1


@pytest.mark.parametrize(("order", "code"), [("-G", 0), ("-D", 0), ("-v 1", 0), ("-G -N n1 -l reboot", 105)])
def test_a_pattern_without_a_node_is_for_cluster_options(order: str, code: int, cib: Path) -> None:
    assert run(crm_attribute, f"-P stonith {order}") == code


def test_an_option_that_is_there_is_changed_in_place(cib: Path) -> None:
    assert run(crm_attribute, "-n stonith-enabled -v true") == 0
    pairs = etree.parse(cib).findall(".//nvpair[@name='stonith-enabled']")
    assert [pair.get("value") for pair in pairs] == ["true"]


def test_standby_is_a_node_attribute(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(crm_standby, "-N n1 -v on") == 0
    assert run(crm_standby, "-N n1 -G") == 0
    assert capsys.readouterr().out == "scope=nodes  name=standby value=on\n"
    assert run(crm_standby, "-N n1 -D") == 0
    assert capsys.readouterr().out == "Deleted nodes attribute: id=nodes-1-standby name=standby\n"
    assert run(crm_standby, "-N n1 -G -q") == 0
    assert capsys.readouterr().out == "off\n"


def test_move_writes_the_constraint_that_clients_expect_and_clear_drops_it(cib: Path) -> None:
    assert run(crm_resource, "--move -r web -N n2") == 0
    found = etree.parse(cib).find(".//rsc_location")
    assert found is not None
    assert dict(found.attrib) == {
        "id": "cli-prefer-web",
        "role": "Started",
        "rsc": "web",
        "node": "n2",
        "score": "INFINITY",
    }
    assert run(crm_resource, "--clear -r web") == 0
    assert etree.parse(cib).find(".//rsc_location") is None


def constraints(cib: Path) -> dict[str | None, dict[str, str]]:
    return {each.get("id"): dict(each.attrib) for each in etree.parse(cib).iter("rsc_location")}


def test_move_and_ban_remove_only_conflicting_constraints(cib: Path) -> None:
    """A ban, say for a broken disk, survives a move. A move survives the ban of another node, or db would move back."""
    assert run(crm_resource, "--ban -r web -N n1") == 0
    assert run(crm_resource, "--move -r web -N n2") == 0
    assert set(constraints(cib)) == {"cli-ban-web-on-n1", "cli-prefer-web"}
    assert run(crm_resource, "--move -r web -N n1 --lifetime soon") == 64
    assert set(constraints(cib)) == {"cli-ban-web-on-n1", "cli-prefer-web"}, "a refused command must change nothing"
    assert run(crm_resource, "--move -r web -N n1") == 0
    assert set(constraints(cib)) == {"cli-prefer-web"}
    assert run(crm_resource, "--ban -r web -N n2") == 0
    assert set(constraints(cib)) == {"cli-ban-web-on-n2", "cli-prefer-web"}


def test_temporary_and_permanent_bans_replace_each_other(cib: Path) -> None:
    assert run(crm_resource, "--ban -r web -N n1") == 0
    assert run(crm_resource, "--ban -r web -N n1 --lifetime PT5M") == 0
    assert "score" not in constraints(cib)["cli-ban-web-on-n1"]
    assert run(crm_resource, "--ban -r web -N n1") == 0
    assert etree.parse(cib).find(".//rsc_location/rule") is None


def test_parameters_that_a_resource_shares_are_not_changed_by_setting_its_own(cib: Path) -> None:
    shared = '<meta_attributes id="all"><nvpair id="all-p" name="priority" value="1"/></meta_attributes>'
    uses = '<meta_attributes id-ref="all"/>'
    parts = {"first": shared, "a": uses, "b": uses}
    resources = "".join(small_cib.primitive(name, parameters=part) for name, part in parts.items())
    cib.write_bytes(small_cib.cib(resources=resources))
    for name in ("a", "b"):
        assert run(crm_resource, f"-r {name} --meta -p target-role -v Stopped") == 0
    blocks = [each.get("id") for each in etree.parse(cib).iter("meta_attributes") if len(each)]
    assert blocks == ["all", "a-meta_attributes", "b-meta_attributes"]


@pytest.mark.parametrize("order", ["--move", "--ban"])
def test_the_promoted_instance_is_moved_without_naming_its_node(
    order: str, cib: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    history = [{"n2": {"d": small_cib.operation("d", "promote", "n2")}}, small_cib.running("d", "n1")]
    cib.write_bytes(small_cib.cib(resources=PROMOTABLE, history=history))
    assert run(crm_resource, f"{order} --promoted -r db") == 0
    assert "keeps db from being promoted on n2" in capsys.readouterr().err
    found = etree.parse(cib).find(".//rsc_location")
    assert found is not None
    assert (found.get("role"), found.get("node"), found.get("score")) == ("Promoted", "n2", "-INFINITY")


def test_resource_queries_print_what_clients_expect(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The expected output is that of Debian's crm_resource 2.1.5."""
    history = [small_cib.running("a", "n2")]
    tie = '<rsc_colocation id="t" rsc="a" with-rsc="db" with-rsc-role="Promoted" score="5"/>'
    resources = small_cib.primitive("a") + PROMOTABLE
    cib.write_bytes(small_cib.cib(resources=resources, constraints=tie, history=history))
    assert run(crm_resource, "--quiet --locate -r a") == 0
    assert run(crm_resource, "--get-property type -r a") == 0
    assert run(crm_resource, "--set-property description -v mine -t primitive -r a") == 0
    assert run(crm_resource, "--get-property description -r a") == 0
    assert run(crm_resource, "--constraints -r a") == 0
    assert capsys.readouterr().out.splitlines() == [
        "n2", "Dummy", "mine", "Resources a is colocated with:", "  * db (score=5, with role=Promoted, id=t)",
    ]  # fmt: skip
    assert run(crm_resource, "--set-property id -v b -t primitive -r a") == 105
    assert run(crm_resource, "--output-as xml --set-parameter x -v 1 --set-name mine -r a") == 0
    assert '<status code="0" message="OK"/>' in capsys.readouterr().out
    assert etree.parse(cib).find(".//instance_attributes[@id='mine']/nvpair[@name='x']") is not None


def test_ban_with_a_lifetime_is_a_rule_that_ends(cib: Path) -> None:
    assert run(crm_resource, "--ban -r web -N n1 --lifetime PT5M") == 0
    rule = etree.parse(cib).find(".//rsc_location[@id='cli-ban-web-on-n1']/rule")
    assert rule is not None
    assert rule.get("score") == "-INFINITY"
    assert rule.find("date_expression") is not None
    assert run(crm_resource, "--clear -r web -N n1") == 0
    assert etree.parse(cib).find(".//rsc_location") is None


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("--move -r absent -N n1", 105),
        ("--move -r web -N absent", 105),
        ("--move -r web", 64),
        ("--ban -r web -N n1 --lifetime soon", 64),
        ("--locate", 64),
        ("--locate -r web", 0),
        ("--move --locate -r web", 0),
        ("-r web -g state", 0),
        ("--restart -r web", 7),
    ],
)
def test_exit_codes_of_crm_resource(cib: Path, line: str, code: int) -> None:
    assert run(crm_resource, line) == code


@pytest.mark.parametrize("order", ["-G", "-v on", "-D"])
def test_an_unknown_node_is_reported(cib: Path, capsys: pytest.CaptureFixture[str], order: str) -> None:
    assert run(crm_standby, f"-N nobody {order}") == 105
    assert "node 'nobody' is not configured" in capsys.readouterr().err


def test_a_meta_attribute_query_returns_the_effective_value(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """PAF refuses to run unless its primitive has notify=true, which the clone around it has."""
    clone = (
        '<clone id="dbs"><meta_attributes id="m"><nvpair id="n" name="notify" value="true"/></meta_attributes>'
        '<primitive id="copy" class="ocf" provider="heartbeat" type="Stateful"/></clone>'
    )
    assert run(cibadmin, ["-C", "-o", "resources", "-X", clone]) == 0
    assert run(crm_resource, "--resource copy --meta --get-parameter notify") == 0
    assert capsys.readouterr().out == "true\n"


def test_a_parameter_is_set_and_read_back(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(crm_resource, "-r web -p state -v /a") == 0
    assert run(crm_resource, "-r web -g state") == 0
    assert capsys.readouterr().out.splitlines()[-1] == "/a"
    assert run(crm_resource, "-r web -m -p target-role -v Stopped") == 0
    assert run(crm_resource, "-r web -m -d target-role") == 0
    capsys.readouterr()
    assert run(crm_resource, "-r web -m -g target-role") == 0
    assert capsys.readouterr().out == "", "no value and no error, as with Pacemaker 2.1.5"


def test_verify_accepts_a_valid_cib_and_reports_errors(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(crm_verify, ["-x", str(cib)]) == 0
    broken = CIB.replace("<constraints/>", '<constraints><rsc_order id="o" first="web" then="gone"/></constraints>')
    assert run(crm_verify, ["-X", broken]) == 78
    assert "gone" in capsys.readouterr().err
    assert run(crm_verify, ["-X", "<cib"]) == 78
    assert run(crm_verify, ["-x", "/nonexistent"]) == 66


@pytest.mark.parametrize(("text", "code", "errors"), [(CIB, 0, 0), ("<cib", 78, 1)])
def test_verify_supports_xml_output(text: str, code: int, errors: int, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(crm_verify, ["--output-as=xml", "-X", text]) == code
    answer = etree.fromstring(capsys.readouterr().out)
    assert answer.tag == "pacemaker-result"
    assert answer.xpath("string(status/@code)") == str(code)
    assert len(answer.findall("status/errors/error")) == errors


def test_a_diff_applied_gives_the_new_configuration(
    cib: Path, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    new = tmp_path / "new.xml"
    new.write_text(CIB.replace("Dummy", "Stateful", 1))
    assert run(crm_diff, ["-o", str(cib), "-n", str(cib)]) == 0
    capsys.readouterr()
    assert run(crm_diff, ["-o", str(cib), "-n", str(new), "--no-version"]) == 1
    patch = capsys.readouterr().out
    assert run(cibadmin, ["-P", "-X", patch]) == 0
    found = etree.parse(cib).find(".//primitive[@id='web']")
    assert found is not None
    assert found.get("type") == "Stateful"


def test_tools_report_that_no_cluster_is_running(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.delenv("CIB_file", raising=False)
    monkeypatch.setenv("HA_ROOT", "/tmp/ha-nowhere")
    assert run(cibadmin, "-Q") == 102
    assert "not running" in capsys.readouterr().err


def test_a_client_sees_the_change_through_the_file_it_holds_open(cib: Path) -> None:
    """pcs creates the file, runs a tool on it, and then reads it without reopening it."""
    with cib.open() as held:
        before = held.read()
        assert run(crm_resource, "--move --resource web --node n1") == 0
        held.seek(0)
        after = held.read()
    assert "cli-prefer-web" not in before and "cli-prefer-web" in after
    assert [each.name for each in cib.parent.iterdir()] == [cib.name]


def test_a_shorter_text_leaves_no_tail_of_the_longer_one(cib: Path) -> None:
    cib.write_text(cib.read_text() + "\n" * 4000)
    assert run(cibadmin, ["-D", "--xpath", "//primitive[@id='web']"]) == 0
    assert cib.stat().st_size < len(CIB) + 200
    etree.parse(cib)


TIED = """\
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="5" num_updates="0">
  <configuration>
    <crm_config/><nodes><node id="1" uname="n1"/></nodes>
    <resources>
      <group id="g"><primitive id="a" class="ocf" provider="pacemaker" type="Dummy"/></group>
      <clone id="cl"><primitive id="c" class="ocf" provider="pacemaker" type="Dummy"/></clone>
      <primitive id="d" class="ocf" provider="pacemaker" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_location id="l2" rsc="g" score="100" node="n1"/>
      <rsc_location id="l3" rsc="d" score="INFINITY" node="n1"/>
      <rsc_colocation id="co" rsc="cl" with-rsc="g" score="INFINITY"/>
      <rsc_colocation id="co2" rsc="g" with-rsc="d" score="100"/>
      RING
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
      <lrm id="1"><lrm_resources>
        <lrm_resource id="c" class="ocf" provider="pacemaker" type="Dummy">
          <lrm_rsc_op id="c_last_0" operation="start" operation_key="c_start_0" transition-key="1:0:0:x" call-id="5"
            transition-magic="0:0;1:0:0:x" rc-code="0" op-status="0" interval="0" last-rc-change="1795822505"
            exec-time="19" queue-time="0" on_node="n1"/>
        </lrm_resource>
      </lrm_resources></lrm>
    </node_state>
  </status>
</cib>
"""
NEAR_G = """\
Locations:
  * Node n1 (score=100, id=l2, rsc=g)
Resources colocated with g:
  * cl (score=INFINITY, id=co)
Resources g is colocated with:
  * d (score=100, id=co2)
    * Locations:
      * Node n1 (score=INFINITY, id=l3, rsc=d)
"""
NEAR_C = """\
Resources cl is colocated with:
  * g (score=INFINITY, id=co)
    * Locations:
      * Node n1 (score=100, id=l2, rsc=g)
"""
STACK_OF_C = """\
    * Resources g is colocated with:
      * d (score=100, id=co2)
        * Locations:
          * Node n1 (score=INFINITY, id=l3, rsc=d)
"""


@pytest.mark.parametrize(
    ("order", "expected"),
    [
        ("--constraints --resource g", NEAR_G),
        ("-a -r a", NEAR_G),
        ("-a -r c", NEAR_C),
        ("--stack -r cl", NEAR_C + STACK_OF_C),
        ("-W -r c", "resource c is running on: n1\n"),
        ("-O -r a", ""),
        (
            "-O -r c",
            "c\t(ocf:pacemaker:Dummy):\t Started: c_start_0 (node=n1, call=5, rc=0, "
            f"last-rc-change='{time.ctime(1795822505)}', exec=19ms): complete\n",
        ),
    ],
)
def test_crm_resource_lists_constraints_and_operations_as_pacemaker_does(
    cib: Path, capsys: pytest.CaptureFixture[str], order: str, expected: str
) -> None:
    """Recorded from Pacemaker 2.1.5. crmsh uses these for `crm resource constraints` and `crm resource operations`."""
    cib.write_text(TIED.replace("RING", ""))
    assert run(crm_resource, order) == 0
    assert capsys.readouterr().out == expected


def test_a_colocation_cycle_is_shown_once(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    cib.write_text(TIED.replace("RING", '<rsc_colocation id="back" rsc="d" with-rsc="cl" score="5"/>'))
    assert run(crm_resource, "--stack -r g") == 0
    assert "* g (score=INFINITY, id=co) (loop)" in capsys.readouterr().out


AGENT = """\
#!/bin/sh
echo "$1 of $OCF_RESOURCE_INSTANCE with ${OCF_RESKEY_word:-nothing} in $OCF_RESKEY_CRM_meta_timeout ms"
case $1 in
start) sleep 1000 & echo $! >"$OCF_RESKEY_pidfile" ;;
stop) kill "$(cat "$OCF_RESKEY_pidfile")" ;;
monitor) exit 7 ;;
promote) sleep 1000 ;;
demote) kill -TERM $$ ;;
esac
"""


@pytest.fixture
def agent(cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Configure web and cl (a clone of `many`) with a test agent. Return the pid file of its service."""
    provider = tmp_path / "ocf" / "test"
    provider.mkdir(parents=True)
    (provider / "it").write_text(AGENT)
    (provider / "it").chmod(0o755)
    monkeypatch.setenv("HA_OCF_PATH", str(provider.parent))
    pid_file = tmp_path / "pid"
    body = (
        '<instance_attributes id="ID-p"><nvpair id="ID-w" name="word" value="joy"/>'
        f'<nvpair id="ID-f" name="pidfile" value="{pid_file}"/></instance_attributes>'
        '<operations><op id="ID-s" name="start" interval="0" timeout="7s"/></operations></primitive>'
    )
    web = '<primitive id="web" class="ocf" provider="test" type="it">' + body.replace("ID", "web")
    many = '<primitive id="many" class="ocf" provider="test" type="it">' + body.replace("ID", "many")
    old = '<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"/>'
    cib.write_text(CIB.replace(old, f'{web}<clone id="cl">{many}</clone>'))
    return pid_file


@pytest.mark.parametrize(
    ("order", "code", "out"),
    [
        ("--force-check -r web", 7, "returned 7 (not running)\nmonitor of web with joy in 20000 ms\n"),
        ("--force-check -r web -T 5s", 7, "returned 7 (not running)\nmonitor of web with joy in 5000 ms\n"),
        ("--force-check -r many", 7, "returned 7 (not running)\nmonitor of many with joy in 20000 ms\n"),
        ("--force-check -r cl", 7, ""),
        ("--force-check -r db", 5, ""),
        ("--force-check -r absent", 105, ""),
        ("--force-check", 64, ""),
        ("--force-promote -r web -T 1s", 1, ""),
        ("--force-demote -r web", 1, ""),
        ("--force-check -r web -T nonsense", 2, ""),
    ],
)
def test_an_agent_can_be_run_outside_the_cluster(
    agent: Path, capsys: pytest.CaptureFixture[str], order: str, code: int, out: str
) -> None:
    assert run(crm_resource, order) == code
    assert capsys.readouterr().out.endswith(out)


def test_a_manually_started_service_keeps_running(agent: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """The service keeps the agent's output open, as some do. The tool must not wait for EOF."""
    assert run(crm_resource, "--force-start -r web") == 0
    assert "Operation force-start for web (ocf:test:it) returned 0 (ok)\nstart of web" in capsys.readouterr().out
    os.kill(int(agent.read_text()), 0)
    assert run(crm_resource, "--force-stop -r web") == 0


def test_a_resource_that_the_cluster_runs_is_not_started_again(
    agent: Path, cib: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    started = TIED[TIED.index("<status>") : TIED.index("</cib>")].replace('"c_', '"web_').replace('"c"', '"web"')
    cib.write_text(cib.read_text().replace("<status/>", started.replace("pacemaker", "test").replace("Dummy", "it")))
    assert run(crm_resource, "--force-start -r web") == 107
    assert "the cluster runs web on n1" in capsys.readouterr().err
    assert not agent.exists()
