# SPDX-License-Identifier: GPL-2.0-or-later
"""The progress of a plan and its outcome as text."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator

from ha.cli.render import terminal
from ha.cli.render.terminal import Styled
from ha.client.plan.model import Plan, Step
from ha.client.plan.outcome import Outcome, Progress

MAX_LISTED = 40
_DONE = {
    "start": "started {} on {}", "stop": "stopped {} on {}", "promote": "promoted {} on {}",
    "demote": "demoted {} on {}", "migrate_from": "migrated {} to {}", "reload": "reloaded {} on {}",
    "reload-agent": "reloaded {} on {}",
}  # fmt: skip


@contextlib.contextmanager
def progress_shown() -> Iterator[Callable[[Progress], None]]:
    """Yield a callback for `changes.wait` that prints each finished step, and keeps a spinner on a terminal."""
    shown: set[Step] = set()
    with terminal.progress("waiting for the cluster") as update:

        def show(progress: Progress) -> None:
            for step in progress.done if progress.total <= MAX_LISTED else ():
                if step not in shown and step.operation in _DONE:
                    shown.add(step)
                    terminal.line(_DONE[step.operation].format(step.resource, step.node), indent=2)
            pending = "".join(f": {step.operation} {step.resource} on {step.node}" for step in progress.running[:1])
            if progress.total:
                update(f"{len(progress.done)} of {progress.total} actions done{pending}")

        yield show


def show_outcome(plan: Plan, outcome: Outcome) -> None:
    """Print where resources run that the plan did not place, and those that stay stopped. Failures are not printed."""
    placed = {step.resource.partition(":")[0] for step in plan.steps if not step.is_minor}
    added = {each.name for each in plan.differences if each.action == "add"} - placed
    for name in [name for name in outcome.running if name in added][:MAX_LISTED]:
        terminal.line(f"started {name} on {', '.join(outcome.running[name])}", indent=2)
    for name in outcome.stopped[:MAX_LISTED]:
        terminal.warn(f"{name} stays stopped; for the reason, run: ha explain {name}")
    if len(outcome.stopped) > MAX_LISTED:
        terminal.warn(f"{len(outcome.stopped) - MAX_LISTED} more resources stay stopped; see 'ha status'")
    terminal.warn(*outcome.notes[:MAX_LISTED])
    if not outcome.failures:
        terminal.line(Styled("Done", "good"), f" after {outcome.seconds:.1f} s.")
