# SPDX-License-Identifier: GPL-2.0-or-later
"""The swarm's command line: HA_SIM_SEEDS seeds of the whole stack on two cores, and the exit codes."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest

from ha.sim.__main__ import run_seed
from ha.sim.seed_ranges import (
    ARBITER_SEEDS,
    BLOCKING_SEEDS,
    FAILING_STOP_SEEDS,
    GIVING_UP_SEEDS,
    LONG_PARTITION_SEEDS,
    MIXED_SEEDS,
    PAIR_SEEDS,
    PARTIAL_SEEDS,
    PLANNED_ACTION_SEEDS,
    PLANNED_STOP_SEEDS,
    POWER_OFF_SEEDS,
    RAPID_CHANGE_SEEDS,
    REMOTE_SEEDS,
    ROUND_SEEDS,
    UCAST_SEEDS,
    UNCONFIRMED_SEEDS,
)

ROOT = Path(__file__).parents[2]
SEEDS = int(os.environ.get("HA_SIM_SEEDS", "300"))
SHOWN_CHARACTERS = 20_000
SEEDS_PER_KIND = 1_000_000
LATER_KINDS = (
    GIVING_UP_SEEDS,
    LONG_PARTITION_SEEDS,
    RAPID_CHANGE_SEEDS,
    UCAST_SEEDS,
    UNCONFIRMED_SEEDS,
    BLOCKING_SEEDS,
    REMOTE_SEEDS,
    ROUND_SEEDS,
    POWER_OFF_SEEDS,
    PARTIAL_SEEDS,
    PAIR_SEEDS,
    ARBITER_SEEDS,
    PLANNED_STOP_SEEDS,
    MIXED_SEEDS,
    PLANNED_ACTION_SEEDS,
    FAILING_STOP_SEEDS,
)

FOUND = (
    319,  # a rejoin while a slow stop runs made the DC believe that the resource was gone, and start it again
    615,  # a member had been DC and reported to itself meanwhile: the DC waited for ever for those results
    730,  # of two nodes the one without the survivor's CIB fenced it and took over
    2197,  # a node lost while it was leaving and starting a service was not fenced before that started elsewhere
    613,  # an expired timer was cancelled before its event, by effects that had waited for the disk
    10437,  # of two nodes with a tie-breaker one that had come back without the CIB of the other was granted alone
    5091,  # without fencing, a resource that a lost node was starting was in no status, and started elsewhere
    5219,  # a deleted node that came back waited for ever for nodes that ignore it
    70,  # the grace of an old loss let a node start what the lost one had started in the other partition since
    315,  # a view without quorum was split, the next one waited for the tie-breaker, and both sides had a DC
    770,  # a new attrd's request for the tables overtook its predecessor's multicasts
    3850,  # a partitioned node treated a failed stop as successful, and kept petting its watchdog
    123,  # the simulator's own fault: it expected an idle cluster while a fence agent still hung
    870031,  # the simulator's own fault: it looked for missed actions in the CIB of a deleted node
    3000122,  # the source of a migration had a late clock: an old stop on the target seemed to have come after it
    3000279,  # a migration was killed for an urgent stop after its guest had moved, and the target was not probed
    3001053,  # a resource that a node was allowed to leave running became managed again before the node had gone
    3002942,  # a start was queued behind a stop, whose result made a new DC believe that the service was stopped
    3003172,  # the source of a migration was partitioned, stopped, and came back as DC: the guest was untracked
    3003178,  # a node left a resource running that waited for another node, and a later DC did not know
    3004207,  # the source of a migration rebooted, and the DC was lost: the guest was untracked
    7004111,  # a guest that was wanted elsewhere before its source was cleaned up was restarted
    7007712,  # a joining node that did not know of a lost node's watchdog made the others forget it
    7007941,  # the source of a migration was unreachable, and was told to stop for ever
    7008364,  # a failure expired before it was acted on, and the dead service counted as running
    7009597,  # stonithd sent a result during an election, and the former DC wrote to the CIB
    7009949,  # by its node's late clock every failure had expired already, and nothing was recovered
    7021569,  # a probe found that a guest had not arrived, as it was expected to: the scheduler did not run again
    8000007,  # a leaving node rejected the probe after a refresh, and the DC requested it again without a pause
    8000676,  # a node without a ccm was partitioned, and made itself DC of the view that it had
    8001529,  # a node rejoined before it had done a refresh: the status kept a monitor that had ended
    8003334,  # a new DC went on without a member whose crmd was gone, and started what that had just begun
    8003640,  # a start that was killed left no trace in the status
    8004123,  # a node without a heartbeat made itself DC of the view that it had
    8004124,  # a node that had to leave stopped a guest that had not come yet
    8021852,  # a resource was deleted while it was probed: it was forgotten, and ran on
    8600193,  # the simulator's own fault: the scheduler cancels a failed monitor for ever, as Pacemaker's does
    9021569,  # a partitioned DC left a resource running that only it knew to be unmanaged
    9021667,  # the same with its node's maintenance
    10001221,  # a monitor that was cancelled before its first result stayed in the status as pending
    12100164,  # a frozen DC sent a start whose record it had committed alone
    13000026,  # a monitor failed with on-fail=block just after the partition: the guest ran on
    14000037,  # a connection was cleaned up while it started: it was monitored, but counted as stopped
    14000172,  # lrmd died between reporting a connection's migration and saving it: the connection was closed
    14000173,  # a connection was to stop after its migrate_to: operations went to the target for ever
    14000370,  # the target of a connection's migration joined late, waiting for a connectd that did not run
    15000118,  # a new connectd got a monitor before it knew its connections, and a healthy remote node was fenced
    15000513,  # a refreshed clone was still being probed on one node, and its dependents were restarted
    15000736,  # a promoted instance was refreshed on a remote node whose unmanaged connection was then lost
    15000955,  # a shutdown was refused because of a probe that then found nothing, and was not scheduled again
    16000202,  # the simulator's own fault: it expected an idle cluster while the fence device's monitor still hung
    16000218,  # the simulator's own fault: it expected an alarm before a long deadtime had passed
    18000081,  # a node was reloaded just before it lost its peer, and could not gain quorum any more
    18000201,  # a fence device was tested within the deadtime of a dead node, and its mapping counted as wrong
    21000018,  # the simulator's own fault: its operator left a node in the CIB that was never added
    21001456,  # the simulator's own fault: no operator cleared the failed start of a clone's instance
    22000003,  # in a stop of all nodes, the idle ones left first, and the last was reset during its slow stop
    22000036,  # the survivor of a pair was reset by its watchdog while a slow device fenced its peer
    22000076,  # one of two nodes resumed after a pause, and fenced the healthy peer that it already heard again
)


def run_swarm(first: int, count: int) -> None:
    command = [sys.executable, "-m", "ha.sim", "swarm", "--seeds", f"{first}..{first + count - 1}", "--jobs", "2"]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stdout[-SHOWN_CHARACTERS:] + done.stderr


def replay(seed: int) -> None:
    """Run a seed without the copies that test readiness, which only the swarm and the command `replay` make."""
    result = run_seed(seed)
    assert result.ok, "\n".join([*result.trace, result.failure])[-SHOWN_CHARACTERS:]


@pytest.mark.heavy
@pytest.mark.parametrize("first", sorted(set(LATER_KINDS) - {seed - seed % SEEDS_PER_KIND for seed in FOUND}))
def test_the_first_seeds_of_each_other_kind_pass(first: int) -> None:
    run_swarm(first, 2)


@pytest.mark.release
@pytest.mark.parametrize("first", [1, *LATER_KINDS])
def test_the_swarm_is_green(first: int) -> None:
    run_swarm(first, SEEDS // 2 if first == 1 else SEEDS // 6)


@pytest.mark.gate
@pytest.mark.heavy
@pytest.mark.parametrize("seed", FOUND)
def test_seeds_that_found_bugs(seed: int) -> None:
    replay(seed)


@pytest.mark.heavy
@pytest.mark.parametrize("seed", [4000012, 4000015, 4000016])
def test_a_disaster_that_one_node_survives(seed: int) -> None:
    """One node survives, out of five, out of two, and out of four with a tie-breaker."""
    replay(seed)


def test_replay_of_a_good_seed(sim) -> None:
    status, output = sim("replay", "8")
    assert status == 0, output[-SHOWN_CHARACTERS:]
    assert "seed 8 at commit" in output


@pytest.mark.parametrize(
    ("arguments", "status", "words"),
    [
        ((), 64, "COMMAND"),
        (("swarm", "--seeds", "9..1"), 64, "is empty"),
        (("swarm", "--seeds", "many"), 64, "invalid seeds"),
        (("scenario", "nowhere.txt"), 66, "nowhere.txt: No such file"),
        (("scenario", "README.md"), 65, "README.md"),
        (("recording", "nowhere.recording"), 66, "No such file"),
        (("recording", "README.md"), 65, "README.md"),
    ],
)
def test_each_error_has_its_exit_code(sim, arguments: tuple[str, ...], status: int, words: str) -> None:
    found, output = sim(*arguments)
    assert (found, words in output) == (status, True), output
