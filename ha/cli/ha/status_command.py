# SPDX-License-Identifier: GPL-2.0-or-later
"""The options of `ha status`, and `--watch`."""

from __future__ import annotations

import os
import sys
import time

import click
import msgspec

from ha.cli.ha.conventions import examples, reading_verb
from ha.cli.ha.status import show
from ha.cli.render import json_answer
from ha.cli.render.screen import standard_output
from ha.cli.render.status import status_lines
from ha.client.errors import ClientError
from ha.client.status.model import Status
from ha.client.status.reading import read_status
from ha.root import Root

WATCH_INTERVAL_S = 1.0
CLEAR_SCREEN = "\x1b[H\x1b[2J"


@click.command(epilog=examples("ha status", "ha status --watch", "ha status --check --strict --output-as json"))
@click.option("--watch", is_flag=True, help="Show the status again whenever it changes, until Ctrl-C.")
@click.option(
    "--check", is_flag=True,
    help="Exit with 1 if a node is lost, a wanted resource is not running, or a problem is an error.",
)  # fmt: skip
@click.option("--strict", is_flag=True, help="As --check, and also exit with 1 for a warning that is not accepted.")
@click.option("--full", is_flag=True, help="List every resource and problem, and what the loss of each node would do.")
@reading_verb
def status(root: Root, as_json: bool, watch: bool, check: bool, strict: bool, full: bool) -> None:
    """Show what runs where, what is wrong, and the remedy.

    With --watch, JSON is printed as one line for each change.
    """
    if not watch:
        raise SystemExit(show(root, as_json=as_json, check=check, strict=strict, full=full))
    if check or strict:
        option = "--check" if check else "--strict"
        raise click.UsageError(f"{option} cannot be combined with --watch, which does not exit")
    json_answer.begin_stream()
    shown = None
    try:
        while True:
            frame = _frame(_status_or_error(root), as_json, full)
            if frame != shown:
                json_answer.write_line(frame)
                shown = frame
            time.sleep(WATCH_INTERVAL_S)
    except KeyboardInterrupt:
        return


def _status_or_error(root: Root) -> Status | ClientError:
    """Return the status, or the error instead of raising it, so that --watch continues while the node is down."""
    try:
        return read_status(root)
    except ClientError as error:
        return error


def _frame(found: Status | ClientError, as_json: bool, full: bool) -> str:
    if as_json:
        return msgspec.json.encode(found if isinstance(found, Status) else {"error": str(found)}).decode()
    screen = standard_output()
    if isinstance(found, Status):
        lines = list(status_lines(found, screen, full=full))
    else:
        lines = [line for text in str(found).split("\n") for line in screen.text(text)]
    can_redraw = sys.stdout.isatty() and os.environ.get("TERM") != "dumb"
    return CLEAR_SCREEN + "\n".join(lines) if can_redraw else "\n".join((*lines, ""))
