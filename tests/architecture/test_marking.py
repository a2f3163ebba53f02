# SPDX-License-Identifier: GPL-2.0-or-later
"""The gate runs a test of an expensive suite only if the test asks for that. The release check runs all others."""

import os
import re
import subprocess
import sys

from tests.documents import REPOSITORY

TESTS = """
import pytest

def test_plain(): ...

@pytest.mark.heavy
def test_heavy(): ...

@pytest.mark.gate
@pytest.mark.heavy
def test_story(): ...

@pytest.mark.gate("b")
@pytest.mark.heavy
@pytest.mark.parametrize("layer", "ab")
def test_layers(layer): ...
"""


def collect(folder, text, suites):
    """Write the text as a file of each suite, and collect the tests of the release check."""
    (folder / "pytest.ini").write_text("[pytest]\nmarkers =\n  gate\n  heavy\n  release\n")
    for suite in suites:
        (folder / "tests" / suite).mkdir(parents=True)
        (folder / "tests" / suite / f"test_{suite}.py").write_text(text)
    environment = {"PYTHONPATH": str(REPOSITORY), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1", "PATH": os.environ["PATH"]}
    command = [sys.executable, "-P", "-m", "pytest", "-p", "tests.marking", "--collect-only", "-q", "-m", "release"]
    return subprocess.run(command, cwd=folder, env=environment, capture_output=True, text=True, check=False)


def test_an_expensive_test_without_the_marker_gate_is_left_to_the_release_check(tmp_path):
    suites = ("unit", "scenarios", "sim", "real", "peers", "machines")
    output = collect(tmp_path, TESTS, suites).stdout
    assert {suite: re.findall(rf"(?m)^tests/{suite}/.*::test_(.*)", output) for suite in suites} == {
        "unit": [],
        "scenarios": [],
        "sim": ["heavy", "layers[a]"],
        "real": ["heavy", "layers[a]"],
        "peers": ["plain", "heavy", "layers[a]"],
        "machines": ["plain", "heavy", "layers[a]"],
    }


def test_a_renamed_case_does_not_leave_the_gate_silently(tmp_path):
    done = collect(tmp_path, TESTS.replace('"ab"', '"ac"'), ["machines"])
    assert done.returncode != 0 and "gate: test_layers has no case b" in done.stdout
