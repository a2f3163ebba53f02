# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha log show`, and following the log."""

from __future__ import annotations

import json

import pytest
from click.testing import CliRunner

from ha.cli.ha.root_group import main
from ha.client import log
from ha.client.source.report_archive import Evidence
from ha.lib.log_events import NodeFenced, fields_of
from ha.logd.model import json_line, text_line
from ha.logd.msg import Record
from ha.root import Root


def lines(node, *times, form=text_line, event=None):
    records = (
        Record(at_ms=at, boot_ms=at, module="crmd", node=node, pid=7, level="info", text=f"{node}@{at}", event=event)
        for at in times
    )
    return "".join(form(record) + "\n" for record in records)


@pytest.fixture
def path(short_path):
    found = Root.choose(str(short_path)).log_dir / "ha-log"
    found.parent.mkdir(parents=True)
    return found


@pytest.fixture
def peers(monkeypatch):
    found = []
    monkeypatch.setattr(log, "evidence_of_members", lambda *_, **__: found)
    return found


def show(root, *words):
    return CliRunner().invoke(main, ["log", "show", "--root", str(root), *words])


def texts(logs):
    return [line.text for line in logs.merged()]


def test_the_end_is_shown_as_text_whatever_form_is_stored(short_path, path):
    path.with_name("ha-log.1").write_text(lines("n1", 1, 2))
    path.write_text(lines("n1", 3, form=json_line) + lines("n1", 4, event=fields_of(NodeFenced("n2"))))
    assert show(short_path, "-n", "3").stdout == lines("n1", 2, 3, 4)
    assert show(short_path, "-n", "0").stdout == show(short_path, "--since", "1s").stdout == ""
    shown = json.loads(show(short_path, "--output-as", "json").stdout)["lines"]
    assert [line["event"] for line in shown] == [None, None, None, {"name": "node-fenced", "node": "n2"}]


def test_logs_are_merged_by_time_and_missing_nodes_are_listed(short_path, path, peers):
    path.write_text(lines("n1", 1, 4, 3))
    peers += [Evidence("n2", {"logs/ha-log": lines("n2", 2, 5).encode()}), Evidence("n3", remarks=["it is dead"])]
    result = show(short_path, "--all-nodes")
    assert [line.split()[-1] for line in result.stdout.splitlines()] == ["n1@1", "n2@2", "n1@4", "n1@3", "n2@5"]
    assert "n3: it is dead" in result.stderr


@pytest.mark.parametrize("words", [[], ["--follow"]])
def test_a_node_without_a_log_is_an_error(short_path, words):
    result = show(short_path, *words)
    assert (result.exit_code, "this node has no ha-log" in result.stderr) == (66, True)


def test_following_gives_each_line_once_through_half_lines_rotation_and_truncation(short_path, path):
    path.write_text(lines("n1", 1) + lines("n1", 2)[:20])
    rounds = log.follow(Root.choose(str(short_path)), sleep=lambda _: None)
    assert texts(next(rounds)) == ["n1@1"]
    assert texts(next(rounds)) == []
    path.write_text(lines("n1", 1, 2, 3))
    path.rename(path.with_name("ha-log.1"))
    path.write_text(lines("n1", 4, 5))
    assert texts(next(rounds)) == ["n1@2", "n1@3", "n1@4", "n1@5"]
    path.write_text(lines("n1", 6))
    assert texts(next(rounds)) == ["n1@6"]


def test_following_peers_repeats_nothing_after_a_peer_was_unreachable(short_path, path, peers):
    path.write_text("")
    rounds = log.follow(Root.choose(str(short_path)), all_nodes=True, sleep=lambda _: None)
    peers[:] = [Evidence("n2", {"logs/ha-log": lines("n2", 1).encode()})]
    assert texts(next(rounds)) == ["n2@1"]
    peers[:] = [Evidence("n2", remarks=["it is dead"])]
    assert [next(rounds).unasked for _ in range(2)] == [["n2: it is dead"], []]
    peers[:] = [Evidence("n2", {"logs/ha-log": lines("n2", 1, 1, 2).encode()})]
    assert texts(next(rounds)) == ["n2@1", "n2@2"]
