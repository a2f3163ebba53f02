# SPDX-License-Identifier: GPL-2.0-or-later
"""Every score is accounted for: the terms reported add up to what crm_simulate -s shows and to what is left at the end.

Every action in a graph has a cause, and what `ha explain` suggests has the effect it claims.

By default some cases of every group; with HA_REASONS_ALL=1 all of them, with HA_REASONS_ALL=K/N the K-th of N parts.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any

import pytest
from lxml import etree

from ha.pe.core.engine import schedule
from ha.pe.core.graph.causes import causes_of
from ha.pe.explain.recorded_run import judge, reaches
from ha.pe.explain.search import Search
from ha.pe.explain.trials import Trials
from ha.pe.model.action import ADDED_TO_GRAPH
from ha.pe.model.cluster import Action, Node, Resource
from ha.pe.model.reasons import Reasons, fold
from tests.conformance import checker
from tests.conformance.cases import CASES, NO_CASES, case_folders, part_of

pytestmark = [pytest.mark.heavy, pytest.mark.skipif(not CASES.is_dir(), reason=NO_CASES)]
NOW = 1_700_000_000
PART = os.environ.get("HA_REASONS_ALL")
STRIDE = 16
"""The sampling interval within each folder of cases, which are sorted by group."""


class Auditor(Reasons):
    """Compares the sum of the reported terms with the score, wherever crm_simulate -s would print it."""

    def __init__(self) -> None:
        super().__init__()
        self.compared = 0
        self.wrong: list[str] = []

    def table(self, stage: str, resource: Resource) -> None:
        self.audit(stage, resource)
        for child in resource.children:
            self.table(stage, child)

    def promotion(self, resource: Resource, node: Node | None, score: int) -> None:
        self._compare(f"promotion of {resource.id} on {node}", score, self.promotion_terms(resource))

    def audit(self, stage: str, resource: Resource) -> None:
        for entry in resource.allowed.values():
            terms = self.terms(resource, entry.node)
            self._compare(f"{stage}: {resource.id} on {entry.node.name}", entry.score, terms)

    def _compare(self, where: str, score: int, terms: Sequence[Any]) -> None:
        self.compared += 1
        if not terms or fold(list(terms)) != score or not all(term.cause for term in terms):
            self.wrong.append(f"{where}: {score}, told: {terms}")


def _everything(resources: Sequence[Resource]) -> Iterator[Resource]:
    for resource in resources:
        yield resource
        yield from _everything(resource.children)


def _actions(resources: Sequence[Resource], more: Sequence[Action]) -> Iterator[Action]:
    for resource in _everything(resources):
        yield from resource.actions
    yield from more


def by_group(cases: Any) -> list[Any]:
    return sorted(cases.cases, key=lambda case: (case.group, case.name))


@pytest.mark.parametrize("folder", case_folders(CASES) if CASES.is_dir() else [], ids=lambda folder: folder.name)
def test_terms_add_up_and_every_action_has_a_cause(folder: Path) -> None:
    cases = checker.CaseSet(folder)
    compared = 0
    try:
        for case in part_of(by_group(cases), PART or f"1/{STRIDE}"):
            auditor = Auditor()
            cluster = schedule(Path(cases.path(case, "xml")).read_bytes(), NOW, auditor).cluster
            for resource in _everything(cluster.resources):
                auditor.audit("end", resource)
            assert not auditor.wrong, f"{case.name}: {auditor.wrong[:3]}"
            compared += auditor.compared
            for action in _actions(cluster.resources, cluster.actions):
                if action.has(ADDED_TO_GRAPH):
                    assert causes_of(action, auditor.causes(action)), f"{case.name}: {action} has no cause"
    finally:
        cases.close()
    assert compared > 1000


@pytest.mark.parametrize("folder", case_folders(CASES) if CASES.is_dir() else [], ids=lambda folder: folder.name)
def test_suggestions_have_the_stated_effect(folder: Path) -> None:
    cases = checker.CaseSet(folder)
    tried = 0
    try:
        for number, case in enumerate(part_of(by_group(cases), PART or f"1/{4 * STRIDE}")):
            tried += _try_suggestions(Path(cases.path(case, "xml")).read_bytes(), number, case.name)
    finally:
        cases.close()
    assert tried > 0


def _try_suggestions(text: bytes, number: int, name: str) -> int:
    """Check each suggestion for one resource of the case on two nodes, and return their number."""
    judged = judge(text, NOW)
    resources, nodes = judged.cluster.resources, judged.cluster.nodes
    if not resources:
        return 0
    resource, count = resources[number % len(resources)], 0
    for node in nodes[:2]:
        if reaches(resource, node):
            continue
        for found in Search(Trials(resource), judged, resource, node, lambda: 0.0).run():
            root = etree.fromstring(text)
            found.change.apply(root)
            after = judge(etree.tostring(root), NOW).cluster
            again, place = after.find(resource.id), after.node(node.name)
            assert again is not None
            assert place is not None
            assert reaches(again, place), f"{name}: {found.change.words}: {resource.id} does not get to {node.name}"
            count += 1
    return count
