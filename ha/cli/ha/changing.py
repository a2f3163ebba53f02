# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps that the changing verbs of `ha` share: show the plan, or commit the change and report its outcome."""

from __future__ import annotations

import contextlib
import os
import sys
import time
from collections.abc import Callable, Collection, Iterator, Sequence

import click

from ha.cli.ha.conventions import Mode, warn_if_given
from ha.cli.ha.failure import Failures
from ha.cli.render import json_answer, terminal
from ha.cli.render import plan as plan_text
from ha.cli.render.change_fields import record_plan, record_result, record_written
from ha.cli.render.plan import MAX_LISTED
from ha.cli.render.terminal import Styled
from ha.client import changes
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.outages.assessing import assess
from ha.client.outages.model import Assessment
from ha.client.plan.model import Plan
from ha.client.plan.outcome import Progress
from ha.client.proposals import Placement, Proposal, Result, TransientValue, commit, enumerate_names
from ha.client.source.idle import Stalled, await_idle
from ha.ipc.client import NotConnected
from ha.root import Root

WAITING = "waiting for the cluster"
FAILED_CHECK = "sets a check that does not pass"


def carry_out(
    root: Root, proposal: Proposal, mode: Mode, done: str, *, unchanged: str = "", approved: bool = False
) -> None:
    """Commit a proposal and report the outcome; in a dry run, only print its plan.

    The message `done` is printed after the write, or `unchanged` if there was nothing to write. Unless the change is
    `approved`, a user on a terminal is asked about a failed check that stops no service.
    """
    terminal.warn(*proposal.warnings)
    if mode.dry_run:
        show_plan(proposal)
        check_outage(root, mode, proposal.plan, transient=proposal.transient)
        return
    record_plan(proposal.plan, proposal.transient)
    assessment = check_outage(root, mode, proposal.plan, transient=proposal.transient)
    is_asking = not approved and needs_answer(assessment, mode)
    if is_asking:
        ask_to_go_ahead(FAILED_CHECK)
    if not proposal.plan.awaits_stop:
        warn_of_idle_timeout(mode)

    def report_written() -> None:
        if not proposal.is_empty:
            record_written()
        terminal.line(unchanged if proposal.is_empty and unchanged else done)

    with waiting() as on_progress:
        result = commit(
            root,
            proposal,
            wait=mode.wait,
            timeout_s=mode.timeout_s,
            on_progress=on_progress,
            action=report_written,
            force=mode.force,
            assessed=None if is_asking else assessment,  # the cluster may change during a question
        )
    if result.plan is not None:
        record_plan(result.plan, proposal.transient)
    show_result(result, has_waited=mode.wait)


def assessed(
    root: Root,
    plan: Plan | None,
    *,
    transient: Sequence[TransientValue] = (),
    absent: Collection[str] = (),
    will_write: bool = False,
) -> Assessment:
    """Assess a change, with a progress indicator on a terminal."""
    with terminal.progress("trying checks" if plan is not None and plan.checks else "checking the change"):
        return assess(root, plan, transient=transient, absent=absent, will_write=will_write)


def check_outage(
    root: Root,
    mode: Mode,
    plan: Plan | None = None,
    *,
    transient: Sequence[TransientValue] = (),
    absent: Collection[str] = (),
) -> Assessment:
    """Assess a change and print the warnings. Raises OutageRefused, unless it is forced or this is a dry run."""
    assessment = assessed(root, plan, transient=transient, absent=absent, will_write=not mode.dry_run)
    show_or_refuse(assessment, force=mode.force, dry_run=mode.dry_run)
    return assessment


def show_or_refuse(assessment: Assessment, *, force: bool, dry_run: bool) -> None:
    """Print an assessment. Raises OutageRefused if it has harms, unless the change is forced or this is a dry run."""
    terminal.warn(*assessment.warnings)
    if assessment.failed_checks:
        json_answer.add_fields(failed_checks=assessment.failed_checks)
    if assessment.harms:
        json_answer.add_fields(refusals=assessment.harms)
    if force:
        terminal.warn(*(harm.text for harm in assessment.harms))
    elif dry_run:
        terminal.warn(*refusal_notices(assessment))
    else:
        assessment.enforce()


def refusal_notices(assessment: Assessment) -> list[str]:
    """Return the warnings with which a plan says that its change would be refused."""
    return [f"this would be refused without --force: {harm}" for harm in assessment.harms]


def needs_answer(assessment: Assessment, mode: Mode) -> bool:
    """Return True if a person is to be asked about a check that has failed, although it stops no service."""
    return bool(assessment.failed_checks) and not mode.force and can_ask()


