# SPDX-License-Identifier: GPL-2.0-or-later
"""The command line of `ha timeline`."""

from __future__ import annotations

from pathlib import Path

import click

from ha.cli.ha.conventions import examples, output_option, root_option, warn_if_given
from ha.cli.render import terminal
from ha.cli.render.timeline import print_timeline
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.durations import DurationError, parse_duration
from ha.client.timeline.document import as_document
from ha.client.timeline.reading import Timeline, read_timeline
from ha.playground.layout import PlaygroundError, load
from ha.root import Root


@click.command(epilog=examples("ha timeline --last", "ha timeline --since 7d --log n1-ha-log"))
@root_option
@click.option("--here", is_flag=True, help="Read this node's log only, and do not ask the other members.")
@click.option("--log", "given", multiple=True, type=click.Path(path_type=Path, dir_okay=False), metavar="FILE",
              help="Also read FILE, a copy of the ha-log of a node that cannot be asked. May be repeated.")  # fmt: skip
@click.option("--playground", "folder", type=click.Path(path_type=Path, file_okay=False), metavar="DIR",
              help="Read the logs of all nodes of the playground in DIR instead of this node's.")  # fmt: skip
@click.option("--since", metavar="DURATION", help="Only incidents that ended within the last DURATION, such as 2h.")
@click.option("--last", is_flag=True, help="Only the last incident.")
@output_option
def timeline(
    root: Root, here: bool, given: tuple[Path, ...], folder: Path | None, since: str | None, last: bool, as_json: bool
) -> None:
    """Show what happened in each incident, on all nodes, and how long it took.

    Losses, fencing, starts and stops are shown in causal order, even if the nodes' clocks disagree. An incident is
    called recovered only if the affected resources run. The other members' logs are fetched through the cluster.

    Exit status 0, also when there was no incident; 66 when no log could be read.
    """
    if folder is not None:
        warn_if_given("--here", "--root", because="with --playground, which reads all of its nodes")
    with ClientError.wrapping(DurationError, Exit.USAGE, f"--since {since}: "):
        since_s = None if since is None else parse_duration(since)
    with ClientError.wrapping(PlaygroundError, Exit.NO_INPUT):
        roots = [root] if folder is None else load(folder).roots()
    found = read_timeline(roots, ask_members=not here and folder is None, files=given, since_s=since_s)
    terminal.warn(*found.logs.unreadable)
    shown = Timeline(found.incidents[-1:], found.logs) if last else found
    if as_json:
        terminal.print_json(as_document(shown))
    else:
        print_timeline(shown, len(found.incidents))
