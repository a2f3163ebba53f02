# SPDX-License-Identifier: GPL-2.0-or-later
"""The scenarios that do not depend on heartbeat itself also pass on corosync, by their expectations and guarantees."""

from __future__ import annotations

import re
import zlib
from functools import partial

import pytest

from ha.sim.scenario import Scenario
from ha.sim.stack import make_world_on
from tests.scenarios.test_scenarios import FILES

EXCLUDED = {
    r"^cluster .*\bground=": "it runs on corosync already",
    r"^cluster .*\btie_breaker=": "ccm's tie-breakers do not exist on corosync, which has qdevice",
    r"^cluster .*\blisted=|^(add|delete) node |^go on without ": "the node list belongs to corosync.conf",
    r"^# The one that was the cluster alone has booted": "wait_for_all denies quorum to one of two nodes after a boot",
}
"""A scenario is left out if one of its lines matches."""
NOT_IDLE = ": not idle after"


def runs_on_corosync(path):
    text = path.read_text(encoding="utf-8")
    return not any(re.search(pattern, text, re.MULTILINE) for pattern in EXCLUDED)


PORTABLE = list(filter(runs_on_corosync, FILES))
SAMPLE = [path for path in PORTABLE if zlib.crc32(path.stem.encode()) % 4 == 0]
"""The quarter that the gate runs. A new scenario does not change which of the others belong to it."""


def test_few_scenarios_are_left_out():
    assert len(PORTABLE) > 0.85 * len(FILES)


def play(path):
    text = path.read_text(encoding="utf-8")
    scenario = Scenario(partial(make_world_on, "corosync"), path.parent)
    scenario.run(text)
    if NOT_IDLE not in text:
        assert [line for line in scenario.trace if NOT_IDLE in line] == []


@pytest.mark.heavy
@pytest.mark.parametrize("path", SAMPLE, ids=lambda path: path.stem)
def test_scenario_of_the_sample(path):
    play(path)


@pytest.mark.release  # the gate has the sample, and all of them on the built-in layer
@pytest.mark.parametrize("path", [path for path in PORTABLE if path not in SAMPLE], ids=lambda path: path.stem)
def test_scenario_outside_the_sample(path):
    play(path)
