# SPDX-License-Identifier: GPL-2.0-or-later
"""Plans and their differences as text."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from ha.cli.render import terminal
from ha.client.plan.model import Difference, Plan, Step, configured_name

MAX_LISTED = 40
"""Longer lists are cut unless everything is asked for. Deletions and stops are always listed."""
SIGNS = {"add": "+", "change": "~", "delete": "-"}
_STYLES: dict[str, terminal.Style] = {"  + ": "good", "  ~ ": "warning", "  - ": "bad"}


def show_plan(plan: Plan, *, everything: bool = False) -> None:
    """Print a plan, in colour on a terminal."""
    _show(describe(plan, everything=everything))


def show_differences(differences: Sequence[Difference]) -> None:
    """Print all of the differences, in colour on a terminal."""
    _show(describe_differences(differences))


def _show(lines: Iterable[str]) -> None:
    for text in lines:
        content = text.lstrip(" ")
        terminal.line(terminal.Styled(content, _STYLES.get(text[:4], "plain")), indent=len(text) - len(content))


def describe(plan: Plan, *, everything: bool = False) -> Iterator[str]:
    """Yield the lines that show a plan. `everything` includes probes and monitors, and cuts no list."""
    if plan.is_empty:
        yield f"Nothing is changed in revision {plan.revision}."
    else:
        yield f"Planned for revision {plan.revision} of the CIB."
    if plan.differences:
        yield ""
        yield from describe_differences(plan.differences, everything=everything)
    if plan.summary and not plan.configuration:
        yield ""
        yield from (f"  {line}" for line in plan.summary)
    yield ""
    is_only_forecast = plan.is_empty and all(step.is_due for step in plan.steps)
    due = [] if is_only_forecast else [step for step in plan.steps if step.is_due]
    own = [step for step in plan.steps if is_only_forecast or not step.is_due]
    at_once = [step for step in own if step.transition == 1]
    yield from _listed(
        at_once, "The cluster would do this, in order (independent actions run in parallel):", everything
    )
    if not at_once:
        yield "The change causes no action." if due else "The cluster would do nothing."
    if plan.preparation is not None:
        names = plan.preparation.resources
        more = f" and {len(names) - MAX_LISTED} more" if len(names) > MAX_LISTED else ""
        yield f"The change is written only after the stop of {', '.join(names[:MAX_LISTED])}{more}."
    later = [step for step in own if step.transition > 1 and (everything or not step.is_minor)]
    yield from _listed(later, "Later actions (after an event, or cluster-recheck-interval):", everything)
    if any(everything or not step.is_minor for step in due):
        yield from _listed(due, "The cluster is busy, and does this with or without the change:", everything)
    if names := _awaiting_scores(plan):
        yield f"Not shown: any promotion of {', '.join(names)} and what depends on it. The agent sets its scores later."
    if not plan.rests:
        yield "The cluster would not become idle after this: see 'crm_simulate -SL' and 'ha explain'."


def _awaiting_scores(plan: Plan) -> tuple[str, ...]:
    """Return the promotable resources that the plan starts, but does not promote."""
    started = {configured_name(step.resource) for step in plan.steps if step.operation == "start"}
    return tuple(name for name in plan.forecast.end.unpromoted if name in started) if plan.forecast else ()


def describe_differences(differences: Sequence[Difference], *, everything: bool = True) -> Iterator[str]:
    """Yield one line for each object, marked +, ~ or -, and its details below it."""
    shown = [each for at, each in enumerate(differences) if everything or at < MAX_LISTED or each.action == "delete"]
    for difference in shown:
        head = f"  {SIGNS[difference.action]} {difference.kind} {difference.name}"
        if difference.kind.endswith(("option", "default")):
            yield f"{head}: {', '.join(difference.details)}"
        else:
            yield head
            yield from (f"      {detail}" for detail in difference.details)
    if left := len(differences) - len(shown):
        yield f"  and {left} more additions and changes ('ha plan --all' lists them)"


def _listed(steps: list[Step], title: str, everything: bool) -> Iterator[str]:
    major = [step for step in steps if everything or not step.is_minor]
    shown = [(n, step) for n, step in enumerate(major, 1) if everything or n <= MAX_LISTED or step.is_interruption]
    if steps:
        yield title
    yield from (f"  {number:>3}. {step}" for number, step in shown)
    if left := len(major) - len(shown):
        yield f"       {left} more actions, none of them a stop"
    if minor := len(steps) - len(major):
        yield f"       plus checks and monitors: {minor} ('ha plan --all' lists them)"
