# SPDX-License-Identifier: GPL-2.0-or-later
"""The lists that divide the suites name existing tests and cover every subject, and the gate allows no skip."""

import os
import re
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.suites import EXTRA, LONG_SEARCHES, PEERS, QUICK_REAL, RELEASE_ONLY

TESTS = Path(__file__).parents[1]


@pytest.mark.parametrize("entry", [*LONG_SEARCHES, *QUICK_REAL, *PEERS, *EXTRA, *RELEASE_ONLY])
def test_an_entry_names_an_existing_test(entry):
    file, _, function = entry.partition("[")[0].partition("::")
    assert f"def {function or 'test_'}" in (TESTS / file).read_text()


def test_make_test_runs_real_processes_for_every_subject():
    subjects = {path.parent.name for path in TESTS.glob("real/*/test_*.py")}
    assert {entry.split("/")[1] for entry in QUICK_REAL} == subjects


def run_pytest(*arguments):
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", *arguments]
    environment = os.environ | {"PYTEST_ADDOPTS": ""}  # .ci/run sets it
    return subprocess.run(command, cwd=TESTS.parent, env=environment, capture_output=True, text=True, check=False)


def test_the_gate_selects_each_case_that_its_list_names():
    cases = [f"tests/{entry}" for entry in (*PEERS, *EXTRA) if entry.endswith("]")]
    files = {case.partition("::")[0] for case in cases}
    selected = run_pytest("--collect-only", "-o", "addopts=-q", "-m", "not release", *files).stdout.splitlines()
    assert set(cases) <= set(selected)


@pytest.mark.parametrize(
    ("reason", "options", "status"),
    [("needs booth", [], 0), ("needs booth", ["--require-programs"], 1), ("no IPv6 here", ["--require-programs"], 0)],
)
def test_a_missing_program_fails_the_gate(tmp_path, reason, options, status):
    (tmp_path / "test_it.py").write_text(f"import pytest\n@pytest.mark.skip({reason!r})\ndef test_it(): pass\n")
    assert run_pytest("-p", "tests.conftest", *options, tmp_path).returncode == status


def test_an_extra_test_is_in_no_other_list():
    others = (*QUICK_REAL, *PEERS, *RELEASE_ONLY)
    assert [entry for entry in EXTRA if entry.startswith(others) or any(o.startswith(entry) for o in others)] == []


@pytest.mark.parametrize(("seconds_left", "status", "summary"), [(3600, 1, "1 failed"), (-1, 0, "1 skipped")])
def test_no_test_begins_when_the_time_is_up(tmp_path, seconds_left, status, summary):
    (tmp_path / "test_it.py").write_text("def test_it(): raise OSError('no power')\n")
    until = f"--begin-until={time.time() + seconds_left}"
    done = run_pytest("-p", "tests.conftest", "--require-programs", until, tmp_path)
    assert (done.returncode, summary in done.stdout) == (status, True)


def test_a_failure_is_named_before_the_run_ends(tmp_path):
    tests = "import os\ndef test_bad(): raise OSError('no power')\ndef test_killed(): os._exit(9)\n"
    (tmp_path / "test_it.py").write_text(tests)
    done = run_pytest("-p", "tests.conftest", tmp_path)
    assert done.returncode == 9
    assert re.search(r"FAILED \S*test_bad\n.*OSError: no power", done.stderr)


def test_the_gate_collects_each_failure_once_with_its_error(tmp_path):
    tests = "def test_good(): pass\ndef test_bad(): raise OSError('no power')\ndef test_unprepared(absent): pass\n"
    (tmp_path / "test_it.py").write_text(tests)
    (failures := tmp_path / "failures").write_text("FAILED earlier\n")
    run_pytest("-p", "tests.conftest", "-n", "1", f"--append-failures={failures}", tmp_path)
    text = failures.read_text()
    assert re.findall(r"^FAILED .*?(\w+)$", text, re.MULTILINE) == ["earlier", "test_bad", "test_unprepared"]
    assert "OSError: no power" in text and "fixture 'absent' not found" in text


def test_the_release_check_collects_each_skip_once_with_its_reason(tmp_path):
    tests = "import pytest\ndef test_good(): pass\ndef test_limited(): pytest.skip('no IPv6 here')\n"
    (tmp_path / "test_it.py").write_text(tests)
    (skips := tmp_path / "skips").touch()
    run_pytest("-p", "tests.conftest", "-n", "1", f"--append-skips={skips}", tmp_path)
    assert re.fullmatch(r"SKIPPED \S*test_limited: no IPv6 here\n", skips.read_text())
