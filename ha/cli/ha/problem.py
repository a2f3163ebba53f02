# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha problem`: the problems of the status by their ids, and accepted warnings."""

from __future__ import annotations

import click

from ha.cli.ha.changing import carry_out
from ha.cli.ha.conventions import Mode, Verbs, changing_verb, examples, reading_verb
from ha.cli.render import terminal
from ha.cli.render.problems import listing_lines
from ha.cli.render.screen import standard_output
from ha.client import acceptances
from ha.client.status.reading import read_status
from ha.root import Root

_id = click.argument("problem_id", metavar="ID")


@click.group(cls=Verbs)
def problem() -> None:
    """List problems with their ids, and accept warnings."""


@problem.command(name="list", epilog=examples("ha problem list", "ha problem list --output-as json"))
@reading_verb
def list_command(root: Root, as_json: bool) -> None:
    """List the problems of the status with their ids, and the accepted warnings."""
    status = read_status(root)
    if as_json:
        terminal.print_json({"problems": status.problems, "accepted": status.accepted})
    else:
        print("\n".join(listing_lines(status, standard_output())))


@problem.command(epilog=examples("ha problem accept no-fencing", "ha problem accept node-standby:n2 --for 2d"))
@_id
@click.option("--for", "lifetime", metavar="DURATION", help="End by itself after this time, such as 2h or 7d.")
@changing_verb
def accept(problem_id: str, lifetime: str | None, mode: Mode, root: Root) -> None:
    """Accept a warning, so that it sends no alert and does not count for the verdict.

    The acceptance holds on every node, also if the warning ends and returns. The warning counts again if it becomes an
    error or spreads to another node. Errors cannot be accepted.
    """
    proposal = acceptances.accept(root, problem_id, lifetime=lifetime)
    end = f" for {lifetime}." if lifetime else f", until: ha problem reopen {problem_id}"
    carry_out(root, proposal, mode, f"Accepted {problem_id}{end}", unchanged=f"{problem_id} is already accepted.")


@problem.command(epilog=examples("ha problem reopen node-standby:n2"))
@_id
@changing_verb
def reopen(problem_id: str, mode: Mode, root: Root) -> None:
    """End the acceptance of a warning, so that it counts again."""
    proposal = acceptances.reopen(root, problem_id)
    carry_out(root, proposal, mode, f"Reopened {problem_id}.", unchanged=f"{problem_id} is not accepted.")
