# SPDX-License-Identifier: GPL-2.0-or-later
"""How the name of sbd's slot is read, and what the status and the checks make of it. A script stands in for sbd."""

from __future__ import annotations

import pytest

from ha.cli.render import fencing as render
from ha.client.check import sbd as check
from ha.client.status.observations import Observations
from ha.client.status.verdict import judge
from ha.lib.sbd.header import read_slot_name
from ha.lib.sbd.watchers import find_daemon
from ha.pe.view import view_of
from tests.unit.sbd.test_local_facts import CIB, GOOD, INQUISITOR, fill_proc, node_with
from tests.unit.stonith.test_sbd_lease import status
from tests.unit.stonith.test_sbd_slots import cluster

SBD = r"""#!/bin/sh
[ "$*" = "-d /dev/b list" ] || { echo "== disk $2 unreadable!" >&2; exit 1; }
printf '1\tn2\treset\tn1\n12\tn2.example.org\tclear\t\n'
"""
STATE = b'<node_state id="%d" uname="n%d" in_ccm="true" crmd="online" join="member" expected="member"/>'
ONLINE = CIB.replace(b"<status/>", b"<status>%s%s</status>" % (STATE % (1, 1), STATE % (2, 2)))


@pytest.fixture
def root(tmp_path):
    root = node_with(tmp_path, GOOD + 'SBD_OPTS="-n n2"\n')
    root.path("/usr/sbin/sbd").write_text(SBD)
    return root


def shown(reported, capsys):
    render.show(reported, 0)
    return " ".join(capsys.readouterr().out.split())


def test_the_name_comes_from_the_watchers_number_on_the_first_readable_disk(root, tmp_path):
    titles = {11: "sbd: watcher: /dev/a - slot: 1", 12: "sbd: watcher: /dev/b - slot: 12 - uuid: 7c1e"}
    fill_proc(tmp_path, [INQUISITOR, *((pid, title, "S 10") for pid, title in titles.items())])
    assert read_slot_name(root, sorted(find_daemon([], tmp_path).slots)) == "n2.example.org"


def test_a_failure_names_every_disk(root):
    with pytest.raises(OSError, match=r"/dev/a list` shows no slot 1 \(exit code 1\); .*/dev/b list` shows no slot 2"):
        read_slot_name(root, [("/dev/a", 1), ("/dev/b", 2)])


def test_the_status_and_the_check_report_a_wrong_slot(root, monkeypatch, capsys):
    reported, reason = status(cluster({"n2": "other"})), "sbd on n2 reads the slot other"
    problems = judge(view_of(ONLINE, 0), Observations(fencing=reported)).problems
    found = {each.code: each.severity for each in problems if reason in each.text}
    assert found == {"node-unfenceable": "error", "sbd-wrong-slot": "warning"}
    monkeypatch.setattr(check, "fencing_status", lambda root: reported)
    assert [each.code for each in check.sbd_findings(root, CIB)] == ["sbd-wrong-slot"]
    assert "n2 1 disk FAILED: wrong sbd slot" in shown(reported, capsys)


def test_an_unknown_slot_is_listed_as_not_checked_and_is_no_problem(capsys):
    reported = status(cluster({"n2": OSError("the disk hangs")}))
    note = "sbd's slot was not checked on n2: the disk hangs"
    assert note in judge(view_of(ONLINE, 0), Observations(fencing=reported)).unchecked
    assert note in shown(reported, capsys)
    assert [each for each in reported.findings if each.node] == []
