# SPDX-License-Identifier: GPL-2.0-or-later
"""Files, pipes and arguments as the commands receive them, and the options of the tools that work on files."""

import bz2
import gzip
import io
import os
import subprocess
import sys
from pathlib import Path

import pytest
from click.testing import CliRunner
from lxml import etree

from ha.cib.io.files import CibFiles
from ha.cli.arguments import first_invalid
from ha.cli.compat import cibadmin, crm_diff, crm_shadow, crm_simulate
from ha.cli.compat.crm_report import main as crm_report
from ha.client.errors import SourceError
from ha.client.source.xml_input import read_file
from ha.root import Root
from ha.toolsd.calls import is_served

CIB = """<!-- 前言 --><cib admin_epoch="0" epoch="1" num_updates="0" validate-with="pacemaker-3.9" have-quorum="1">
<configuration><crm_config><cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="false"/>
<nvpair id="o2" name="enable-acl" value="true"/><nvpair id="o3" name="site" value="east-wing"/></cluster_property_set>
</crm_config><nodes><node id="1" uname="n1"/></nodes>
<resources><!-- 注释 --><primitive id="a" class="lsb" type="a" description="状态"/></resources><constraints/>
<acls><acl_role id="r"><acl_permission id="p" kind="read" xpath="//resources"/></acl_role>
<acl_target id="reader"><role id="r"/></acl_target></acls></configuration><status/></cib>"""
GBK = ('<?xml version="1.0" encoding="GBK"?>' + CIB).encode("gbk")
ADD_NODE = ["-C", "-o", "nodes", "-X", '<node id="2" uname="n2"/>']
NOT_UTF8 = os.fsdecode(b"\xd6\xd0")


@pytest.fixture
def cib(tmp_path, monkeypatch):
    path = tmp_path / "cib.xml"
    path.write_text(CIB, encoding="utf-8")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("CIB_shadow_dir", str(tmp_path))
    return path


def give_stdin(monkeypatch, data):
    monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(data)))


def command(name, *arguments, **variables):
    program = Path(sys.executable).with_name(name)
    return subprocess.run([program, *arguments], capture_output=True, env={**os.environ, **variables}, check=False)


@pytest.mark.parametrize("form", [bz2, gzip])
@pytest.mark.parametrize("change", ["cibadmin", "crm_simulate"])
def test_writing_back_keeps_compression_characters_and_comments(cib, form, change):
    cib.write_bytes(form.compress(GBK))
    code = cibadmin.main(ADD_NODE) if change == "cibadmin" else crm_simulate.main(["-QX", "-u", "n2", "-x", str(cib)])
    text = form.decompress(cib.read_bytes()).decode()
    assert code == 0 and all(word in text for word in ('uname="n2"', "前言", "注释", "状态"))


def test_a_cib_on_standard_input_can_be_read_twice_and_not_changed(cib, monkeypatch, capsys):
    monkeypatch.setenv("CIB_file", "-")
    give_stdin(monkeypatch, bz2.compress(GBK))
    assert cibadmin.main(["-Q"]) == cibadmin.main(["-Q"]) == 0
    assert capsys.readouterr().out.count("状态") == 2
    assert cibadmin.main(ADD_NODE) == 74 and not Path("-").exists()


def test_an_endless_file_is_refused_at_the_limit():
    with pytest.raises(SourceError, match="larger than a CIB can be"):
        read_file("/dev/zero")


def test_a_node_starts_with_a_cib_file_in_a_declared_encoding(tmp_path):
    (tmp_path / "cib.xml").write_bytes(GBK)
    xml, _, notes = CibFiles(tmp_path).load()
    assert "状态" in xml.decode() and not notes


def test_the_acls_of_cib_user_apply_to_a_file(cib, monkeypatch, capsys):
    monkeypatch.setenv("CIB_user", "reader")
    assert cibadmin.main(["-Q"]) == 0
    shown = capsys.readouterr().out
    assert "状态" in shown and "east-wing" not in shown
    assert cibadmin.main(ADD_NODE) == 4
    assert crm_simulate.main(["-QLX"]) != 0
    monkeypatch.setenv("CIB_user", "stranger")
    assert cibadmin.main(["-Q"]) == 4
    assert cib.read_text(encoding="utf-8") == CIB


@pytest.mark.parametrize(("line", "culprit"), [
    ("crm_attribute -n site -v ?", "the value of --attr-value"),
    ("crm_attribute -qn?", "the value of --attr-name"),
    ("cibsecret set r p ?", "argument 4"),
    ("cibadmin -Rx ? --root=?", None),
    ("cibadmin -x ? -X ?", "the value of --xml-text"),
    ("crm_verify --xml-f ?", None),
    ("crm_simulate --output-to ? -x?", None),
    ("ha explain ?", "argument 2"),
    ("ha config convert cib ? --to ?", None),
    ("ha report ? --node ?", "the value of --node"),
])  # fmt: skip
def test_only_a_path_may_be_other_than_utf8(line, culprit):
    name, *arguments = line.replace("?", NOT_UTF8).split()
    assert first_invalid(name, arguments) == culprit


def test_invalid_utf8_is_refused_with_a_short_message(cib):
    for done in (command("crm_attribute", "-n", "a", "-v", NOT_UTF8), command("cibadmin", "-Q", CIB_user=NOT_UTF8)):
        assert done.returncode == 64 and b"not valid UTF-8" in done.stderr and done.stderr.count(b"\n") == 1
    assert not is_served("crm_attribute", ["-v", NOT_UTF8])
    assert command("crm_verify", "-x", cib.rename(NOT_UTF8), "--output-as=xml").returncode == 0


