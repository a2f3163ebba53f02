# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha config history`, `diff` and `restore`."""

from __future__ import annotations

import functools
from datetime import datetime

import click

from ha.cli.ha import applying
from ha.cli.ha.conventions import Mode, changing_verb, examples, reading_verb
from ha.cli.render import terminal
from ha.cli.render.plan import SIGNS, show_differences
from ha.cli.render.terminal import Styled
from ha.client import history as stored
from ha.root import Root

DEFAULT_LIMIT = 20
MAX_NAMED = 3


@click.command(epilog=examples("ha config history"))
@click.option("--all", "everything", is_flag=True, help=f"List all that are stored, not only the last {DEFAULT_LIMIT}.")
@reading_verb
def history(root: Root, everything: bool, as_json: bool) -> None:
    """List earlier configurations: who changed what, and when.

    A configuration's number is the same on every node and never changes. Each node keeps the last 100.
    """
    revisions = stored.revisions(root, None if everything else DEFAULT_LIMIT)[::-1]
    terminal.listing(as_json, "configurations", revisions, ("N", "When", "Who", "Changes"), map(_row, revisions), "")


def _row(revision: stored.Revision) -> list[terminal.Cell]:
    when = f"{datetime.fromisoformat(revision.time).astimezone():%Y-%m-%d %H:%M:%S}" if revision.time else "-"
    who = "@".join(filter(None, (revision.user, revision.node)))
    who += f" ({revision.program})" if revision.program not in ("", who) else ""
    differences = revision.differences or ()
    what = ", ".join(f"{SIGNS[each.action]}{each.kind} {each.name}" for each in differences[:MAX_NAMED])
    what += f" and {len(differences) - MAX_NAMED} more" if len(differences) > MAX_NAMED else ""
    name = Styled(f"{revision.name} (current)", "bold") if revision.current else revision.name
    return [name, when, who.strip() or "-", what or Styled("the oldest that is stored", "dim")]


@click.command(epilog=examples("ha config diff 12", "ha config diff 12 15"))
@click.argument("old", metavar="N")
@click.argument("new", metavar="[M]", required=False)
@reading_verb
def diff(root: Root, old: str, new: str | None, as_json: bool) -> None:
    """Show what has changed from configuration N to M, or to the current one."""
    differences = stored.diff(root, old, new)
    if as_json:
        terminal.print_json({"differences": differences})
    elif differences:
        show_differences(differences)
    else:
        terminal.line("No difference.")


@click.command(epilog=examples("ha config restore 12 --dry-run", "ha config restore 12"))
@click.argument("number", metavar="N")
@applying.yes_option
@changing_verb
def restore(root: Root, number: str, yes: bool, mode: Mode) -> None:
    """Return to configuration N of 'ha config history'.

    The list of nodes, standby, maintenance and secrets stay as they are now. So do the state of a replication
    and the bans of DRBD's fencing.
    """
    make_plan = functools.partial(stored.plan_restore, root, number)
    applying.carry_out(root, make_plan(), mode, approved=yes, again=make_plan)
