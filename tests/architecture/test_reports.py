# SPDX-License-Identifier: GPL-2.0-or-later
"""The gate allows no skip for a missing program, names each failure, and shows where the processor time goes."""

import os
import re
import subprocess
import sys
import tempfile

import pytest

from tests.documents import REPOSITORY
from tests.lab.cgroups import own_group
from tests.reports.times import summary

pytestmark = pytest.mark.heavy


def run_pytest(*arguments):
    plugins = ("no:cacheprovider", "xdist.plugin", "tests.reports.outcomes", "tests.reports.meter")
    command = [sys.executable, "-m", "pytest", *(f"-p{plugin}" for plugin in plugins), *arguments]
    environment = os.environ | {"PYTEST_ADDOPTS": "", "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}  # .ci/run sets the first
    with tempfile.TemporaryDirectory() as own_files:  # otherwise it would delete those of earlier runs
        command.append(f"--basetemp={own_files}")
        return subprocess.run(command, cwd=REPOSITORY, env=environment, capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    ("reason", "options", "status"),
    [("needs booth", [], 0), ("needs booth", ["--require-programs"], 1), ("no IPv6 here", ["--require-programs"], 0)],
)
def test_a_missing_program_fails_the_gate(tmp_path, reason, options, status):
    (tmp_path / "test_it.py").write_text(f"import pytest\n@pytest.mark.skip({reason!r})\ndef test_it(): pass\n")
    assert run_pytest(*options, tmp_path).returncode == status


def test_a_failure_is_named_before_the_run_ends(tmp_path):
    tests = "import os\ndef test_bad(): raise OSError('no power')\ndef test_killed(): os._exit(9)\n"
    (tmp_path / "test_it.py").write_text(tests)
    done = run_pytest(tmp_path)
    assert done.returncode == 9
    assert re.search(r"FAILED \S*test_bad\n.*OSError: no power", done.stderr)


def test_a_failure_shows_the_end_of_a_long_error(tmp_path):
    (tmp_path / "test_it.py").write_text("def test_bad(): raise OSError('failed\\n' + 'noise\\n' * 99 + 'the cause')\n")
    report = run_pytest(tmp_path).stderr
    assert "OSError: failed" in report and "the cause" in report and report.count("noise") < 20


def test_the_gate_collects_each_failure_once_with_its_error(tmp_path):
    tests = "def test_good(): pass\ndef test_bad(): raise OSError('no power')\ndef test_unprepared(absent): pass\n"
    (tmp_path / "test_it.py").write_text(tests)
    (failures := tmp_path / "failures").write_text("FAILED earlier\n")
    run_pytest("-n", "1", f"--append-failures={failures}", tmp_path)
    text = failures.read_text()
    assert re.findall(r"^FAILED .*?(\w+)$", text, re.MULTILINE) == ["earlier", "test_bad", "test_unprepared"]
    assert "OSError: no power" in text and "fixture 'absent' not found" in text


def test_the_release_check_collects_each_skip_once_with_its_reason(tmp_path):
    tests = "import pytest\ndef test_good(): pass\ndef test_limited(): pytest.skip('no IPv6 here')\n"
    (tmp_path / "test_it.py").write_text(tests)
    (skips := tmp_path / "skips").touch()
    run_pytest("-n", "1", f"--append-skips={skips}", tmp_path)
    assert re.fullmatch(r"SKIPPED \S*test_limited: no IPv6 here\n", skips.read_text())


REPEATS = """
import pytest
pytestmark = pytest.mark.heavy_repeats
def test_single(): pass
@pytest.mark.parametrize("case", "abc")
def test_first(case): pass
@pytest.mark.heavy_repeats({sample})
@pytest.mark.parametrize("case", "abc")
def test_named(case): pass
"""


def test_only_the_cases_outside_the_sample_are_heavy(tmp_path):
    (tmp_path / "test_it.py").write_text(REPEATS.format(sample="'b', 'c'"))
    listed = run_pytest("-ptests.marking", "-m", "heavy", "-rp", tmp_path).stdout
    assert re.findall(r"PASSED .*::test_(.*)", listed) == ["first[b]", "first[c]", "named[a]"]


def test_a_sample_with_an_unknown_case_is_an_error(tmp_path):
    (tmp_path / "test_it.py").write_text(REPEATS.format(sample="'b', 'd'"))
    done = run_pytest("-ptests.marking", tmp_path)
    assert done.returncode != 0 and "test_named has no case d" in done.stdout


BUSY_DAEMON = """
import subprocess, sys
from tests.lab.cgroups import own_group
def test_busy():  # The orphan is no child of the test, which only waits for its output to end.
    work = "import os, time\\nif not os.fork():\\n  while time.process_time() < 0.3: pass"
    subprocess.run([sys.executable, "-c", work], stdout=subprocess.PIPE)
def test_idle(): print("group", own_group())
"""


@pytest.mark.skipif(os.geteuid() != 0 or not own_group(), reason="needs root and a cgroup2 mount")
def test_the_time_of_a_daemon_counts_for_its_test(tmp_path):
    (tmp_path / "test_it.py").write_text(BUSY_DAEMON)
    done = run_pytest("-n", "1", "-rP", f"--append-times={tmp_path}/times", tmp_path)
    busy, idle = (line.split("\t") for line in (tmp_path / "times").read_text().splitlines())
    assert (busy[2].rpartition(":")[2], idle[2].rpartition(":")[2]) == ("test_busy", "test_idle")
    assert float(busy[0]) >= 0.3
    assert not os.path.exists(re.search(r"^group (.*/ha-tests-.*)", done.stdout, re.MULTILINE)[1])


TIMES = [
    "0.5\t1\ttests/unit/pe/test_a.py::test_a[1]",
    "0.7\t1\ttests/unit/pe/test_a.py::test_a[a\tb/c]",
    "3.5\t9\ttests/unit/pe/test_a.py::test_a[large]",
    "20\t60\ttests/machines/test_b.py::test_b",
]


def test_the_report_adds_up_suites_and_cheap_cases():
    assert [line.strip() for line in summary(TIMES)] == [
        "Processor time of each suite:",
        "20.0 s  tests/machines",
        "4.7 s  tests/unit (3 tests)",
        "24.7 s  all (4 tests)",
        "The most expensive tests:",
        "20.0 s  tests/machines/test_b.py::test_b",
        "3.5 s  tests/unit/pe/test_a.py::test_a[large]",
        "1.2 s  tests/unit/pe/test_a.py::test_a (2 cases)",
    ]


def test_the_report_on_one_suite_lists_its_twenty_most_expensive_tests():
    lines = [f"{number}\t1\ttests/sim/test_c.py::test_{number}" for number in range(30)]
    listed = summary([*TIMES, *lines], "tests/sim")[4:]
    assert [line.rpartition("_")[2] for line in listed] == [str(number) for number in range(29, 9, -1)]
