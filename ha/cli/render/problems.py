# SPDX-License-Identifier: GPL-2.0-or-later
"""The text of problems and of accepted warnings, in `ha status` and `ha problem list`."""

from __future__ import annotations

import time
from collections.abc import Iterator

from ha.cli.render.screen import Screen
from ha.cli.render.terminal import Styled
from ha.client.problems import Problem
from ha.client.status.model import Accepted, Status

MAX_PROBLEMS = 15
HOW_TO_ACCEPT = "If a warning is intended, accept it by its id: ha problem list"


def problem_lines(status: Status, screen: Screen, *, full: bool) -> Iterator[str]:
    """Yield the problems that count, under a heading. Unless `full`, a long list is shortened."""
    yield from screen.text(Styled("Problems:", "bold"))
    shown = status.problems[: None if full else MAX_PROBLEMS]
    for problem in shown:
        yield from _problem(problem, screen)
    yield from _rest(len(status.problems) - len(shown), screen)
    if status.mode == "crm" and status.verdict == "warning":
        yield from screen.text(Styled(HOW_TO_ACCEPT, "dim"), indent=2)


def accepted_lines(status: Status, screen: Screen, *, full: bool) -> Iterator[str]:
    """Yield the acceptances, under a heading. Unless `full`, a long list is shortened."""
    yield from screen.text(Styled("Accepted warnings, which do not count for the verdict:", "bold"))
    shown = sorted(status.accepted, key=lambda each: each.problem is None)[: None if full else MAX_PROBLEMS]
    counted = {each.id: each for each in status.problems}
    for each in shown:
        yield from screen.text(each.id, Styled(f"({_terms(each)})", "dim"), indent=2)
        yield from screen.text(_state(each, counted.get(each.id)), indent=4)
    yield from _rest(len(status.accepted) - len(shown), screen)


def listing_lines(status: Status, screen: Screen) -> Iterator[str]:
    """Yield all problems with their ids, and then all acceptances."""
    for problem in status.problems:
        yield problem.id  # never wrapped, so that it can be copied
        yield from _problem(problem, screen)
    if not status.problems:
        yield from screen.text("No other problem was found." if status.accepted_warnings else "No problem was found.")
    if status.accepted:
        yield ""
        yield from accepted_lines(status, screen, full=True)
    if status.mode == "crm" and any(each.severity == "warning" for each in status.problems):
        yield ""
        yield from screen.text("To accept a warning that is intended: ha problem accept ID")


def _problem(problem: Problem, screen: Screen) -> Iterator[str]:
    label = Styled(f"{problem.severity}:", "bad" if problem.severity == "error" else "warning")
    age = "" if problem.checked_at_s is None else f"(checked {_age(int(time.time()) - problem.checked_at_s)} ago)"
    yield from screen.text(label, problem.text, Styled(age, "dim"), indent=2)
    yield from screen.text("->", problem.remedy, indent=4, hang=3)


def _rest(count: int, screen: Screen) -> Iterator[str]:
    if count:
        yield from screen.text(f"and {count} more. To list them all: ha status --full", indent=2)


def _terms(accepted: Accepted) -> str:
    until = "" if accepted.expires_at_s is None else f", until {_date(accepted.expires_at_s)}"
    return f"accepted by {accepted.user} on {_date(accepted.accepted_at_s)}{until}"


def _state(accepted: Accepted, counted: Problem | None) -> str:
    if accepted.problem is not None:
        return accepted.problem.text
    if counted is None:
        return f"absent now; to end the acceptance: ha problem reopen {accepted.id}"
    return f"counts again, because it has {'become an error' if counted.severity == 'error' else 'spread'}"


def _date(at_s: int) -> str:
    return time.strftime("%Y-%m-%d %H:%M", time.localtime(at_s))


def _age(seconds: int) -> str:
    for unit, length in (("days", 86_400), ("h", 3_600), ("min", 60)):
        if seconds >= 2 * length:
            return f"{seconds // length} {unit}"
    return f"{max(seconds, 0)} s"
