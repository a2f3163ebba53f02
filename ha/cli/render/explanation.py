# SPDX-License-Identifier: GPL-2.0-or-later
"""The text of `ha explain`."""

from __future__ import annotations

from collections.abc import Iterator

from ha.cli.render.screen import Screen
from ha.cli.render.status import waiting_lines
from ha.cli.render.terminal import Styled
from ha.client.explanation import MAX_SEARCHED_NODES, Explanation, NodeVerdict
from ha.pe.explain.search import LIMIT_S

SCORE_WIDTH = 12


def explanation_lines(explanation: Explanation, screen: Screen) -> Iterator[str]:
    """Yield the summary, the causes with their remedies, and then the details for each node."""
    yield from screen.text(Styled(explanation.summary, "bold"))
    for cause in explanation.causes:
        yield from screen.text(Styled("cause:", "bad"), cause.text, indent=2)
        yield from screen.text("->", cause.remedy, indent=4, hang=3)
    for note in explanation.notes:
        yield from screen.text(note, indent=2)
    for verdict in explanation.nodes:
        yield ""
        yield from _verdict(verdict, screen)
    if len(explanation.nodes) > MAX_SEARCHED_NODES:
        yield ""
        yield from screen.text(f"To see what would move it to a node: ha explain {explanation.resource} --node NODE")
    yield from waiting_lines(explanation.waiting, screen)


def _verdict(verdict: NodeVerdict, screen: Screen) -> Iterator[str]:
    headline = f"why on {verdict.node}:" if verdict.chosen else f"why not on {verdict.node}:"
    yield from screen.text(Styled(headline, "good" if verdict.chosen else "warning"), verdict.reason)
    for term in verdict.scores:
        score = f"{term.score} "
        yield from screen.text(score, term.reason, indent=max(SCORE_WIDTH - len(term.score), 0), hang=len(score) + 1)
    for failure in verdict.failures:
        yield from screen.text(failure, indent=SCORE_WIDTH + 2)
    where = f"run on {verdict.node}"
    if verdict.search == "timeout":
        yield from screen.text(f"no change that makes it {where} was found within {LIMIT_S:.0f} s", indent=2)
    elif verdict.search == "nothing":
        yield from screen.text(f"no simple change of the configuration makes it {where}", indent=2)
    for number, suggestion in enumerate(verdict.suggestions):
        yield from screen.text("or:" if number else f"the smallest change to {where}:", suggestion.text, indent=2)
        for line in (*suggestion.commands, *(f"(then {effect})" for effect in suggestion.side_effects)):
            yield from screen.text(line, indent=6)
