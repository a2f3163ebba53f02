# SPDX-License-Identifier: GPL-2.0-or-later
"""Plays each scenario on each of its cluster layers. The gate plays it on the layer that its key `gate` names."""

import pytest

from tests.real.support.corosync_host import NEEDS_COROSYNC
from tests.twins import scenario as scenarios
from tests.twins.player import play

pytestmark = NEEDS_COROSYNC

RUNS = [
    pytest.param(each, layer, id=f"{each.name}-{layer}", marks=() if layer == each.gate else pytest.mark.release)
    for each in map(scenarios.load, scenarios.names())
    for layer in each.layers
]


@pytest.mark.parametrize(("scenario", "layer"), RUNS)
def test_the_outcome_is_the_recorded_one(scenario, layer):
    expected = scenario.expected.read_text()
    if problem := scenarios.difference(expected, play(scenario, layer, expected)):
        pytest.fail(f"the outcome differs from {scenario.expected.name}:\n{problem}", pytrace=False)
