# SPDX-License-Identifier: GPL-2.0-or-later
"""The XML form of the small tools, and the other things that they have gained up to Pacemaker 3."""

from __future__ import annotations

import importlib
import shlex
from collections.abc import Callable
from pathlib import Path

import pytest
from lxml import etree

from ha.ipc.client import READ_ONLY_VARIABLE
from ha.root import Root

CIB = """\
<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="5" num_updates="0" have-quorum="1">
  <configuration>
    <crm_config/>
    <nodes><!--one--><node id="1" uname="n1"/><!--two--><!--three--><node id="2" uname="n2"/></nodes>
    <resources>
      <!-- ]]> -->
      <primitive id="a" class="ocf" provider="heartbeat" type="Dummy" description="größer &amp; &lt;"/>
      <primitive id="b" class="ocf" provider="heartbeat" type="Dummy"/>
    </resources>
    <constraints>
      <rsc_ticket id="plain" ticket="T" rsc="a"/>
      <rsc_ticket id="several" ticket="U">
        <resource_set id="set"><resource_ref id="a"/><resource_ref id="b"/></resource_set></rsc_ticket>
    </constraints>
  </configuration>
  <status>
    <node_state id="1" uname="n1" in_ccm="true"/><node_state id="2" uname="n2" in_ccm="false"/>
    <tickets><ticket_state id="T" granted="true" standby="yes" owner="7" expires="99" status="own"/></tickets>
  </status>
</cib>
"""

Run = Callable[[str], tuple[int, str]]


