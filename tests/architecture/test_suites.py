# SPDX-License-Identifier: GPL-2.0-or-later
"""The lists that divide `make test` from `make test-long` name existing tests, and cover every subject."""

from pathlib import Path

import pytest

from tests.suites import LONG_SEARCHES, QUICK_REAL

TESTS = Path(__file__).parents[1]


@pytest.mark.parametrize("entry", [*LONG_SEARCHES, *QUICK_REAL])
def test_an_entry_names_an_existing_test(entry):
    file, _, function = entry.partition("[")[0].partition("::")
    assert f"def {function or 'test_'}" in (TESTS / file).read_text()


def test_make_test_runs_real_processes_for_every_subject():
    subjects = {path.parent.name for path in TESTS.glob("real/*/test_*.py")}
    assert {entry.split("/")[1] for entry in QUICK_REAL} == subjects
