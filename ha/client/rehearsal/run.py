# SPDX-License-Identifier: GPL-2.0-or-later
"""Rehearses the loss of nodes and the failure of resources."""

from __future__ import annotations

import contextlib
import itertools
import math
import time
from collections.abc import Callable

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.forecast.baseline import Baseline
from ha.client.problems import numbered, warning
from ha.client.rehearsal.cases import Fault, resource_faults
from ha.client.rehearsal.expectations import check_names, judge_line, losses_of, open_choices
from ha.client.rehearsal.model import PARTIAL, Case, Report
from ha.client.rehearsal.pool import Pool
from ha.client.rehearsal.source import Source, read_source, with_failing_starts
from ha.config.form.tree import Form
from ha.pe.model.document import CibError
from ha.root import Root

MAX_LOSSES = 2000
"""Sets of lost nodes in one rehearsal. Every pair of 62 nodes fits, and every triple of 22."""


def rehearse(
    root: Root, content: Form | bytes | None = None, *, lose: int = 1, workers: int | None = None,
    on_progress: Callable[[int, int], None] | None = None,
) -> Report:  # fmt: skip
    """Play the loss of each set of up to `lose` nodes, and the failure of each resource. Raises ClientError.

    `content` is a YAML form, which is applied to a copy of the cluster's CIB if there is one, or a whole CIB as XML.
    Without it, the running cluster or CIB_file is rehearsed. `on_progress` receives the numbers of finished and of all
    cases; an exception from it cancels the rehearsal. The work is done in up to `workers` other processes, which run
    none of the caller's code.
    """
    if workers is not None and workers < 0:
        raise ClientError(Exit.USAGE, f"invalid number of workers {workers}: expected 1 or more")
    source = read_source(root, content)
    check_names(source.expectations, source.nodes, source.resource_ids)
    _check_size(source, lose)
    report_progress = on_progress or (lambda _done, _total: None)
    cases: list[Case] = []
    try:
        source = with_failing_starts(root, source)
        with contextlib.closing(Pool(workers)) as pool:
            baseline = pool.settle(source, int(time.time()))
            if not baseline.nodes:
                remedy = "start the cluster, or rehearse a file without a status section"
                raise ClientError(Exit.UNAVAILABLE, "no node is online, so there is nothing to rehearse: ", remedy)
            faults = _faults(source, baseline, lose)
            report_progress(0, len(faults))
            for case in pool.play(baseline, faults):
                cases.append(case)
                report_progress(len(cases), len(faults))
    except CibError as error:
        raise ClientError(Exit.DATA_ERROR, f"the CIB cannot be used: {error}") from error
    return _report(source, baseline, cases)


def _check_size(source: Source, lose: int) -> None:
    if lose < 1:
        raise ClientError(Exit.USAGE, f"invalid number of nodes to lose {lose}: expected 1 or more")
    count = len(source.nodes)
    sizes = {*range(1, min(lose, count) + 1), *map(open_choices, source.expectations)} - {0}
    losses = sum(math.comb(count, size) for size in sizes)
    if losses > MAX_LOSSES:
        text = f"losing up to {max(sizes)} of {count} nodes makes {losses} cases; the limit is {MAX_LOSSES}"
        raise ClientError(Exit.USAGE, f"{text}. ", "Lose fewer, or name the nodes in `expect` lines")


def _faults(source: Source, baseline: Baseline, lose: int) -> list[Fault]:
    sizes = range(1, min(lose, len(baseline.machines)) + 1)
    losses = dict.fromkeys(nodes for size in sizes for nodes in itertools.combinations(baseline.machines, size))
    for line in source.expectations:
        losses.update(dict.fromkeys(filter(None, losses_of(line, baseline.machines))))
        if len(losses) > MAX_LOSSES:
            raise ClientError(
                Exit.USAGE, f"{line.place}: more than {MAX_LOSSES} sets of lost nodes, which is the limit"
            )
    return [*map(Fault, losses), *resource_faults(baseline)]


def _report(source: Source, baseline: Baseline, cases: list[Case]) -> Report:
    losses = {case.nodes: case for case in cases if case.kind == "lose"}
    verdicts = tuple(judge_line(line, baseline.machines, baseline.resources, losses) for line in source.expectations)
    survives = not any(case.is_problem for nodes, case in losses.items() if len(nodes) == 1)
    passed = all(each.passed for each in verdicts) if verdicts else survives
    problems = (*numbered(warning("input-warning", (), text) for text in source.warnings), *baseline.warnings)
    if source.is_partial:
        problems = (PARTIAL, *problems)
    return Report(
        passed=passed and not baseline.starts_nothing, nodes=baseline.machines, resources=baseline.resources,
        assumptions=(*source.assumptions, *baseline.assumptions), warnings=tuple(each.text for each in problems),
        cases=tuple(cases), expectations=verdicts, problems=problems,
    )  # fmt: skip
