# SPDX-License-Identifier: GPL-2.0-or-later
"""Cached sums of scores along colocation chains give the same result as adding each resource's scores in turn."""

from __future__ import annotations

import random

import pytest

from ha.cli.compat.crm_simulate.scores import ScoreLines
from ha.pe.core.engine import schedule
from ha.pe.core.placement import chain_scores, colocation_scores
from tests.unit.pe.long_chain import chain
from tests.unit.pe.small_cib import NOW, absent, cib, primitive, running

SCORES = ("INFINITY",) * 5 + ("100", "-100", "-INFINITY", "500000")
PREFERENCES = ("50", "-50", "INFINITY", "-INFINITY", "600000")


def tied_together(chance: random.Random) -> bytes:
    """Return a random CIB of resources and groups, mostly in a colocation chain, with scores that may cancel out."""
    nodes = tuple(f"n{number}" for number in range(1, chance.randint(2, 4) + 1))
    resources, constraints, history, tops = "", "", [], []
    for number in range(chance.randint(4, 9)):
        names = [f"r{number}{letter}" for letter in chance.choice(("a", "a", "abc"))]
        meta = {"resource-stickiness": chance.choice(("0", "1", "100")), "critical": chance.choice(("true", "false"))}
        inner = "".join(primitive(name, meta=meta) for name in names)
        top = names[0] if len(names) == 1 else f"g{number}"
        resources += inner if top == names[0] else f'<group id="{top}">{inner}</group>'
        if chance.random() < 0.5:
            home = chance.choice(nodes)
            history += [running(name, home) for name in names]
            history += [absent(name, [node for node in nodes if node != home]) for name in names]
        if tops:
            other, score = chance.choice((tops[-1], tops[-1], tops[0])), chance.choice(SCORES)
            constraints += f'<rsc_colocation id="c{number}" rsc="{top}" with-rsc="{other}" score="{score}"/>'
        if chance.random() < 0.4:
            node, score = chance.choice(nodes), chance.choice(PREFERENCES)
            constraints += f'<rsc_location id="l{number}" rsc="{top}" node="{node}" score="{score}"/>'
        tops.append(top)
    return cib(nodes=nodes, resources=resources, constraints=constraints, history=history)


def decided(text: bytes) -> tuple[bytes, list[str]]:
    lines = ScoreLines(scores=True, utilization=False)
    return schedule(text, NOW, lines).graph_xml, [line.text for line in lines.lines]


@pytest.mark.heavy
def test_cached_sums_equal_individually_added_scores(monkeypatch: pytest.MonkeyPatch) -> None:
    texts = [tied_together(random.Random(number)) for number in range(60)]
    by_sums = [decided(text) for text in texts]
    asked = []
    monkeypatch.setattr(colocation_scores, "sum_with_dependents", lambda *about: asked.append(about))
    assert [decided(text) for text in texts] == by_sums
    assert len(asked) > len(texts)


@pytest.mark.parametrize("kind", ["colocated", "colocated backwards", "in a group"])
def test_each_resource_of_a_chain_is_evaluated_at_most_twice(kind: str, monkeypatch: pytest.MonkeyPatch) -> None:
    original, asked = chain_scores._best_scores, []

    def counted(resource: chain_scores.Resource, attribute: str) -> chain_scores.BestScores:
        asked.append(resource)
        return original(resource, attribute)

    monkeypatch.setattr(chain_scores, "_best_scores", counted)
    schedule(chain(kind, 300), NOW)
    assert 0 < len(asked) <= 2 * 300
