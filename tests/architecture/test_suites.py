# SPDX-License-Identifier: GPL-2.0-or-later
"""`make check`, `make test` and .ci/run each contain the one before, and the gate leaves out no folder."""

import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.documents import REPOSITORY
from tests.polling import pause_s

FOLDERS = {path.relative_to(REPOSITORY / "tests").parts[0] for path in REPOSITORY.glob("tests/**/test_*.py")}
MARKERS = {"": {}, "heavy": {"heavy": True}, "release": {"release": True}, "both": {"heavy": True, "release": True}}


def commands(*targets):
    make = ["make", "--dry-run", "--no-print-directory", "--old-file=setup", *targets]
    return subprocess.check_output(make, cwd=REPOSITORY, text=True).splitlines()


def selected(*targets):
    """Return the kinds of test that these targets run, as pairs of a folder and a marker, once for each run."""
    kinds = []
    for words in (shlex.split(line) for line in commands(*targets) if " -m pytest " in line):
        expression = words[words.index("-m", words.index("pytest")) + 1]
        markers = [
            name for name, given in MARKERS.items() if eval(expression, {"heavy": False, "release": False} | given)
        ]
        folders = [word.removeprefix("tests/") for word in words if word.startswith("tests/")]
        kinds += [(folder, marker) for folder in folders for marker in markers]
    return kinds


def test_make_test_contains_make_check():
    assert set(commands("lint")) <= set(commands("check")) & set(commands("test"))
    assert set() < set(selected("check")) < set(selected("test"))


def test_the_gate_runs_each_test_without_the_marker_release_once():
    gate = (REPOSITORY / ".ci/run").read_text()
    steps = " ".join(re.findall(r"^(?:(?:start_idle_)?step make|for target in) ([\w -]+)", gate, re.MULTILINE)).split()
    assert "test" in steps
    expected = [(folder, marker) for folder in FOLDERS - {"guests"} for marker in ("", "heavy")]
    assert sorted(selected(*steps)) == sorted(expected)


def run_steps(folder, script):
    command = ["bash", "-euc", f'. "$0"; {script}', REPOSITORY / ".ci/steps"]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=120, check=False)


@pytest.mark.skipif(not shutil.which("pgrep"), reason="needs pgrep")
def test_a_demoted_step_has_the_lowest_priority_and_its_failure_counts(tmp_path):
    idle = "sh -c 'echo >started; read _ <demoted; chrt --pid $$; cat /proc/self/autogroup; exit 3'"
    begin = f"mkfifo started demoted; start_idle_step {idle}; read <started"
    output = run_steps(tmp_path, f"{begin}; demote_idle_step; echo >demoted; step await_idle_step").stdout
    assert "SCHED_IDLE" in output
    assert "nice 19" in output or not Path("/proc/self/autogroup").exists()
    assert "await_idle_step FAILED" in output


def test_an_idle_step_ends_with_the_gate(tmp_path):
    """A process that survived would keep standard error open."""
    idle = "sh -c 'echo >started; tail -f /dev/null; true'"
    assert run_steps(tmp_path, f"mkfifo started; start_idle_step {idle}; read <started; exit 4").returncode == 4


def test_help_begins_with_the_commands_that_a_contributor_needs():
    text = subprocess.check_output(["make", "--no-print-directory", "help"], cwd=REPOSITORY, text=True)
    listed = re.findall(r"^  (make \S+|\S+)", text, re.MULTILINE)
    assert listed[:4] == ["make check", "make test", ".ci/run", "make release-check"]


@pytest.mark.parametrize(
    ("attempt_s", "waited_s", "expected_s"), [(0.0001, 5, 0.005), (0.02, 5, 0.18), (0.3, 5, 0.5), (0.02, 0.02, 0.02)]
)
def test_a_poll_backs_off_only_if_it_is_expensive_and_has_waited(attempt_s, waited_s, expected_s):
    assert pause_s(least_s=0.005, attempt_s=attempt_s, waited_s=waited_s) == pytest.approx(expected_s)
