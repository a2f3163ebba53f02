# SPDX-License-Identifier: GPL-2.0-or-later
"""The trials of `ha explain` give the answers of full scheduler runs, with less work."""

from __future__ import annotations

import pytest

from ha.client.explanation import explain_cib
from ha.pe.explain.changes import Candidates
from ha.pe.explain.recorded_run import judge
from ha.pe.explain.trials import Trials
from tests import large_cibs
from tests.unit.pe.small_cib import NOW, primitive
from tests.work_counts import work_of


def assorted(size):
    """`free` follows the nodes' resource counts, and the pattern links resources of different components."""
    yield from large_cibs.services(size)
    yield primitive("off", meta={"target-role": "Stopped"}), ""
    yield primitive("sticky", meta={"resource-stickiness": "7"}), ""
    yield primitive("free", meta={"resource-stickiness": "0"}), ""
    yield "", '<rsc_location id="pattern" rsc-pattern="^r[38]$" node="n2" score="5"/>'


@pytest.mark.heavy_repeats("True-100-r0", "False-100-free")
@pytest.mark.parametrize("name", ["r0", "r3", "off", "sticky", "free"])
@pytest.mark.parametrize(("is_running", "stickiness"), [(True, 100), (True, 0), (False, 100)])
def test_a_trial_has_the_outcome_of_a_full_run(name, is_running, stickiness):
    text = large_cibs.stopped(assorted, 10, stickiness)
    judged = judge(large_cibs.settled(text).cib if is_running else text, NOW)
    resource = judged.cluster.find(name)
    trials = Trials(resource)
    for node in judged.cluster.nodes[:2]:
        candidates = Candidates(judged.cluster.document.root, judged, resource, node)
        scores = [number.changed(value) for number in candidates.numbers() for value in (0, 1000)]
        for change in (*candidates.mild(), *scores, candidates.move(), *candidates.harsh()):
            expected = trials.outcome(change._replace(paths=None))
            assert (trials.nodes(change), trials.outcome(change)) == (expected.nodes, expected), change.words


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("shape", [large_cibs.plain, large_cibs.services, large_cibs.pinned])
def test_an_explanation_costs_less_than_three_scheduler_runs(shape):
    text = large_cibs.settled(large_cibs.stopped(shape, 100)).cib
    assert work_of(lambda: explain_cib(text, "r3", None, NOW)) < 3 * work_of(lambda: judge(text, NOW))
