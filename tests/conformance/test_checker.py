# SPDX-License-Identifier: GPL-2.0-or-later
"""The checker reads a checkout of Pacemaker, rejects altered output, and explains how to get cases."""

import pytest

from tests.conformance import checker, run
from tests.conformance.cases import produce
from tests.conformance.checker.self_test import self_test
from tests.conformance.generator.random_cib import make_random

AS_LISTS = 'TESTS = [[["one", "First"], ["dated", "Second", ["-t", "2020-01-01"]], ["absent", "No input"]]]'
AS_CALLS = 'TESTS = [Group([Test("one", "First"), Test("dated", "Second", ["-t", "2020-01-01"])])]'


def make_checkout(folder, script):
    """Lay out two cases like Pacemaker does, with our own output as the expected output."""
    data = folder / "cts" / "scheduler"
    for part in ("xml", "exp", "dot", "scores", "summary"):
        (data / part).mkdir(parents=True)
    (data.parent / "cts-scheduler.in").write_text(f"#!@PYTHON@\n{script}\n")
    for seed, name in enumerate(("one", "dated", "unlisted")):
        (data / "xml" / f"{name}.xml").write_text(make_random(seed, 2, 3, "groups,orders", "2.1"))
    cases = checker.CaseSet(folder)
    for case in cases.cases:
        out = produce(cases, case)
        for part, text in {"exp": out.graph, "dot": out.dot, "scores": out.scores, "summary": out.summary}.items():
            cases.path(case, part).write_text(text)
    return cases


@pytest.mark.parametrize("script", [AS_LISTS, AS_CALLS], ids=["2.1", "3.0"])
def test_a_checkout_gives_its_listed_cases_with_their_arguments(tmp_path, capsys, script):
    cases = make_checkout(tmp_path, script)
    assert [(case.name, case.args) for case in cases.cases] == [("one", []), ("dated", ["-t", "2020-01-01"])]
    cases.path(cases.cases[0], "scores").write_text("other scores\n")
    assert run.main([str(tmp_path), "--failed"]) == 0
    assert [line.strip() for line in capsys.readouterr().out.splitlines() if "misses" in line] == ["one (00) misses L4"]


def test_the_checker_rejects_each_kind_of_altered_output(tmp_path):
    cases = make_checkout(tmp_path, AS_LISTS)
    assert self_test(cases, cases.cases, seed=1) == 0


@pytest.mark.parametrize("folder", [None, ".", "missing"])
def test_a_run_without_cases_fails_with_instructions(tmp_path, capsys, folder):
    assert run.main([str(tmp_path / folder)] if folder else []) == 66
    assert "make conformance CASES=" in capsys.readouterr().err
