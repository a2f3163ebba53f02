# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps that `ha apply`, `ha config edit` and `ha config restore` share: show a plan, confirm, write, wait."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

import click

from ha.cli.ha.changing import FAILED_CHECK, ask_to_go_ahead, check_outage, needs_answer, warn_of_idle_timeout
from ha.cli.ha.conventions import Mode
from ha.cli.render import terminal
from ha.cli.render.change_fields import record_outcome, record_plan, record_written
from ha.cli.render.outcome import progress_shown, show_outcome
from ha.cli.render.plan import show_plan
from ha.client import changes, configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.model import Plan
from ha.client.process.signals import unwound_by_signals
from ha.config.name_lists import listed
from ha.root import Root

yes_option = click.option("--yes", "-y", is_flag=True, help="Do not ask before deleting or stopping anything.")
merge_option = click.option(
    "--merge", is_flag=True, help="Add the file's entries, or replace those of the same name. Keep all others."
)


def carry_out(
    root: Root, plan: Plan, mode: Mode, *, approved: bool, again: Callable[[], Plan] | None = None,
    can_merge: bool = False,
) -> None:  # fmt: skip
    """Show the plan and, unless this is a dry run, apply it and wait. Raises ClientError."""
    if (written := write(root, plan, mode, approved=approved, again=again, can_merge=can_merge)) is not None:
        wait(root, written, mode)


def write(
    root: Root, plan: Plan, mode: Mode, *, approved: bool, again: Callable[[], Plan] | None = None,
    can_merge: bool = False,
) -> Plan | None:  # fmt: skip
    """Show the plan, ask if necessary, and write it. Return the written plan, or None if there was nothing to write.

    If another write outdates the plan, `again` makes a new one, unless the user has been asked about the old one.
    With `can_merge`, a question about deletions names the option --merge.
    """
    shown: Plan | None = None
    was_asked = False

    def attempt(plan: Plan) -> Plan | None:
        nonlocal shown, was_asked
        record_plan(plan)
        if plan.is_empty:
            terminal.line("Nothing to change.")
            return None
        is_assessed = False
        if shown is None or (shown.differences, shown.steps) != (plan.differences, plan.steps):
            if shown is not None:
                terminal.line("The configuration has changed in the meantime, so the plan is made again.")
            show_plan(shown := plan)
            objection = FAILED_CHECK if needs_answer(check_outage(root, mode, plan), mode) else ""
            if mode.dry_run:
                return None
            if not plan.awaits_stop:
                warn_of_idle_timeout(mode)
            terminal.line()
            was_asked = not approved and _confirm(plan, objection, can_merge)
            is_assessed = not was_asked  # the cluster may change during a question
        with progress_and_signals(plan):
            applied = configuration.apply(root, plan, timeout_s=mode.timeout_s, force=mode.force or is_assessed)
        record_written()
        terminal.line(f"Applied as revision {applied.revision}.")
        terminal.warn(*applied.warnings)
        return plan

    def unless_reviewed() -> Plan:
        if was_asked:
            raise ClientError(Exit.OLD, "the configuration was changed after the plan was made; nothing was written")
        assert again is not None
        return again()

    return attempt(plan) if again is None else changes.write_replanned(plan, unless_reviewed, attempt)


@contextlib.contextmanager
def progress_and_signals(plan: Plan) -> Iterator[None]:
    """Show that a plan is being written, and let a signal undo its preparation."""
    with terminal.progress("stopping resources first" if plan.awaits_stop else "writing"), unwound_by_signals():
        yield


def wait(root: Root, plan: Plan, mode: Mode) -> None:
    """Wait for the outcome of a written plan, unless `mode` says not to. Raises ClientError if a resource failed."""
    if not mode.wait or not changes.is_live():
        return
    with progress_shown() as on_progress:
        outcome = changes.wait(root, plan, timeout_s=mode.timeout_s, on_progress=on_progress)
    record_outcome(outcome)
    show_outcome(plan, outcome)
    if outcome.failures:
        causes = "".join(f"\n  {failure.text}" for failure in outcome.failures)
        remedies = (failure.remedy for failure in outcome.failures)
        raise ClientError(Exit.ERROR, f"the configuration is changed, but:{causes}").quoting(remedies)


def _confirm(plan: Plan, objection: str, can_merge: bool) -> bool:
    """Ask for confirmation if the plan deletes or unsets anything, or itself causes a stop, demotion or fencing.

    Returns True if the user was asked. Raises ClientError if the user declines, or if there is no terminal to ask on.
    An `objection` is added to the question, or asked alone.
    """
    caused = [step for step in plan.interruptions if not step.is_due]
    harm = {
        "deletes": [f"{each.kind} {each.name}" for each in plan.deletions],
        "unsets": [f"{name} of {each.name}" for each in plan.differences for name in each.unsets],
        "stops": [step.resource for step in caused if step.operation == "stop"],
        "demotes": [step.resource for step in caused if step.operation == "demote"],
        "fences": [step.node for step in caused if step.operation == "fence"],
    }
    text = "; it ".join(f"{verb} {listed(names)}" for verb, names in harm.items() if names)
    if objection:
        text = "; it ".join(filter(None, (text, objection)))
    if text:
        ask_to_go_ahead(text, "To keep what the file lacks, add --merge" if can_merge and plan.deletions else "")
    return bool(text)
