# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha resource try`: validate, start, monitor and stop a resource, and fence nobody if that fails."""

from __future__ import annotations

import click

from ha.cli.ha.conventions import DEFAULT_TIMEOUT, Duration, examples, root_option
from ha.cli.render import json_answer, terminal
from ha.cli.render.terminal import Style, Styled
from ha.client.drill.trial_actions import Action
from ha.client.process.signals import unwound_by_signals
from ha.client.proposals import enumerate_names
from ha.client.trial.run import Trial
from ha.root import Root

_STYLES: dict[str, Style] = {"ok": "good", "failed": "bad", "skipped": "warning"}


@click.command(name="try", epilog=examples("ha resource try db", "ha resource try web --node n2"))
@click.argument("name")
@click.option("--node", metavar="NODE", help="Start it on this node (default: where the cluster would).")
@click.option(
    "--no-validate", is_flag=True, help="Skip the validation, as for an agent that needs a mounted disk for it."
)
@click.option("--dry-run", is_flag=True, help="Print what the trial would do, and change nothing.")
@click.option("--timeout", type=Duration(), default=DEFAULT_TIMEOUT, show_default=True,
              help="How long to wait for the start, and for the stop.")  # fmt: skip
@root_option
def try_resource(name: str, node: str | None, no_validate: bool, dry_run: bool, timeout: float, root: Root) -> None:
    """Test a stopped resource, without the risk of fencing.

    The cluster validates the resource on every node that may run it. Then it starts, monitors and stops it on one
    node. No other resource starts, stops or moves. If the stop fails, the resource is left blocked.

    The resource is also stopped if this command is interrupted or killed.
    """
    trial = Trial(root, name, node, timeout_s=timeout)
    if dry_run:
        setup, _ = trial.plan()
        json_answer.add_fields(node=setup.node, kept_stopped=setup.kept_stopped)
        if not no_validate:
            terminal.line(f"The cluster would validate {name} on every node that may run it.")
        terminal.line(f"The cluster would start, monitor and stop {enumerate_names(setup.primitives)} on {setup.node}.")
        if setup.kept_stopped:
            terminal.line(
                f"These resources depend on it, and would stay stopped: {enumerate_names(setup.kept_stopped)}"
            )
        return
    try:
        with unwound_by_signals(), terminal.progress(f"trying {name}; after Ctrl-C, it is stopped first"):
            trial.run(validate=not no_validate, on_action=_show)
    finally:
        json_answer.add_fields(
            node=trial.setup.node or None, kept_stopped=trial.setup.kept_stopped, actions=trial.actions
        )
    terminal.line(f"{name} has passed the trial, and is stopped. To start it, run: ha resource start {name}")


def _show(action: Action) -> None:
    duration = "" if action.duration_ms is None else f" in {action.duration_ms / 1000:.2f} s"
    reason = f": {action.reason}" if action.reason else ""
    subject = f"{action.action:<12} {action.resource} on {action.node}: "
    terminal.line(subject, Styled(action.result, _STYLES[action.result]), duration, reason)
    for line in action.output.splitlines():
        terminal.line(Styled(line, "dim"), indent=4)
