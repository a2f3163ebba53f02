# SPDX-License-Identifier: GPL-2.0-or-later
"""On the survivor of two nodes, Pacemaker's tools report quorum, and no copy of the configuration has the record."""

import contextlib
import importlib
import shlex
from pathlib import Path
from types import SimpleNamespace

import pytest
from lxml import etree

from ha.admin.backup.stored_state import lasting_part
from ha.ccm.msg import Member, MembershipEvent, View, ViewId
from ha.cib.language.survivor import ATTRIBUTE, has_quorum, read_survivor
from ha.cib.model.pacemaker_copy import for_pacemaker
from ha.cib.model.release import why_not_schedulable
from ha.ipc.client import Connection
from tests.unit.cli.survivor import survivor_cib


@pytest.fixture
def run(tmp_path, monkeypatch, capsys):
    """Return a function that runs a command line on a CIB, and returns its exit code and standard output."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("CIB_file", "cib.xml")
    monkeypatch.setenv("HA_ROOT", "/nonexistent")

    def run(line, cib=None):
        Path("cib.xml").write_text(cib or survivor_cib())
        name, *arguments = shlex.split(line)
        return importlib.import_module(f"ha.cli.compat.{name}").main(arguments), capsys.readouterr().out

    return run


def test_crm_mon_reports_quorum_and_the_unclean_peer(run):
    text = run("crm_mon -1")[1]
    assert "partition with quorum" in text and "Node n2: UNCLEAN (offline)" in text
    assert "unmanaged" not in text and "maintenance" not in text
    assert "with quorum" in run("crm_mon --output-as=html")[1]
    report = etree.fromstring(run("crm_mon --output-as=xml")[1])
    assert report.xpath("summary/current_dc/@with_quorum") == ["true"]
    assert report.xpath("nodes/node[@name='n2']/@*[name()='online' or name()='unclean']") == ["false", "true"]
    assert report.xpath("summary/cluster_options/@no-quorum-policy") == ["stop"]
    assert "WITHOUT quorum" in run("crm_mon -1", survivor_cib(keeps=False))[1]


@pytest.mark.parametrize(
    ("is_survivor", "keeps", "answer"),
    [(True, True, (0, "1\n")), (True, False, (106, "0\n")), (False, True, (106, "0\n"))],
)
def test_crm_node_asks_the_cib_only_on_a_survivor(run, monkeypatch, is_survivor, keeps, answer):
    view = View(ViewId(2, "n1"), (Member("n1", 1),), False, is_survivor=is_survivor)
    ccm = SimpleNamespace(node="n1", ask=lambda *_: MembershipEvent(event="INVALID", view=view))
    monkeypatch.setattr(Connection, "open", lambda *_, **__: contextlib.nullcontext(ccm))
    assert run("crm_node -q", survivor_cib(keeps=keeps)) == answer


@pytest.mark.parametrize(
    ("events", "is_quorate", "is_survivor"),
    [("--quorum true", True, False), ("--quorum false", False, False), ("--node-down n2", True, False),
     ("--node-up N2", True, False), ("--node-up n1", False, True), ("--node-fail n2", False, True)],
)  # fmt: skip
def test_simulated_events_end_the_record(run, events, is_quorate, is_survivor):
    assert run(f"crm_simulate -x cib.xml {events} --save-output out.xml")[0] == 0
    after = etree.parse("out.xml").getroot()
    assert (has_quorum(after), read_survivor(after) is not None) == (is_quorate, is_survivor)


def test_a_backup_and_the_copy_for_pacemaker_lack_the_record():
    for copy in (etree.tostring(lasting_part(survivor_cib())), for_pacemaker(survivor_cib().encode(), {}, ())):
        assert ATTRIBUTE.encode() not in copy and b"have-quorum" not in copy


def test_a_cib_of_a_later_release_is_scheduled_on_a_survivor_as_without_quorum():
    later = survivor_cib().replace("pacemaker-3.9", "pacemaker-9.0").encode()
    assert not why_not_schedulable(later)
    assert "later release" in why_not_schedulable(later.replace(ATTRIBUTE.encode(), b"other"))
