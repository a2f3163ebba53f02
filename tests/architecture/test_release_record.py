# SPDX-License-Identifier: GPL-2.0-or-later
"""A second call of the release check continues the first, and its last lines name the commits on which tests passed."""

import shutil
import subprocess
import sys

import pytest

from tests.architecture.test_reports import run_pytest
from tests.documents import REPOSITORY
from tests.reports.record import BEGAN, FAILED, PASSED, WHOLE_PART, Entry, Record, current_commit, describe, run_once

pytestmark = [
    pytest.mark.heavy,
    pytest.mark.skipif(not (shutil.which("git") and (REPOSITORY / ".git").exists()), reason="needs git and a clone"),
]

TESTS = """
import os, pathlib, pytest
HERE = pathlib.Path(__file__).parent
def is_broken(): return (HERE / "broken").exists()

@pytest.fixture(autouse=True)
def named(request):
    with (HERE / "ran").open("a") as file: print(request.node.name, file=file)
@pytest.fixture
def checked():
    yield
    assert not is_broken()

def test_good(): pass  # It runs again, because it may have spoiled the fixture whose teardown fails.
def test_bad(): assert not is_broken()
def test_bad_teardown(checked): pass
def test_skipped():
    if is_broken(): pytest.skip("no IPv6 here")
def test_killed():
    if is_broken(): os._exit(9)
def test_last(): pass
"""


def call(folder, *options):
    """Return pytest's exit status, and the tests that have run."""
    (folder / "ran").write_text("")
    done = run_pytest("-ptests.reports.continuation", f"--record={folder}/record", *options, folder)
    return done.returncode, (folder / "ran").read_text().replace("test_", "").split()


@pytest.mark.parametrize(
    ("options", "not_reached"), [pytest.param([], ["last"], id="alone"), pytest.param(["-n1"], [], id="xdist")]
)
def test_a_second_call_runs_only_what_has_not_passed(tmp_path, options, not_reached):
    (tmp_path / "test_it.py").write_text(TESTS)
    (tmp_path / "test_another.py").write_text(TESTS.partition("def test_good")[0] + "def test_elsewhere(): pass")
    (tmp_path / "broken").touch()
    assert call(tmp_path, *options)[0] != 0
    (tmp_path / "broken").unlink()
    assert call(tmp_path, *options) == (0, ["good", "bad", "bad_teardown", "skipped", "killed", *not_reached])
    assert call(tmp_path, *options) == (0, [])
    assert {entry.commit for entry in Record(tmp_path / "record", "tests").entries()} == {current_commit()}


def test_a_part_without_tests_does_not_pass(tmp_path):
    assert call(tmp_path) == (pytest.ExitCode.NO_TESTS_COLLECTED, [])


def test_tests_are_forgotten_by_name_and_only_in_one_part(tmp_path):
    machines, debian13 = Record(tmp_path / "record", "machines"), Record(tmp_path / "record", "debian13")
    for test in ("test_roll.py::test_a", "test_rpm.py::test_b"):
        machines.add(test, PASSED)
        debian13.add(test, PASSED)
    machines.forget("test_roll")
    assert machines.passed_tests() == ["test_rpm.py::test_b"]
    machines.forget("all")
    assert (machines.entries(), len(debian13.passed_tests())) == ([], 2)


def test_a_program_runs_until_it_has_passed(tmp_path):
    record = Record(tmp_path / "record", "databases")
    assert [run_once(record, "chaos", [program]) for program in ("false", "true", "false")] == [1, 0, 0]


def run_record(*arguments):
    command = [sys.executable, "-m", "tests.reports.record", *arguments]
    return subprocess.run(command, cwd=REPOSITORY, capture_output=True, text=True, check=False)


def test_a_damaged_record_is_refused_with_its_line(tmp_path):
    Record(tmp_path / "record", "twins").add("test_a", PASSED)
    with (tmp_path / "record").open("a") as file:
        file.write('{"part": "tw')
    done = run_record(tmp_path / "record", "twins", "describe")
    assert done.returncode == 1 and "line 2 of" in done.stderr


def test_a_part_fails_while_the_record_has_a_failure(tmp_path):
    def end(outcome):
        return run_record(tmp_path / "record", "twins", "end", outcome).returncode

    record = Record(tmp_path / "record", "twins")
    record.add("test_a", FAILED)
    assert end(PASSED) == 1
    record.add("test_a", PASSED)
    assert (end(FAILED), end(PASSED)) == (1, 0)


def entries(*rows):
    return [Entry("real", test, outcome, commit, 60 * minute) for minute, commit, test, outcome in rows]


INTERRUPTED = [(0, "c1", WHOLE_PART, BEGAN), (1, "c1", "a", PASSED), (2, "c1", "b", PASSED), (5, "c1", "c", FAILED)]
CONTINUED = [*INTERRUPTED, (90, "c2", WHOLE_PART, BEGAN), (92, "c2", "c", PASSED), (92, "c2", WHOLE_PART, PASSED)]
NOTHING_LEFT = [*CONTINUED, (200, "c3", WHOLE_PART, BEGAN), (200, "c3", WHOLE_PART, PASSED)]


@pytest.mark.parametrize(
    ("rows", "expected"),
    [
        ([], "real has not run"),
        (INTERRUPTED, "real has NOT passed after 5 min: 2 passed, 1 failed"),
        (CONTINUED, "real passed in 7 min, on c2 (1 test), c1 (2 tests)"),
        (NOTHING_LEFT, "real passed in 7 min, on c2 (1 test), c1 (2 tests)"),
        ([*INTERRUPTED, (6, "c1", WHOLE_PART, PASSED)], "real has NOT passed after 6 min: 2 passed, 1 failed"),
        ([*CONTINUED, (99, "c3", WHOLE_PART, BEGAN)], "real has NOT passed after 7 min: 3 passed, 0 failed"),
    ],
)
def test_a_part_is_described_by_the_commits_on_which_its_tests_ran(rows, expected):
    assert describe("real", entries(*rows)) == expected
