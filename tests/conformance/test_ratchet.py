# SPDX-License-Identifier: GPL-2.0-or-later
"""A Pacemaker case that once passed at a level must keep passing.

`python -m tests.conformance.run CASES --update` adds newly passing cases.
"""

import json

import pytest

from tests.conformance.cases import CASES, NO_CASES, RATCHET, verdicts
from tests.conformance.run import passed_cases

pytestmark = pytest.mark.heavy

RECORDED: dict[str, dict[str, list[str]]] = json.loads(RATCHET.read_text())


@pytest.mark.skipif(not CASES.is_dir(), reason=NO_CASES)
@pytest.mark.parametrize("name", sorted(RECORDED))
def test_no_case_regresses(name: str) -> None:
    folder = CASES / name
    passed = passed_cases(list(verdicts(folder)))
    lost = {level: sorted(set(cases) - set(passed[level])) for level, cases in RECORDED[name].items()}
    assert not any(lost.values()), f"no longer pass: { ({level: cases for level, cases in lost.items() if cases}) }"
