# SPDX-License-Identifier: GPL-2.0-or-later
"""A sample of the scheduler cases survives the YAML form. `tests.conformance.yaml_round_trip` runs them all."""

import pytest

from tests.conformance.cases import CASES, NO_CASES
from tests.conformance.yaml_round_trip import results

pytestmark = pytest.mark.heavy


@pytest.mark.skipif(not CASES.is_dir(), reason=NO_CASES)
# The gate has Pacemaker's own cases.
@pytest.mark.parametrize("name", ["scheduler", pytest.param("random", marks=pytest.mark.release)])
def test_export_and_apply_keep_the_decision(name: str) -> None:
    found = dict(results(CASES / name, "1/40"))
    assert found
    assert {case: faults for case, faults in found.items() if faults} == {}


@pytest.mark.skipif(not CASES.is_dir(), reason=NO_CASES)
def test_doubtful_values_that_pacemaker_accepts_are_applied() -> None:
    names = ["bug-cl-5219", "rule-dbl-as-integer-match", "rule-int-parse-fail-default-str-match", "intervals"]
    assert dict(results(CASES / "scheduler", names=names)) == {name: [] for name in names}
