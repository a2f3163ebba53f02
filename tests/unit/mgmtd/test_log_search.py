# SPDX-License-Identifier: GPL-2.0-or-later
"""The search in the nodes' logs: its filters, its bounds and its masks."""

import pytest

from ha.client.source.report_archive import Evidence
from ha.logd.model import stamp
from ha.mgmtd.views import log_search
from ha.mgmtd.views.log_search import Filter, excerpt_of, search_logs
from ha.root import Root


def line(second, text, node="n1", module="crmd", level="info"):
    return f"{stamp(second * 1000)} {node} {module}[7]: {level}: {text}\n".encode()


LOGS = [
    Evidence("n1", files={"ha-log.1": line(1, "a"), "ha-log": line(3, "Ü", level="error") + b"\xff\n" + line(5, "e")}),
    Evidence("n2", files={"ha-log": line(2, "b", "n2", "lrmd") + line(4, "d", "n2", level="warning") + b"1970"}),
    Evidence("n3", remarks=["not asked: it is dead"]),
]


@pytest.mark.parametrize(
    ("wanted", "texts", "more"),
    [
        (Filter(limit=5), "abÜde", False),
        (Filter(limit=2), "de", True),
        (Filter(level="warning"), "Üd", False),
        (Filter(module="lrmd", limit=1), "b", False),
        (Filter(text="ü"), "Ü", False),
        (Filter(text=".*"), "", False),
        (Filter(since_s=7), "Üde", False),
    ],
)
def test_the_newest_matching_lines_are_merged_by_time(wanted, texts, more):
    found = excerpt_of(LOGS, wanted, (), now_s=10)
    assert ("".join(each.text for each in found.lines), found.more) == (texts, more)
    assert found.gaps == ["n3: not asked: it is dead"]


def texts_in(data, searched=""):
    found = excerpt_of([Evidence("n1", files={"ha-log": data})], Filter(text=searched), {"hunter22"}, now_s=10)
    return [each.text for each in found.lines]


def test_neither_a_search_nor_a_logged_request_confirms_a_guess():
    data = line(1, "wrong: hunter22") + line(2, "ran with --password former")
    assert texts_in(data) == ["wrong: ******", "ran with --password ******"]
    assert texts_in(data, "wrong: h") == texts_in(data, "former") == []
    assert texts_in(line(1, "POST /hunter22", module="mgmtd")) == ["POST /hunter22"]


def test_a_long_line_is_masked_before_it_is_cut():
    start = "x" * (log_search.MAX_TEXT_CHARACTERS - 4)
    assert texts_in(line(1, f"{start}hunter22")) == [f"{start}****…"]


def test_a_cut_file_and_a_stopped_cluster_are_reported_beside_the_lines(short_path, monkeypatch):
    path = short_path / "ha-log"
    path.write_bytes(line(1, "a") + line(2, "b"))
    monkeypatch.setattr(log_search, "own_paths", lambda _: [path])
    monkeypatch.setattr(log_search, "MAX_FILE_BYTES", len(line(2, "b")) + 5)
    found = search_logs([Root.choose(str(short_path))], Filter(), ())
    assert [each.text for each in found.lines] == ["b"]
    assert "only its last" in found.gaps[0]
    assert found.gaps[1].startswith("Other nodes: ")