@pytest.fixture
def run(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Run:
    """Return a function that runs a command line on cib.xml, and returns its exit code and standard output."""
    monkeypatch.chdir(tmp_path)
    Path("cib.xml").write_text(CIB)
    for name, value in (("CIB_file", "cib.xml"), ("CIB_shadow_dir", "."), (READ_ONLY_VARIABLE, "1")):
        monkeypatch.setenv(name, value)
    monkeypatch.setenv("HA_ROOT", "/nonexistent")
    monkeypatch.setattr(Root, "node_name", lambda root: "n1")

    def run(line: str) -> tuple[int, str]:
        name, *arguments = shlex.split(line)
        return importlib.import_module(f"ha.cli.compat.{name}").main(arguments), capsys.readouterr().out

    return run


def xml_of(run: Run, line: str, code: int = 0) -> etree._Element:
    ended, out = run(f"{line} --output-as=xml")
    root = etree.fromstring(out)
    assert (ended, root.tag, root[-1].tag, root[-1].get("code")) == (code, "pacemaker-result", "status", str(code))
    return root


VALUES = [
    ("iso8601 -d '2024-01-31 00:00:00Z' -D P1M", "*/text()",
     ["2024-01-31 00:00:00Z", "1 month", "2024-02-29 00:00:00Z"]),
    ("iso8601 -p 2024-01-01T00:00:00Z/P1D", "period/end/text()", ["2024-01-02 00:00:00Z"]),
    ("crm_ticket -l", "tickets/ticket/@status", ["granted", "revoked"]),
    ("crm_ticket -L -t T", "tickets/ticket/@*", ["T", "granted", "true", "true", "7"]),
    ("crm_ticket -q -t T", "tickets/ticket/@*", ["T", "true", "true", "7", "99"]),
    ("crm_ticket -t T -G owner", "tickets/ticket[@id='T']/attribute[@name='owner']/@value", ["7"]),
    ("crm_ticket -c", "tickets/ticket/constraints/*/@id | resources/resource/@id", ["plain", "several", "a", "b"]),
    ("crm_node -l", "nodes/node/@*", ["1", "n1", "member", "2", "n2", "lost"]),
    ("crm_node -p", "nodes/node/@*", ["1", "n1", "member"]),
    ("crm_node -n", "node-info/@*", ["1", "n1"]),
    ("crm_node -i", "node-info/@nodeid", ["1"]),
    ("crm_node -N 2", "node-info/@uname", ["n2"]),
    ("crm_node -q", "cluster-info/@quorum", ["true"]),
    ("crm_error -n -X 114", "result-code/@name", ["CRM_EX_NO_DC"]),
    ("crm_error -n -r -l", "result-code[@code=-1036]/@name", ["pcmk_rc_bad_xml_patch"]),
]  # fmt: skip
FAILURES = [
    ("cibadmin -E", 107), ("cibadmin -M", 64), ("cibadmin -Q -A //nothing", 105), ("cibadmin stray", 64),
    ("cibadmin -X '<nodes/>'", 64), ("crm_diff -O '<a' -N '<a/>'", 65), ("crm_shadow", 64), ("crm_shadow -w", 105),
    ("crm_ticket -t T -r", 4), ("crm_ticket -t T -C", 4), ("crm_ticket -t '\x01' -l", 105), ("crm_node", 64),
    ("crm_node -N 9", 68), ("iso8601 -d never", 2), ("crm_rule --unknown", 64),
]  # fmt: skip


@pytest.mark.parametrize(("line", "path", "values"), VALUES)
def test_values(run: Run, line: str, path: str, values: list[str]) -> None:
    assert xml_of(run, line).xpath(path) == values


@pytest.mark.parametrize(("line", "code"), FAILURES)
def test_a_failure_is_a_status_with_its_reason(run: Run, line: str, code: int) -> None:
    [status] = xml_of(run, line, code)
    assert status.findtext("errors/error")
    assert Path("cib.xml").read_text() == CIB


@pytest.mark.parametrize(
    ("line", "path"),
    [("cibadmin", "output"), ("cibadmin -o nodes", "output"), ("cibadmin --empty", "output"),
     ("cibadmin -5", "md5-sum/@digest"), ("crm_diff -O '<a/>' -N '<a b=\"c\"/>'", "patchset")],
)  # fmt: skip
def test_both_forms_have_the_same_document(run: Run, line: str, path: str) -> None:
    code, text = run(line)
    assert xml_of(run, line, code).xpath(f"string({path})").strip() == text.strip() != ""


def test_a_shadow_copy(run: Run, monkeypatch: pytest.MonkeyPatch) -> None:
    assert run("crm_shadow -b -r try")[0] == 105
    assert "CIB_shadow=try" in xml_of(run, "crm_shadow -r try --force").findtext("instruction")
    monkeypatch.setenv("CIB_shadow", "try")
    assert xml_of(run, "crm_shadow -F").xpath("shadow/@*") == ["try", "shadow.try"]
    assert xml_of(run, "crm_shadow -p").findtext("shadow/content") == CIB
    assert xml_of(run, "crm_shadow -d").xpath("shadow/*") == []
    run("cibadmin -B")
    patch = etree.fromstring(xml_of(run, "crm_shadow -d", 1).findtext("shadow/xml-patchset"))
    assert patch.xpath("version/*/@epoch") == ["5", "6"]
    Path("cib.xml").unlink()
    assert [run(f"crm_shadow -b -f {command}")[0] for command in ("-d", "-C try", "-c try", "-r try")] == [105] * 4


@pytest.mark.parametrize(
    ("api", "shown"), [("2.38", '<node id="1" uname="n1"/>\n'), ("2.42", '<xpath-query uname="n1"/>\n')]
)
def test_an_attribute_has_the_installed_form(run: Run, monkeypatch: pytest.MonkeyPatch, api: str, shown: str) -> None:
    Path("api").mkdir()
    Path(f"api/api-result-{api}.rng").touch()
    monkeypatch.setenv("PCMK_schema_directory", ".")
    assert run("cibadmin -A //node[@id=1]/@uname") == (0, shown)
    assert etree.fromstring(run("cibadmin -A //node/@uname")[1]).xpath("//@uname") == ["n1", "n2"]


def test_output_to_a_file(run: Run) -> None:
    assert run("cibadmin -B --output-to missing/out") == (73, "")
    assert Path("cib.xml").read_text() == CIB
    nodes = run("cibadmin -Q --sco nodes")[1]
    assert run("cibadmin -o nodes --output-as none") == run("cibadmin -o nodes --output-to cib.xml") == (0, "")
    assert Path("cib.xml").read_text() == nodes


def test_a_changed_file_can_be_parsed_as_a_string(run: Run) -> None:
    assert run("""cibadmin -M --score -X '<cib admin_epoch="admin_epoch+=2"/>'""")[0] == 0
    assert etree.fromstring(Path("cib.xml").read_text()).xpath("@admin_epoch | //@description") == ["2", "größer & <"]


@pytest.mark.parametrize(
    ("changes", "left"),
    [([("delete", 2)], "one n1 three n2"), ([("delete", 0), ("delete", 2)], "n1 two n2"),
     ([("move", 4)], "n1 two three n2 one"), ([("delete", 0), ("delete", 0)], None), ([("delete", 9)], None),
     ([("modify", 0)], None)],
)  # fmt: skip
def test_a_patch_addresses_comments_by_position(run: Run, changes: list[tuple[str, int]], left: str | None) -> None:
    change = '<change operation="{}" path="/cib/configuration/nodes/comment" position="{}"/>'
    Path("patch").write_text(f'<diff format="2">{"".join(change.format(*each) for each in changes)}</diff>')
    code, patched = run("crm_diff -o cib.xml -p patch")
    assert (code, run("cibadmin -P -x patch")[0]) == ((0, 0) if left else (1, 105))
    if left is None:
        assert Path("cib.xml").read_text() == CIB
        return
    for text in (patched, Path("cib.xml").read_text()):
        assert [each.text or each.get("uname") for each in etree.fromstring(text).find("*/nodes")] == left.split()


def test_a_patch_with_another_digest_gets_a_warning(run: Run) -> None:
    for digest, warnings in ((run("cibadmin -6")[1].strip(), 0), ("0" * 32, 1)):
        Path("patch").write_text(f'<diff format="2" digest="{digest}"/>')
        assert len(xml_of(run, "crm_diff -o cib.xml -p patch").findall("status/errors/error")) == warnings


def test_a_sparse_operation_has_the_attributes_that_the_schema_requires(run: Run) -> None:
    history = """<lrm id="1"><lrm_resources><lrm_resource id="a:7" class="ocf" provider="heartbeat" type="Dummy">
      <lrm_rsc_op id="a_start_0" operation="start" call-id="1" rc-code="0" op-status="0" interval="0"
        last-rc-change="1700000000"/></lrm_resource></lrm_resources></lrm>"""
    Path("cib.xml").write_text(CIB.replace('in_ccm="true"/>', f'in_ccm="true">{history}</node_state>'))
    found = xml_of(run, "crm_resource -o").find("operations/operation")
    assert found.xpath("@op | @agent | @exec-time") == ["a_start_0", "ocf:heartbeat:Dummy", "0"]
