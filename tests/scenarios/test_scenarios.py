# SPDX-License-Identifier: GPL-2.0-or-later
"""Every scenario file leads to the trace it holds. HA_UPDATE_GOLDEN=1 rewrites the files; read the difference."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from ha.sim.scenario import Scenario, parse, printed
from ha.sim.stack import make_world

FILES = sorted(Path(__file__).parent.glob("*.txt"))
SAMPLE = (
    "agent-hangs-on-stop", "alerts", "cib-killed-after-write", "clock-jumps", "clone", "configuration-refused",
    "corosync-cold-start", "corosync-partition", "corosync-qdevice", "corosync-two-nodes", "corosync-workers-killed",
    "cut-off-node-unfenced", "dc-crmd-frozen", "dc-dies-as-a-promotion-ends", "dc-loss-fenced", "every-worker-killed",
    "failure-counted-once", "fenced-by-hand", "fencing-disarmed", "frozen-after-a-migration", "group",
    "ignored-quorum-no-grace", "leave-cut-short", "maintenance-mode", "majority-loses-power-and-status",
    "membership-autojoin", "membership-node-loss", "membership-one-way-cut", "membership-split",
    "membership-tie-register", "migration", "monitor-hangs", "news-while-a-group-starts", "node-loss-fenced",
    "option-rule-expires", "pledged-and-changed-twice", "quorum-lost-and-regained", "refreshed-out-of-reach",
    "remote-bundle", "remote-connection-host-lost", "remote-start", "rolling-upgrade", "service-dies", "shut-down",
    "shutdown-lock-ends", "standby", "start", "start-failure", "stop-failure-fenced", "two-nodes-cut-with-delay",
    "two-nodes-one-replaced", "two-nodes-power-loss", "two-nodes-tie", "watchdog-stops-in-time",
    "whole-cluster-loses-power",
)  # fmt: skip
"""What `make test` runs: a plain case of each subject. The gate runs all files."""


def test_there_are_scenarios() -> None:
    assert FILES


@pytest.mark.heavy_repeats(*SAMPLE)
@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_scenario(path: Path) -> None:
    text = path.read_text(encoding="utf-8")
    assert text.startswith("# "), "a scenario begins with a sentence of purpose"
    outcome = Scenario(make_world, path.parent).run(text)
    if os.environ.get("HA_UPDATE_GOLDEN") == "1":
        path.write_text(printed(outcome.blocks), encoding="utf-8")
    else:
        assert outcome.differences == []


@pytest.mark.parametrize("path", FILES, ids=lambda path: path.stem)
def test_every_block_has_its_trace(path: Path) -> None:
    blocks = parse(path.read_text(encoding="utf-8"))
    assert [block.number for block in blocks if block.commands() and block.expected is None] == []
