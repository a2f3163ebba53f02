# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm on the simulated corosync: it is green, and it finds a planted bug for each hazard of corosync."""

from __future__ import annotations

from functools import partial
from pathlib import Path

import pytest
from msgspec.structs import replace

from ha.ccm.msg import MembershipEvent
from ha.corosync.model.api import Attached, QuorumChanged
from ha.lib.machine import Finished, Send
from ha.sim.__main__ import parser, run_seed
from ha.sim.plan import plan
from ha.sim.scenario import Scenario, ScenarioError
from ha.sim.seed_ranges import GIVING_UP_SEEDS, LONG_PARTITION_SEEDS, PAIR_SEEDS
from ha.sim.stack import make_world, swarm_configuration
from ha.sim.swarm import Swarm

pytestmark = pytest.mark.heavy

SCENARIOS = Path(__file__).parents[1] / "scenarios"
SEEDS = (*range(1, 18), GIVING_UP_SEEDS, GIVING_UP_SEEDS + 1, LONG_PARTITION_SEEDS, PAIR_SEEDS + 17)


@pytest.mark.parametrize("seed", SEEDS)
def test_the_swarm_is_green(seed):
    result = run_seed(seed, "corosync")
    assert result.ok, "\n".join([result.failure, *result.trace[-60:]])


def test_a_seed_is_reproducible_under_both_names_and_differs_between_cluster_layers(capsys):
    options = parser().parse_args(["replay", "8", "--ground", "rings"])
    assert options.run(options) == 0
    printed = capsys.readouterr().out
    assert run_seed(8, "corosync").fingerprint in printed
    assert run_seed(8).fingerprint not in printed


class PlantedCcm:
    """A ccm whose membership events pass through `report`, which returns None to drop one."""

    def __init__(self, inner):
        self.inner = inner
        self.settings = self.verdict = self.stepped_at = self.thawed_at = None

    def step(self, event, now):
        if self.stepped_at is not None and now - self.stepped_at > 1_000:
            self.thawed_at = now
        self.stepped_at = now
        match event:
            case Finished(outcome=Attached(settings=settings)):
                self.settings = settings
            case Finished(outcome=tuple() as callbacks):
                self.verdict = next((each for each in callbacks[::-1] if isinstance(each, QuorumChanged)), self.verdict)
        effects = []
        for effect in self.inner.step(event, now):
            if not isinstance(effect, Send) or not isinstance(effect.message, MembershipEvent):
                effects.append(effect)
            elif message := self.report(effect.message, now):
                effects.append(Send(effect.to, message))
        return effects

    def with_verdict(self, event):
        """Return the event with corosync's quorum, if this node is alone in its view."""
        if event.event == "INVALID" and len(event.view.members) == 1 and self.verdict and self.verdict.is_quorate:
            return MembershipEvent(event="NEW_MEMBERSHIP", view=replace(event.view, quorate=True))
        return event


class TrustsTwoNode(PlantedCcm):
    scenario, violation = "corosync-two-node-split", "have quorum at once"
    likely = 50

    @staticmethod
    def applies_to(drawn):
        return drawn.nodes == 2 and not drawn.qdevice

    def report(self, event, now):
        return self.with_verdict(event) if self.verdict and len(self.verdict.node_ids) == 1 else event


class CountsBareCorosyncs(PlantedCcm):
    scenario, violation = "corosync-bare", "has quorum with 1 of 3 votes"
    likely = 2

    @staticmethod
    def applies_to(drawn):
        return drawn.nodes == 3

    def report(self, event, now):
        return self.with_verdict(event)


class WaitsForTheQdevice(PlantedCcm):
    """It reports neither doubt nor a loss of quorum until corosync has done so."""

    scenario, violation = "corosync-qdevice", "still claims quorum"
    likely = 55

    @staticmethod
    def applies_to(drawn):
        return drawn.qdevice

    def report(self, event, now):
        return None if event.event in ("NOT_PRIMARY", "INVALID") and self.verdict and self.verdict.is_quorate else event


class TrustsQuorumAfterAThaw(PlantedCcm):
    scenario, violation = "corosync-thawed", "still claims quorum"
    likely = 46

    @staticmethod
    def applies_to(drawn):
        return drawn.nodes > 2 and bool(drawn.watchdog_ms)

    def report(self, event, now):
        has_thawed = self.thawed_at is not None and now - self.thawed_at < 2_000
        return None if has_thawed and event.event in ("NOT_PRIMARY", "EVICTED") else event


PLANTS = (TrustsTwoNode, CountsBareCorosyncs, WaitsForTheQdevice, TrustsQuorumAfterAThaw)


def planted(plant):
    return partial(make_world, wrap=lambda node, worker, core: plant(core) if worker == "ccm" else core)


@pytest.mark.parametrize("plant", PLANTS)
def test_its_scenario_finds_the_planted_bug(plant):
    with pytest.raises(ScenarioError, match=plant.violation):
        Scenario(planted(plant), SCENARIOS).run((SCENARIOS / f"{plant.scenario}.txt").read_text(encoding="utf-8"))


@pytest.mark.parametrize("plant", PLANTS)
def test_the_swarm_finds_the_planted_bug(plant):
    """Some seed shows the violation with the bug, and passes without it. The `likely` seed is tried first."""
    seeds = (seed for seed in (plant.likely, *range(1, 1_000)) if plant.applies_to(plan(seed, "corosync")))
    results = (Swarm(seed, planted(plant), swarm_configuration, "corosync").run() for seed in seeds)
    assert any(plant.violation in result.failure and run_seed(result.seed, "corosync").ok for result in results)


@pytest.mark.parametrize(
    ("options", "refusal"),
    [
        ("ground=corosync tie_breaker=ping", "does not support tie_breaker"),
        ("ground=rings listed=1", "does not support listed"),
        ("qdevice=yes", "does not support qdevice"),
        ("ground=sand", "unknown cluster layer sand"),
    ],
)
def test_unsupported_features_are_refused(options, refusal):
    with pytest.raises(ScenarioError, match=refusal):
        Scenario(make_world, SCENARIOS).run(f"cluster 2 {options}\n")
