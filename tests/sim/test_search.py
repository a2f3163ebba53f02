# SPDX-License-Identifier: GPL-2.0-or-later
"""The search for one more fault after every step: it passes, finds planted bugs, and its runs can be replayed."""

from __future__ import annotations

import os
import re
import signal
from collections import Counter
from functools import partial

import pytest

from ha.lib.machine import Machine
from ha.sim.forking import ForkError, in_fork
from ha.sim.search import forks
from ha.sim.search.failover import CASES
from ha.sim.search.steps import FAULTS, Step, extra_faults
from ha.sim.stack import make_world
from tests.sim.planted import EverQuorateCcm, ForgetfulCcm, HastyStonith, Planted, TidyLrmd


def run_search(sim, *arguments: str) -> None:
    status, output = sim("search", "--jobs", "1", *arguments)
    assert status == 0, output[-20_000:]
    assert re.search(r"^[1-9]\d* extra faults at commit \w+: 0 failed", output, re.MULTILINE), output


@pytest.mark.heavy
@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
def test_a_few_extra_faults_pass(sim, layer: str) -> None:
    run_search(sim, "--cases", "3-device-dc-off", "--every", "150", "--ground", layer)


@pytest.mark.heavy
@pytest.mark.parametrize("case", CASES)
def test_a_sample_of_each_case_passes(sim, case: str) -> None:
    run_search(sim, "--cases", case, "--every", "80")


@pytest.mark.release
@pytest.mark.parametrize("layer", ["heartbeat", "corosync"])
@pytest.mark.parametrize("case", CASES)
def test_the_whole_search_passes(sim, case: str, layer: str) -> None:
    run_search(sim, "--cases", case, "--ground", layer)


@pytest.mark.heavy
def test_the_survivor_of_a_pair_stops_nothing_if_ccm_dies_between_fencing_and_quorum() -> None:
    def choose(extras):
        return [each for each in extras if (each.fault, each.step.event) == ("kill", "ConfirmedDown")]

    findings = forks.search(CASES["2-device-dc-off"], make_world, "heartbeat", choose)
    assert len(findings.runs) > 1
    assert [run.result.failure for run in findings.failures] == []


def planting(bug: type[Planted], nodes: str, first_run: int):
    """Return a maker of worlds in which the worker has the bug on these nodes, from this run of the worker on."""
    runs: Counter[str] = Counter()

    def wrap(node: str, worker: str, machine: Machine) -> Machine:
        if worker != bug.worker or node not in nodes.split():
            return machine
        runs[node] += 1
        return bug(machine, node) if runs[node] >= first_run else machine

    return partial(make_world, wrap=wrap)


@pytest.mark.heavy
@pytest.mark.parametrize(
    ("case", "bug", "nodes", "first_run", "fault", "after", "guarantee"),
    [
        ("3-device-dc-isolated", HastyStonith, "n2 n3", 2, "kill", "n2/stonithd", "single instance"),
        ("2-device-dc-off", TidyLrmd, "n2", 2, "kill", "n2/lrmd", "worker recovery"),
        ("2-device-dc-off", ForgetfulCcm, "n2", 1, "power-off", "n2/lrmd", "single DC"),
        ("3-watchdog-member-off", EverQuorateCcm, "n1", 1, "isolate", "n1/heartbeat", "single DC"),
    ],
)
def test_a_planted_bug_shows_only_with_the_extra_fault(case, bug, nodes, first_run, fault, after, guarantee) -> None:
    def choose(extras):
        return [each for each in extras if (each.fault, f"{each.step.node}/{each.step.worker}") == (fault, after)][:1]

    plain, run = forks.search(CASES[case], planting(bug, nodes, first_run), "heartbeat", choose).runs
    assert plain.result.ok, plain.result.failure
    assert run.result.guarantee == guarantee, run.result.failure
    assert f"{case}, {fault} after step {run.extra.number} ({after} at " in forks.describe(CASES[case], run)


@pytest.mark.heavy
def test_the_replay_of_a_step_repeats_its_fork(sim) -> None:
    case = CASES["2-watchdog-dc-off"]
    runs = forks.search(case, make_world, "heartbeat", partial(forks.sample, every=100)).runs
    assert len({run.result.fingerprint for run in runs}) == len(runs) > 2
    extra = runs[-1].extra
    status, output = sim("replay-step", case.name, str(extra.number), extra.fault)
    assert status == 0, output[-5_000:]
    assert "heal everything" in output
    assert output.endswith(f"ok, fingerprint {runs[-1].result.fingerprint}\n")


def test_idle_steps_and_repeated_faults_are_left_out() -> None:
    keepalive = Step(0, "n1", "heartbeat", "timer keepalive", {"Packet"}, is_external=True)
    local = Step(0, "n1", "crmd", "Answer", {"Write"}, is_external=False)
    write = Step(0, "n1", "cib", "Write", {"AppendRecords"}, is_external=True)
    arrival = Step(0, "n1", "heartbeat", "Packet", {"Deliver"}, is_external=False, has_received_packet=True)
    elsewhere = Step(0, "n2", "crmd", "Answer", {"Write"}, is_external=False)
    found = extra_faults([keepalive, local, local, write, arrival, elsewhere, local, keepalive, local], [keepalive])
    by_step = [tuple(each.fault for each in found if each.number == number) for number in range(1, 9)]
    assert by_step == [FAULTS, ("kill",), ("kill", "power-off"), ("kill", "isolate"), FAULTS, ("kill",), FAULTS, ()]


def test_a_fork_that_dies_is_an_error() -> None:
    with pytest.raises(ForkError, match="status -9"):
        in_fork(lambda: os.kill(os.getpid(), signal.SIGKILL))


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("search", "--cases", "9-*"), "no case matches"),
        (("search", "--every", "0"), "invalid number"),
        (("replay-step", "2-device-dc-off", "99999", "kill"), "invalid step 99999"),
    ],
)
def test_wrong_usage_is_named(sim, arguments: tuple[str, ...], words: str) -> None:
    status, output = sim(*arguments)
    assert (status, words in output) == (64, True), output
