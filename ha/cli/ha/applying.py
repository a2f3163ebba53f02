# SPDX-License-Identifier: GPL-2.0-or-later
"""The steps that `ha apply`, `ha config edit` and `ha config restore` share: show a plan, confirm, write, wait."""

from __future__ import annotations

import sys
from collections.abc import Sequence

import click

from ha.cli.ha.conventions import Mode
from ha.cli.render import terminal
from ha.cli.render.outcome import progress_shown, show_outcome
from ha.cli.render.plan import show_plan
from ha.client import changes, configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.model import Plan
from ha.root import Root

MAX_NAMED = 8

yes_option = click.option("--yes", "-y", is_flag=True, help="Do not ask before deleting or stopping anything.")


def carry_out(root: Root, plan: Plan, mode: Mode, *, approved: bool) -> None:
    """Show the plan and, unless this is a dry run, apply it and wait. Raises ClientError."""
    if write(root, plan, mode, approved=approved):
        wait(root, plan, mode)


def write(root: Root, plan: Plan, mode: Mode, *, approved: bool) -> bool:
    """Show the plan, ask if necessary, and write it. Return False if there was nothing to write."""
    if plan.is_empty:
        terminal.line("Nothing to change.")
        return False
    show_plan(plan)
    if mode.dry_run:
        return False
    terminal.line()
    if not approved:
        _confirm(root, plan)
    with terminal.progress("stopping the deleted resources" if plan.stop_first else "writing"):
        applied = configuration.apply(root, plan, timeout_s=mode.timeout_s)
    terminal.line(f"Applied as revision {applied.revision}.")
    for warning in applied.warnings:
        terminal.warn(warning)
    return True


def wait(root: Root, plan: Plan, mode: Mode) -> None:
    """Wait for the outcome of a written plan, unless `mode` says not to. Raises ClientError if a resource failed."""
    if not mode.wait or not changes.is_live():
        return
    with progress_shown() as on_progress:
        outcome = changes.wait(root, plan, timeout_s=mode.timeout_s, on_progress=on_progress)
    show_outcome(plan, outcome)
    if outcome.failures:
        causes = "".join(f"\n  {failure.text}" for failure in outcome.failures)
        raise ClientError(Exit.ERROR, f"the configuration is changed, but:{causes}")


def _confirm(root: Root, plan: Plan) -> None:
    """Ask for confirmation if the plan deletes or unsets anything, or itself causes a stop, demotion or fencing.

    Raises ClientError if the user declines, or if there is no terminal to ask on.
    """
    pending = set(changes.plan_edit(root, lambda _: None).interruptions) if plan.interruptions else set()
    caused = [step for step in plan.interruptions if step not in pending]
    harm = {
        "deletes": [f"{each.kind} {each.name}" for each in plan.deletions],
        "unsets": [f"{name} of {each.name}" for each in plan.differences for name in each.unsets],
        "stops": [step.resource for step in caused if step.operation == "stop"],
        "demotes": [step.resource for step in caused if step.operation == "demote"],
        "fences": [step.node for step in caused if step.operation == "fence"],
    }
    text = "; it ".join(f"{verb} {_named(names)}" for verb, names in harm.items() if names)
    if not text:
        return
    if not sys.stdin.isatty():
        raise ClientError(Exit.UNSAFE, f"nothing was changed, because this {text}. To go ahead, add --yes")
    terminal.line(terminal.Styled(f"This {text}.", "warning"), err=True)
    if not click.confirm("Go ahead?", err=True):
        raise ClientError(Exit.ERROR, "nothing was changed")


def _named(names: Sequence[str]) -> str:
    unique = list(dict.fromkeys(names))
    more = f" and {len(unique) - MAX_NAMED} more" if len(unique) > MAX_NAMED else ""
    return ", ".join(unique[:MAX_NAMED]) + more
