# SPDX-License-Identifier: GPL-2.0-or-later
"""The text report of `ha rehearse`. Resources with the same outcome share a row, and long lists are shortened."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence

from ha.cli.render import terminal
from ha.cli.render.terminal import Cell, Styled
from ha.client.problems import Problem
from ha.client.rehearsal.model import DOWN, PARTIAL, Case, ExpectationResult, Outcome, Recovery, Report

_SHORT_LIST = 8


def show_rehearsal(report: Report, *, everything: bool = False) -> None:
    """Print the cases, the assumptions and the verdict."""
    limit = None if everything else _SHORT_LIST
    terminal.warn(*(text for text in report.warnings if text != PARTIAL.text))
    plain = [] if everything else [case for case in report.cases if _is_plain_restart(case)]
    folded = {case.name for case in plain}
    losses = [case for case in report.cases if case.kind == "lose" and len(case.nodes) == 1]
    for case in losses:
        _show_case(case, limit)
    for kind in ("lose", "fail"):
        others = [c for c in report.cases[len(losses) :] if c.kind == kind and c.name not in folded]
        _show_cases(others, limit)
    if plain:
        _show_restarts(plain, limit)
    if report.assumptions:
        terminal.heading("Assumed")
        for assumption in report.assumptions:
            terminal.line(assumption, indent=2)
        terminal.line()
    for expectation in report.expectations:
        _show_expectation(expectation, limit)
    _show_verdict(report, [case.nodes[0] for case in losses if case.is_problem], limit)


def _is_plain_restart(case: Case) -> bool:
    return case.kind == "fail" and not case.notes and all(each.result == "restarted" for each in case.outcomes)


def _show_cases(cases: Sequence[Case], limit: int | None) -> None:
    """Print the cases up to the limit, problems first."""
    ordered = sorted(cases, key=lambda case: not case.is_problem)
    for case in ordered[:limit]:
        _show_case(case, limit)
    if rest := ordered[len(ordered[:limit]) :]:
        problems = sum(case.is_problem for case in rest)
        terminal.line(f"{len(rest)} more such cases, {problems} of them with a problem; --all lists them")
        terminal.line()


def _show_case(case: Case, limit: int | None) -> None:
    verdict = Styled("PROBLEM", "bad") if case.is_problem else Styled("ok", "good")
    terminal.line(Styled(f"{case.name}: ", "bold"), verdict)
    for note in case.notes:
        terminal.line(note, indent=2)
    explained = {reason for outcome in case.outcomes for reason in outcome.reasons}
    for reason in (each for each in case.unfenceable.values() if each not in explained):
        terminal.line(Styled(f"remedy: {reason.remedy}", "dim"), indent=4)
    groups: dict[tuple[str, str], list[Outcome]] = {}
    for outcome in sorted(case.outcomes, key=lambda each: not each.is_problem):
        groups.setdefault((outcome.result, _change(outcome)), []).append(outcome)
    rows = [_row(change, outcomes, limit) for (_, change), outcomes in groups.items()]
    terminal.table((), rows[:limit], indent=2)
    if hidden := [outcome for group in list(groups.values())[len(rows[:limit]) :] for outcome in group]:
        terminal.line(f"and {len(hidden)} more resources; --all lists them", indent=2)
    _show_reasons(case.outcomes, limit)
    if case.recovery is not None:
        terminal.line(_recovery(case.recovery), indent=2)
    terminal.line()


def _row(change: str, outcomes: Sequence[Outcome], limit: int | None) -> list[Cell]:
    first = outcomes[0]
    bounds = [each.recovery.bound_ms for each in outcomes if each.recovery is not None]
    result = Styled(first.result, "bad" if first.is_problem else "plain")
    names = _listed((each.resource for each in outcomes), limit)
    return [result, names, change, f"within {_seconds(max(bounds))}" if bounds else ""]


def _change(outcome: Outcome) -> str:
    before, after = outcome.before, outcome.after
    if outcome.result == "promoted" or (outcome.result in DOWN and after):
        before, after = outcome.promoted_before, outcome.promoted_after
    gone, new = Counter(before) - Counter(after), Counter(after) - Counter(before)
    if gone and new:
        return f"{_listed(gone, _SHORT_LIST)} -> {_listed(new, _SHORT_LIST)}"
    return f"was on {_listed(gone, _SHORT_LIST)}" if gone else f"on {_listed(new or after, _SHORT_LIST)}"


def _show_reasons(outcomes: Sequence[Outcome], limit: int | None) -> None:
    affected: dict[Problem, list[str]] = {}
    for outcome in outcomes:
        for reason in outcome.reasons:
            affected.setdefault(reason, []).append(outcome.resource)
    remedies: set[str] = {""}
    for reason, names in list(affected.items())[:limit]:
        terminal.line(f"why {_listed(names, limit)}: {reason.text}", indent=2)
        if reason.remedy not in remedies:
            terminal.line(Styled(f"remedy: {reason.remedy}", "dim"), indent=4)
            remedies.add(reason.remedy)
    if limit is not None and len(affected) > limit:
        terminal.line(f"and {len(affected) - limit} more reasons; --all lists them", indent=2)


def _recovery(recovery: Recovery) -> str:
    parts = (("detection", recovery.detection_ms), ("fencing", recovery.fencing_ms), ("actions", recovery.actions_ms))
    text = f"at most {_seconds(recovery.bound_ms)}: " + " + ".join(f"{n} {_seconds(ms)}" for n, ms in parts if ms)
    if recovery.measured_ms is None:
        return text
    partly = ", not all measured" if recovery.is_partly_measured else ""
    return f"{text} (last {_seconds(recovery.measured_ms)}{partly})"


def _show_restarts(cases: Sequence[Case], limit: int | None) -> None:
    terminal.line(Styled("failures that end in a restart in place: ", "bold"), Styled("ok", "good"))
    timed = [(case.recovery, case) for case in cases if case.recovery is not None]
    slowest = sorted(timed, key=lambda pair: -pair[0].bound_ms)[:limit]
    terminal.table((), ([f"{case.resource} on {case.nodes[0]}", _recovery(time)] for time, case in slowest), indent=2)
    if len(cases) > len(slowest):
        terminal.line(f"and {len(cases) - len(slowest)} more that take no longer; --all lists them", indent=2)
    terminal.line()


def _show_expectation(expectation: ExpectationResult, limit: int | None) -> None:
    running = ", ".join(expectation.running) or "everything"
    within = "" if expectation.within_ms is None else f" within {_seconds(expectation.within_ms)}"
    verdict = Styled("holds", "good") if expectation.passed else Styled("FAILS", "bad")
    terminal.line(f"{expectation.place}: lose {', '.join(expectation.lose)}, running {running}{within}: ", verdict)
    shown = expectation.violations[:limit]
    for violation in shown:
        text = f"{violation.resource} {violation.text}".lstrip()
        terminal.line(f"{violation.case or 'always'}: {text}", indent=2)
    if len(shown) < len(expectation.violations):
        terminal.line(f"and {len(expectation.violations) - len(shown)} more; --all lists them", indent=2)


def _show_verdict(report: Report, critical: Sequence[str], limit: int | None) -> None:
    failed = sum(not each.passed for each in report.expectations)
    if report.passed:
        text = "every expect line holds" if report.expectations else "the cluster survives the loss of any one node"
        if not report.expectations and _has_unknown_outcome(report):
            text = "no loss is known to keep a service down, but some outcomes are unknown"
    elif not any(each.nodes for each in report.resources):
        text = "no resource runs, even without a failure"
    elif failed:
        text = f"{failed} of {len(report.expectations)} expect lines fail"
    else:
        text = f"the cluster does not recover fully from the loss of {_listed(critical, limit, ' or ')}"
    terminal.line(Styled("Passed: ", "good") if report.passed else Styled("Failed: ", "bad"), text)
    if PARTIAL in report.problems:
        terminal.line(Styled("Incomplete: ", "warning"), PARTIAL.text)


def _has_unknown_outcome(report: Report) -> bool:
    return any(each.result == "unknown" for case in report.cases if case.kind == "lose" for each in case.outcomes)


def _listed(names: Iterable[str], limit: int | None, separator: str = ", ") -> str:
    every = list(names)
    shown = every[:limit]
    return separator.join(shown) + (f" and {len(every) - len(shown)} more" if len(shown) < len(every) else "")


def _seconds(milliseconds: int) -> str:
    return f"{milliseconds / 1000:g} s"
