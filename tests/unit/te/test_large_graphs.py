# SPDX-License-Identifier: GPL-2.0-or-later
"""Large graphs: bounded steps, the limit per node, and constant work for each result."""

import sys

import pytest

from ha.lib.machine import Arm, Fired, Lost
from ha.te.core.engine import CONTINUE_TIMER, STEP_PIECES
from ha.te.msg import AbortTransition
from tests.unit.te.test_engine import CRMD, Bench, fence, graph, rsc


def probes(count, first=1, node="n1"):
    return [(rsc(number, "monitor", f"r{number}", node), ()) for number in range(first, first + count)]


def continue_steps(bench):
    """Fire the timer until the engine has no work left, and return the actions that each step requested."""
    steps = []
    while Arm(CONTINUE_TIMER, bench.now) in bench.effects:
        bench.effects = bench.engine.step(Fired(CONTINUE_TIMER), bench.now)
        steps.append(bench.requested())
    return steps


def calls_of(work):
    """Return the number of Python calls that `work` makes."""
    calls = []
    sys.setprofile(lambda frame, event, argument: calls.append(event))
    try:
        work()
    finally:
        sys.setprofile(None)
    return calls.count("call")


def test_a_large_graph_is_loaded_and_started_in_bounded_steps():
    bench, text = Bench(), graph(*probes(3_000))
    first_step = calls_of(lambda: bench.start(text))
    assert first_step < 1.1 * calls_of(lambda: Bench().start(graph(*probes(STEP_PIECES)))) + 100
    steps = continue_steps(bench)
    assert max(map(len, steps)) <= STEP_PIECES
    assert [number for step in steps for number in step] == list(range(1, 3_001))


def test_an_abort_during_loading_takes_effect_after_the_first_actions_have_started():
    bench = Bench()
    bench.start(graph(*probes(1_000), (rsc(5_000, "start"), (1,))))
    loading = bench.effects
    assert bench.give(AbortTransition(transition_id=1, reason="change", awaits_running=False)) == []
    bench.effects = loading
    assert sum(map(len, continue_steps(bench))) == 1_000
    assert bench.end().outcome == "stopped"


def test_loading_ends_when_the_crmd_exits():
    bench = Bench()
    bench.start(graph(*probes(1_000)))
    bench.engine.step(Lost(CRMD), 0)
    assert continue_steps(bench) == [[]]


def test_a_fault_at_the_end_of_a_large_graph_starts_nothing():
    bench = Bench()
    bench.start(graph(*probes(1_000))[:-5])
    assert not any(continue_steps(bench))
    assert "not well-formed" in bench.end().reason


def test_the_node_limit_counts_each_node_and_lane_separately():
    bench = Bench()
    starts = [(rsc(number, "start", f"r{number}"), ()) for number in (1, 2, 3)]
    device = rsc(7, "start", "device").replace('class="ocf"', 'class="stonith"')
    others = [rsc(4, "stop", "B"), rsc(5, "monitor", "C", interval="1000"), rsc(6, "start", "D", "n2"), device]
    assert bench.start(graph(*starts, *((each, ()) for each in others)), node_limit=2) == [1, 2, 4, 5, 6, 7]
    assert "action/1/3" not in [effect.timer for effect in bench.effects if isinstance(effect, Arm)]
    assert bench.done(4) == []
    assert bench.done(1, ok=False) == [3]


def test_a_start_overtakes_probes_that_wait_for_the_node_limit():
    bench = Bench()
    assert bench.start(graph(*probes(3), (rsc(4, "start", "r1"), (1,))), node_limit=1) == [1]
    assert [bench.done(number) for number in (1, 4, 2, 3)] == [[4], [2], [3], []]
    assert bench.end().outcome == "complete"


def test_waiting_probes_continue_only_while_the_latest_abort_allows_it():
    bench = Bench()
    bench.start(graph(*probes(4), (rsc(5, "start", "r1"), (1,))), node_limit=1)
    bench.give(AbortTransition(transition_id=1, reason="found active", continues_probes=True))
    assert bench.done(1) == [2]
    bench.give(AbortTransition(transition_id=1, reason="node lost"))
    assert bench.done(2) == []
    assert (bench.end().outcome, bench.end().skipped) == ("stopped", 3)


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("limits", [{}, {"node_limit": 2}, {"batch_limit": 3}, {"node_limit": 2, "batch_limit": 4}])
def test_the_work_for_a_result_does_not_depend_on_the_number_of_waiting_actions(limits):
    def calls_per_result(count):
        bench = Bench()
        unfenced = probes(count, 10_000, "lost")
        text = graph((fence(9_999, "lost"), ()), *probes(count), *probes(count, 5_000, "n2"), *unfenced)
        running = bench.start(text, **limits) + [number for step in continue_steps(bench) for number in step]
        running.remove(9_999)

        def finish_all():
            for number in running:
                running.extend(bench.done(number))

        calls = calls_of(finish_all)
        assert len(running) == 2 * count
        return calls / count

    assert calls_per_result(400) < 1.2 * calls_per_result(40)