# crm_simulate ---------------------------------------------------------------------------------------------------------


def test_in_place_stores_a_new_node_and_the_outcome_in_the_shadow_copy(cib, monkeypatch):
    assert crm_shadow.main(["-b", "-c", "s"]) == 0
    monkeypatch.setenv("CIB_shadow", "s")
    assert crm_simulate.main(["-QLX", "-u", "n2"]) == 0
    shadow = etree.parse("shadow.s")
    assert shadow.xpath("//node/@uname") == ["n1", "n2"]
    assert shadow.xpath("//node_state[.//lrm_rsc_op/@operation='start']/@uname") == ["n2"]
    assert cib.read_text(encoding="utf-8") == CIB


def test_a_failing_operation_implies_a_simulation_and_node_names_match_in_any_case(cib):
    assert crm_simulate.main(["-Q", "-x", str(cib), "-u", "N1", "-F", "a_start_0@N1=1", "-O", "out.xml.bz2"]) == 0
    outcome = etree.fromstring(bz2.decompress(Path("out.xml.bz2").read_bytes()))
    assert outcome.xpath("//node/@uname | //node_state/@uname") == ["n1", "n1"]
    assert "1" in outcome.xpath("//lrm_rsc_op[@operation='start']/@rc-code")


@pytest.mark.parametrize(("good", "bad", "code"), [
    ('kind="read"', 'kind="look"', 78),
    ("pacemaker-3.9", "pacemaker-9999.0", 78),
    ('have-quorum="1"', 'have-quorum="perhaps"', 0),
    ("<status/>", "<status><anything/></status>", 0),
])  # fmt: skip
def test_crm_simulate_refuses_an_invalid_configuration(cib, good, bad, code):
    cib.write_text(CIB.replace(good, bad), encoding="utf-8")
    assert crm_simulate.main(["-QS", "-x", str(cib)]) == code


def test_a_node_name_cannot_break_the_dot_file_or_forge_a_line(cib, capsys):
    assert crm_simulate.main(["-x", str(cib), "-u", 'x"\\\ny', "-D", "g.dot"]) == 0
    assert r'"a_start_0 x\"\\\\ny" [' in Path("g.dot").read_text()
    assert "\ny" not in capsys.readouterr().out


# crm_diff, crm_shadow, crm_report ------------------------------------------------------------------------------------


def test_no_version_ignores_the_counters(monkeypatch):
    newer = CIB.replace(' epoch="1"', ' epoch="7"')
    assert crm_diff.main(["-O", CIB, "-N", newer]) == 1
    give_stdin(monkeypatch, newer.encode())
    assert crm_diff.main(["-u", "-O", CIB, "--stdin"]) == 0


@pytest.mark.parametrize(("original", "options", "code"), [
    (CIB.replace(' epoch="1"', ' epoch="7"'), [], 0),
    (CIB.replace(' epoch="1"', ' epoch="7"'), ["--cib"], 103),
    (CIB.replace('id="a"', 'id="z"'), [], 1),
    ("<cib", [], 65),
])  # fmt: skip
def test_exit_codes_of_a_patch(cib, capsys, original, options, code):
    crm_diff.main(["-O", CIB, "-N", CIB.replace("状态", "other")])
    Path("patch.xml").write_text(capsys.readouterr().out, encoding="utf-8")
    assert crm_diff.main(["-O", original, "-p", "patch.xml", *options]) == code


def test_fragments_are_compared_and_patched(cib, capsys):
    old, new = '<resources><group id="a"/></resources>', '<resources>\n  <group id="b"/>\n</resources>\n'
    assert crm_diff.main(["-O", old, "-N", new]) == 1
    Path("patch.xml").write_text(capsys.readouterr().out)
    assert 'path="/resources"' in Path("patch.xml").read_text()
    assert crm_diff.main(["-O", old, "-p", "patch.xml"]) == 0
    assert capsys.readouterr().out == new


def test_a_damaged_shadow_copy_can_be_reset(cib):
    Path("shadow.s").write_bytes(b"\xff")
    assert crm_shadow.main(["-b", "-r", "s"]) == 0
    assert Path("shadow.s").read_text(encoding="utf-8") == CIB


def test_crm_report_accepts_the_options_of_sos_and_masks_in_any_encoding(cib, short_path):
    root = Root.choose(str(short_path))
    for folder in (root.cib_dir, root.config_dir):
        folder.mkdir(parents=True)
    (root.cib_dir / "cib.xml").write_bytes(GBK)
    root.authkeys.write_bytes("auth 1\n1 sha1 open#sesame\n".encode("utf-16"))
    Path("more.log").write_text("east-wing open#sesame kept\n")
    options = ["--sos-mode", "-S", "-d", "-p", "si.*", "-l", "more.log", "-M", "--dest", "out", "--from", "00:00"]
    done = CliRunner().invoke(crm_report, options, env={"HA_ROOT": root.prefix})
    assert done.exit_code == 0, done.output
    everything = b"".join(path.read_bytes() for path in Path("out").rglob("*") if path.is_file())
    assert b"****** ****** kept" in everything and b"east-wing" not in everything and b"sesame" not in everything
