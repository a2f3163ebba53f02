# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha log`: show the log, and change what logd writes while it runs."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Sequence
from typing import get_args

import click
import msgspec

from ha.cli.ha.conventions import Duration, examples, output_option, root_option
from ha.cli.render import json_answer, terminal
from ha.client import log as client
from ha.client.source.log_lines import LogLine
from ha.ipc.links import GATEWAYD, WORKERS
from ha.lib.log_events import fields_of
from ha.lib.machine import Level
from ha.logd.model import stamp
from ha.logd.msg import Levels
from ha.root import Root

DEFAULT_LINES = 100
_STYLES: dict[str, terminal.Style] = {"warning": "warning", "error": "bad", "critical": "bad"}


@click.group()
def log() -> None:
    """Show the log, and set how much is logged."""


@log.command(epilog=examples("ha log show", "ha log show --all-nodes --since 10min", "ha log show --follow"))
@root_option
@click.option("--follow", "-f", is_flag=True, help="Keep printing new lines until interrupted.")
@click.option("--all-nodes", is_flag=True, help="Also fetch the other members' logs, and merge them by time.")
@click.option("--since", type=Duration(), help="Only lines of the last DURATION, such as 10min or 2h.")
@click.option("--lines", "-n", "count", type=click.IntRange(min=0), metavar="N",
              help=f"Only the last N lines (default without --since: {DEFAULT_LINES}).")  # fmt: skip
@output_option
def show(root: Root, follow: bool, all_nodes: bool, since: float | None, count: int | None, as_json: bool) -> None:
    """Show the end of the cluster's log.

    JSON is one document with the lines and their events; with --follow it is one object per line.
    """
    if not follow:
        logs = client.read_logs([root], ask_members=all_nodes, since_s=since)
        lines = _last(logs.merged(), since, count)
        if as_json:
            terminal.print_json({"lines": [_as_builtins(line) for line in lines], "unasked": logs.unasked})
        _print(() if as_json else lines, logs, as_json=False)
        return
    json_answer.begin_stream()
    with contextlib.suppress(KeyboardInterrupt):
        for number, logs in enumerate(client.follow(root, all_nodes=all_nodes)):
            _print(logs.merged() if number else _last(logs.merged(), since, count), logs, as_json=as_json)


def _last(lines: list[LogLine], since_s: float | None, count: int | None) -> list[LogLine]:
    if since_s is not None:
        since_ms = (time.time() - since_s) * 1000
        lines = [line for line in lines if line.at_ms >= since_ms]
    elif count is None:
        count = DEFAULT_LINES
    return lines if count is None else lines[max(0, len(lines) - count) :]


def _print(lines: Sequence[LogLine], logs: client.Logs, *, as_json: bool) -> None:
    for line in lines:
        if as_json:
            json_answer.write_line(msgspec.json.encode(_as_builtins(line)).decode())
            continue
        level = terminal.Styled(line.level, _STYLES.get(line.level, "plain"))
        source = f" {line.node} {line.module}[{line.pid}]: "
        terminal.line(terminal.Styled(stamp(line.at_ms), "dim"), source, level, f": {line.text}")
    terminal.warn(*logs.unreadable, *logs.unasked)


def _as_builtins(line: LogLine) -> dict[str, object]:
    return {
        "time": stamp(line.at_ms), "node": line.node, "module": line.module, "pid": line.pid, "level": line.level,
        "text": line.text, "event": None if line.event is None else fields_of(line.event),
    }  # fmt: skip


@log.command(epilog=examples("ha log levels"))
@root_option
@output_option
def levels(root: Root, as_json: bool) -> None:
    """Show the level of each module, and how many lines were dropped."""
    _show_levels(client.levels(root), as_json=as_json)


@log.command(epilog=examples("ha log level debug --module crmd", "ha log level info"))
@root_option
@click.option(
    "--module", default="", type=click.Choice(["", *WORKERS, GATEWAYD]), help="Set the level of this module only."
)
@click.argument("level", type=click.Choice(get_args(Level)))
@output_option
def level(root: Root, module: str, level: Level, as_json: bool) -> None:
    """Log lines of LEVEL and above on this node, until logd restarts."""
    _show_levels(client.set_level(root, level, module), as_json=as_json)


def _show_levels(found: Levels, *, as_json: bool) -> None:
    if as_json:
        modules = {module: level for module, level in found.levels.items() if module}
        terminal.print_json({"default": found.levels.get(""), "modules": modules, "dropped": found.dropped})
        return
    for module in sorted(found.levels.keys() | {module for module, count in found.dropped.items() if count}):
        dropped = found.dropped.get(module, 0)
        text = f"{module or 'all':<12} {found.levels.get(module, ''):<9}"
        terminal.line(text + (f" {dropped} lines dropped" if dropped else ""))


@log.command(epilog=examples("ha log reopen"))
@root_option
def reopen(root: Root) -> None:
    """Close the log files and open them again, after they were rotated."""
    client.reopen(root)
