# SPDX-License-Identifier: GPL-2.0-or-later
"""The tools read the command lines that agents build from unset variables as Pacemaker 2.1.5 does."""

from __future__ import annotations

import contextlib
import importlib
import shlex
import sys
from types import SimpleNamespace

import pytest

from ha.cli.compat import attrd_updater, attribute_request, crm_attribute, stonith_admin
from ha.client.source.file import CibFile
from tests.unit.cli.two_nodes import cib, primitive

STATUS = """<status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
<lrm id="1"><lrm_resources><lrm_resource id="db" class="ocf" provider="heartbeat" type="Dummy">
<lrm_rsc_op id="db_last_0" operation="start" call-id="2" rc-code="0" op-status="0" interval="0"/>
</lrm_resource></lrm_resources></lrm></node_state><tickets><ticket_state id="T" granted="true"/></tickets></status>"""


@pytest.fixture(autouse=True)
def stored(short_path, monkeypatch):
    path = short_path / "cib.xml"
    configuration, _, _ = cib(primitive("db", "Dummy")).partition("<status")
    path.write_text(f"{configuration}{STATUS}</cib>")
    monkeypatch.setenv("HA_ROOT", str(short_path))
    monkeypatch.setenv("CIB_file", str(path))
    monkeypatch.setenv("OCF_RESOURCE_INSTANCE", "db")
    monkeypatch.setenv("OCF_RESKEY_CRM_meta_on_node", "n1")
    return path


def run(line):
    tool, *words = shlex.split(line)
    return importlib.import_module(f"ha.cli.compat.{tool}").main(words)


@pytest.mark.parametrize(
    ("change", "value"),
    [
        ("crm_attribute '' '' -v 150 --promotion", "150"),
        ("crm_attribute -p -v two words -", "two"),
        ("crm_attribute -p -v 1 -- -v 2", "1"),
        ("crm_attribute -p -v 1 -v 2", "2"),
        ("crm_attribute -p -v ''", ""),
        ("crm_attribute -p -v --", "--"),
        ("crm_attribute -p -v=1", "1"),
        ("crm_attribute -p -qv -INFINITY", "-INFINITY"),
        ("crm_attribute -pdb --upd -q --quiet=yes", "-q"),
        ("crm_attribute -t '' -l reboot -n other -p -v 1", "1"),
        ("crm_attribute -p other -n master-db -v 1", "1"),
        ("crm_master '' -l reboot -v 5 surplus", "5"),
    ],
)
def test_a_score_is_set(change, value, capsys):
    assert run(change) == 0
    assert run("crm_attribute '' '' -G -q --promotion") == 0
    assert capsys.readouterr() == (f"{value}\n", "")


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("crm_attribute -N '' -n site -v 1", 105),
        ("crm_attribute -N '' -l reboot -n site -v 1", 105),
        ("crm_attribute -N -n site -G -d none", 105),
        ("crm_attribute -n '' -G", 105),
        ("crm_attribute -n '' -D", 0),
        ("crm_attribute -n '' -v 1", 64),
        ("crm_attribute -n site -v", 64),
        ("crm_attribute -n site -v 1 -qx", 64),
        ("crm_attribute -n site -v 1 --attr", 64),
        ("crm_attribute -t '' -n site -v 1", 64),
        ("crm_attribute -t '' -z -N n1 -n cpu -G -d 0", 0),
        ("attrd_updater -n '' -Q -A", 105),
        ("attrd_updater -n '' -D", 0),
        ("attrd_updater -n '' -U 1", 64),
        ("crm_master -N '' -v 1", 105),
        ("crm_master -r '' -v 1", 1),
        ("crm_standby -N '' -G ''", 0),
        ("crm_failcount -D -r '' -N n1", 64),
        ("crm_failcount -D -r db -N ''", 64),
        ("crm_resource --cleanup -r ''", 105),
        ("crm_resource --refresh -r db -N ''", 105),
        ("crm_resource --list -r ''", 0),
        ("crm_resource --ban -r db --locate", 0),
        ("crm_resource --locate -r db ''", 64),
        ("crm_mon '' -1 --output-as '' -m '' --node -1 surplus", 0),
        ("crm_node '' -n surplus", 0),
        ("crm_ticket -t '' -l", 105),
        ("crm_ticket -t '' -G standby -d false", 0),
        ("crm_verify '-?'", 0),
        ("crm_error -X 105 -n 64", 0),
        ("cibadmin -Q -t ''", 0),
        ("cibadmin -Q ''", 64),
        ("cibadmin -Q --xpath ''", 105),
        ("crm_shadow --which ''", 64),
        ("stonith_admin --history '' --cleanup", 0),
        ("stonith_admin --list ''", 0),
    ],
)
def test_the_exit_code_of_a_call_that_changes_nothing(line, code, stored):
    before = stored.read_text()
    assert run(line) == code
    assert stored.read_text() == before


def test_a_terminal_shows_which_words_are_ignored(monkeypatch, capsys):
    monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
    assert run("crm_attribute -n site -v two words ''") == 0
    assert capsys.readouterr().err == "crm_attribute: ignoring what belongs to no option: 'words'\n"


def test_an_operation_is_listed_without_the_details_that_it_lacks(capsys):
    assert run("crm_resource -O") == 0
    assert capsys.readouterr().out.endswith(": db_last_0 (node=n1, call=2, rc=0): complete\n")


def test_an_invalid_tolerance_excuses_no_fencing():
    assert stonith_admin.parser().parse_args(["--reboot", "n1", "--tolerance", ""]).tolerance == 0


@pytest.mark.parametrize(
    ("line", "changes", "warns"),
    [
        ("-v 1 -d -q", [("1", 0, True)], False),
        ("-D -d -q", [(None, 0, True)], False),
        ("-v 1 -d '' ''", [("1", 0, True)], False),
        ("-v 1 -d 5s", [("1", 5000, True)], False),
        ("-B 1 -d 0", [("1", 0, False)], False),
        ("-B 1 -d ''", [("1", 0, True)], True),
        ("-B 1", [("1", 0, True)], True),
        ("-Y -d -q", [], True),
    ],
)
def test_an_invalid_delay_leaves_the_dampening_unchanged(line, changes, warns, monkeypatch, capsys):
    sent = []
    attrd = SimpleNamespace(new_request_id=lambda: "1", node="n1")
    monkeypatch.setattr(attrd_updater.Connection, "open", lambda *_, **__: contextlib.nullcontext(attrd))
    monkeypatch.setattr(attrd_updater, "update", lambda _, request, *__, **___: sent.append(request))
    assert run(f"attrd_updater -n lustred {line}") == 0
    assert [(each.value, each.dampen_ms, each.keep_dampening) for each in sent] == changes
    assert ("--delay" in capsys.readouterr().err) == warns


@pytest.mark.parametrize(("node", "code", "asked"), [("n2", 0, ["n2"]), ("stranger", 105, [])])
def test_attrd_is_asked_only_for_a_node_in_the_cib(node, code, asked, stored, monkeypatch):
    nodes = []
    monkeypatch.delenv("CIB_file")
    monkeypatch.setattr(attribute_request, "open_cib", lambda _, program: CibFile(stored, program))
    monkeypatch.setattr(attribute_request, "set_transient", lambda _, node, *__, **___: nodes.append(node))
    assert crm_attribute.main(["-N", node, "-l", "reboot", "-n", "a", "-v", "1"]) == code
    assert nodes == asked
