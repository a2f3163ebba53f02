# SPDX-License-Identifier: GPL-2.0-or-later
"""The work of a rehearsal grows in proportion to the number of resources."""

from __future__ import annotations

from functools import partial

import pytest

from ha.client.rehearsal.cases import Fault, Stage, resource_faults
from tests import large_cibs
from tests.large_cibs import on_storage, pinned, promotable, services
from tests.unit.pe.small_cib import primitive
from tests.work_counts import work_of


def work_for(shape, size):
    """Return the work for the loss of a node, and for the failure of a resource."""
    baseline = large_cibs.settled(large_cibs.stopped(shape, size))
    stage = Stage(baseline)
    *_, failure = resource_faults(baseline)
    assert stage.play(failure).outcomes
    return [work_of(partial(stage.play, fault)) for fault in (Fault(("n2",)), failure)]


@pytest.mark.heavy
@pytest.mark.parametrize("shape", [services, pinned, promotable, on_storage])
def test_a_loss_takes_linear_work_and_a_failure_constant_work(shape):
    (loss, failure), (larger_loss, larger_failure) = work_for(shape, 15), work_for(shape, 75)
    assert larger_loss < 5 * loss
    assert larger_failure < 1.02 * failure


@pytest.mark.heavy_repeats
@pytest.mark.parametrize("stickiness", [0, 100])
@pytest.mark.parametrize(
    ("meta", "constraint"),
    [
        ({}, ""),
        ({"migration-threshold": "1"}, ""),
        ({}, '<rsc_order id="o" first="web" then="r1"/>'),
        ({}, '<rsc_order id="o" first="storage" first-action="stop" then="web" then-action="stop"/>'),
        ({}, '<rsc_order id="o" first="web" then="storage"/>'),
    ],
)
def test_the_dependents_of_a_clone_fail_as_in_the_whole_cib(meta, constraint, stickiness):
    def shape(size):
        yield primitive("web", meta=meta), '<rsc_colocation id="c" rsc="web" with-rsc="storage" score="INFINITY"/>'
        yield from on_storage(size)
        yield "", constraint

    baseline = large_cibs.settled(large_cibs.stopped(shape, 4, stickiness))
    quick, whole, faults = Stage(baseline), Stage(baseline, use_excerpts=False), list(resource_faults(baseline))
    assert len(faults) == 7
    assert list(map(quick.play, faults)) == list(map(whole.play, faults))
