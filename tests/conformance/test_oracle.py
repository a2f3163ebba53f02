# SPDX-License-Identifier: GPL-2.0-or-later
"""A stored digest from the newest release explains a difference from an old release only for that exact result."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

from tests.conformance import checker
from tests.conformance.cases import produce
from tests.conformance.fuzz import EXAMPLE
from tests.conformance.oracle import AGE, NOT_ASKED, UNEXPLAINED, digest, explain
from tests.conformance.reference import EQUAL, Answer


def test_a_stored_digest_explains_a_difference_from_the_old_release(tmp_path: Path) -> None:
    path = tmp_path / "cib.xml"
    path.write_bytes(EXAMPLE.replace(b"<cib ", b'<cib execution-date="1700000000" ', 1))
    case = checker.Case("some")
    cases = SimpleNamespace(path=lambda _case, _part: path)
    ours = produce(cases, case)
    same = Answer(ours.summary, ours.scores, ours.graph, ours.dot)
    cases.expected = same.expected
    assert explain(cases, case, None, {})[0] == EQUAL
    cases.expected = Answer(ours.summary, ours.scores.replace(": 0\n", ": 7\n", 1), ours.graph, ours.dot).expected
    assert explain(cases, case, None, {})[0] == NOT_ASKED
    assert explain(cases, case, None, {"some": digest(ours)})[0] == AGE
    assert explain(cases, case, None, {"some": "another"})[0] == UNEXPLAINED
