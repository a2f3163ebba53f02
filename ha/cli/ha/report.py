# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha report`: collect the evidence of an incident into one archive."""

from __future__ import annotations

from pathlib import Path

import click

from ha.cli.ha.conventions import ROOT_HELP, warn_if_given
from ha.cli.render import terminal
from ha.cli.report.making import Wanted, make
from ha.client.exit_codes import Exit
from ha.client.source.durations import DurationError, parse_duration
from ha.lib.errors import remedy_of
from ha.playground.layout import PlaygroundError, load
from ha.root import Root, RootError


@click.command()
@click.argument("target", default="", metavar="[FILE]")
@click.option("--since", default="24h", show_default=True, metavar="DURATION", help="Include the logs of this period.")
@click.option("--here", is_flag=True, help="Collect from this node only, not from every member.")
@click.option("--node", "hosts", multiple=True, metavar="HOST",
              help="Collect by ssh from a node where the cluster is down. May be repeated.")  # fmt: skip
@click.option("--with", "given", multiple=True, type=click.Path(path_type=Path, exists=True, dir_okay=False),
              metavar="REPORT", help="Merge another node's report into this one.")  # fmt: skip
@click.option("--playground", type=click.Path(path_type=Path, file_okay=False), metavar="DIR",
              help="Collect from all nodes of the playground in DIR.")  # fmt: skip
@click.option("--logs-only", is_flag=True, help="Collect only the cluster's logs, which `ha timeline` reads.")
@click.option("--root", "prefix", help=ROOT_HELP)
def report(
    target: str, since: str, here: bool, hosts: tuple[str, ...], given: tuple[Path, ...], playground: Path | None,
    logs_only: bool, prefix: str | None,
) -> None:  # fmt: skip
    """Collect the configuration, logs, CIB and scheduler inputs of all nodes into FILE.tar.gz (-: standard output).

    Keys are never included. Passwords, tokens and account names are masked everywhere, also inside URLs and options.
    The archive begins with a manifest of what it contains and what could not be collected.

    The exit status is 0 even if a node could not be reached; the manifest and standard error name that node.

    \b
    Example:
      ha report incident.tar.gz --since 2h
    """
    if playground is not None:
        warn_if_given("--here", "--root", because="with --playground, which collects from all of its nodes")
    try:
        seconds = parse_duration(since)
        roots = load(playground).roots() if playground is not None else [Root.choose(prefix)]
    except (DurationError, RootError, PlaygroundError) as error:
        raise SystemExit(terminal.error("ha report", str(error), Exit.USAGE, remedy_of(error))) from error
    make(target, roots, Wanted(seconds, logs_only, is_of_all=not here and playground is None, hosts=hosts, given=given))
