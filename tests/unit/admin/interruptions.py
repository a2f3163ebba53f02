# SPDX-License-Identifier: GPL-2.0-or-later
"""For a test that interrupts a command before each step: `make test` takes a sample, and the gate adds the rest."""

import pytest

STEPS = range(1000)
"""More than any command has. The test stops at the first step that its command does not reach."""
SAMPLE = STEPS[5::12]

at_each_step = pytest.mark.parametrize(
    "steps",
    [
        pytest.param(SAMPLE, id="sample"),
        pytest.param([at for at in STEPS if at not in SAMPLE], id="rest", marks=pytest.mark.heavy),
    ],
)
