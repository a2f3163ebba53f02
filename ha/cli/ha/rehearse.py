# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha rehearse`: simulate the loss of each node and the failure of each resource."""

from __future__ import annotations

import io
import signal
from pathlib import Path

import click

from ha.cli.ha.applying import merge_option
from ha.cli.ha.conventions import examples, reading_verb
from ha.cli.render import terminal
from ha.cli.render.rehearsal import show_rehearsal
from ha.client import configuration
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.plan.model import Plan
from ha.client.rehearsal import run
from ha.client.source.xml_input import read_stream
from ha.config.form.tree import Form
from ha.root import Root


@click.command(epilog=examples("ha rehearse", "ha rehearse --lose 2", "ha rehearse --file cluster.yaml"))
@click.option("--file", type=click.Path(path_type=Path), metavar="FILE", help="Rehearse this YAML or XML file.")
@merge_option
@click.option("--lose", type=click.IntRange(min=1), default=1, metavar="N", help="Lose each set of up to N nodes.")
@click.option("--all", "everything", is_flag=True, help="List every case and every resource.")
@reading_verb
def rehearse(root: Root, file: Path | None, merge: bool, lose: int, everything: bool, as_json: bool) -> None:
    """Show what the loss of each node and the failure of each resource would do. Nothing is changed.

    A YAML file is applied to a copy of the cluster's CIB, and its `expect` lines are checked. Without a cluster, the
    file must list the nodes.

    \b
    Exit codes:
        1  an `expect` line fails or, without any, the loss of one node
           leaves a resource stopped, or a node cannot be fenced
       64  there are too many cases
       65  the file is malformed
       78  the file names an unknown node, resource or the like
    """
    if merge and file is None:
        raise click.UsageError("--merge needs a YAML file: give --file FILE")
    content = None if file is None else _content(file, merge)
    try:
        with terminal.progress("rehearsing") as show:
            report = run.rehearse(
                root, content, lose=lose, on_progress=lambda done, total: show(f"rehearsing: {done} of {total} cases")
            )
    except KeyboardInterrupt:
        raise SystemExit(128 + signal.SIGINT) from None  # click would exit with 1, which here means "failed"
    if as_json:
        terminal.print_json(report)
    else:
        show_rehearsal(report, everything=everything)
    if not report.passed:
        raise SystemExit(Exit.ERROR)


def _content(file: Path, merge: bool) -> Form | bytes:
    content = configuration.read(file, merge=merge)
    if isinstance(content, Plan):
        raise ClientError(Exit.DATA_ERROR, f"{file} is a saved plan: expected a configuration in YAML or XML")
    return read_stream(io.BytesIO(content), str(file)) if isinstance(content, bytes) else content