def can_ask() -> bool:
    """Return True if a person can see a question and answer it. A calling program must not be held up."""
    if json_answer.is_wanted() or not (sys.stdin.isatty() and sys.stderr.isatty()):
        return False
    try:
        return os.tcgetpgrp(sys.stdin.fileno()) == os.getpgrp()  # a read would stop a job in the background
    except OSError:  # not the controlling terminal, so job control does not apply
        return True


def ask_to_go_ahead(text: str, alternative: str = "") -> None:
    """Raise ClientError unless the user agrees on a terminal. `text` continues "This", as in "stops web".

    `alternative` is a sentence, without its full stop, about what the user may have meant instead.
    """
    if not sys.stdin.isatty():
        remedy = ". ".join(filter(None, ("To go ahead, add --yes", alternative)))
        raise ClientError(Exit.UNSAFE, f"nothing was changed, because this {text}. ", remedy)
    terminal.line(Styled(f"This {text}.", "warning"), f" {alternative}." if alternative else "", err=True)
    if not click.confirm("Go ahead?", err=True):
        raise ClientError(Exit.ERROR, "nothing was changed")


def warn_of_idle_timeout(mode: Mode) -> None:
    """Warn of --timeout beside --no-wait, for a command that then waits for nothing."""
    if not mode.wait:
        warn_if_given("--timeout", because="with --no-wait")


def await_recovery(root: Root, mode: Mode) -> None:
    """Wait until the cluster is idle. A timeout is only a warning, because the command's own change has been made."""
    try:
        with waiting():
            if not await_idle(root, time.monotonic() + mode.timeout_s, unless_stalled=True):
                terminal.warn(f"the cluster is still busy after {mode.timeout_s:g} s; see ha status")
    except Stalled as stalled:
        terminal.warn(str(stalled))
    except NotConnected as error:
        terminal.warn(f"cannot wait for the recovery: {error}")


def show_plan(proposal: Proposal) -> None:
    """Print the differences and the actions of a proposal."""
    record_plan(proposal.plan, proposal.transient)
    for each in proposal.transient:
        change = "removed" if each.value is None else f"set to {each.value}"
        terminal.line(f"The transient attribute {each.name} of {each.node} would be {change}.")
    if proposal.transient and not proposal.plan.patch:
        show_actions(proposal.plan)
    else:
        plan_text.show_plan(proposal.plan)


def show_actions(plan: Plan) -> None:
    """Print only the actions of a plan that does not change the configuration."""
    for line in list(plan_text.describe(plan))[2:]:  # after the heading, which says that nothing changes
        terminal.line(line.lstrip(), indent=len(line) - len(line.lstrip()))


def deleted(proposal: Proposal) -> str:
    """Return a message that lists the objects that a proposal deletes."""
    by_kind: dict[str, list[str]] = {}
    for each in proposal.plan.deletions:
        by_kind.setdefault(each.kind, []).append(each.name)
    parts = (f"{kind}{'s' * (len(names) > 1)} {enumerate_names(names)}" for kind, names in by_kind.items())
    return f"deleted {'; '.join(parts)}"


@contextlib.contextmanager
def waiting(text: str = WAITING) -> Iterator[Callable[[Progress], None]]:
    """Show the progress of a plan on a terminal. Yields the function to pass as `on_progress`."""
    with terminal.progress(text) as update:

        def on_progress(progress: Progress) -> None:
            running = enumerate_names(f"{step.operation} {step.resource} on {step.node}" for step in progress.running)
            count = f" ({len(progress.done)} of {progress.total} actions done)" if progress.total else ""
            update((running or text) + count)

        yield on_progress


def show_result(result: Result, *, has_waited: bool = True) -> None:
    """Print what started, stopped or moved. Raises ClientError (1) with the causes if the outcome is a failure."""
    if has_waited and changes.is_live():
        record_result(result)
    for placement in result.placements[:MAX_LISTED]:
        terminal.line(f"{placement.resource} ", _what_happened(placement), indent=2)
    if (more := len(result.placements) - MAX_LISTED) > 0:
        terminal.line(f"and {more} more; see ha resource list", indent=2)
    if result.stopped:
        names = enumerate_names(result.stopped)
        terminal.warn(f"not running: {names}; for the reason, run: ha explain {result.stopped[0]}")
    terminal.warn(*result.notes[:MAX_LISTED])
    if result.failures:
        raise Failures(result.failures).quoting(result.remedies)


def _what_happened(placement: Placement) -> Styled:
    before, after = ", ".join(placement.before), ", ".join(placement.after)
    if not after:
        return Styled(f"stopped on {before}", "warning")
    if not before:
        return Styled(f"started on {after}", "good")
    if len(placement.before) == len(placement.after) == 1 and before.split()[0] != after.split()[0]:
        return Styled(f"moved from {before} to {after}", "good")
    return Styled(f"now runs on {after}", "good")
