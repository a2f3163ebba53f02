# SPDX-License-Identifier: GPL-2.0-or-later
"""The command line of `ha timeline`."""

from __future__ import annotations

import json
import time
from pathlib import Path
from typing import NoReturn

import click

from ha.cli.render.people import echo
from ha.cli.render.timeline import as_builtins, told
from ha.client.exit_codes import Exit
from ha.client.source.durations import MAX_SECONDS, DurationError, parse_duration
from ha.client.timeline.incidents import Incident, incidents_in
from ha.client.timeline.log_lines import LogFile, lines_of, own_logs, read_log
from ha.directives import ConfigError
from ha.logd.model import stamp
from ha.root import Root, RootError

MAX_LOGS = 64


@click.command()
@click.option("--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own).")
@click.option("--here", is_flag=True, help="From this node's log alone; else every member is asked for its own.")
@click.option("--log", "given", multiple=True, type=click.Path(path_type=Path, dir_okay=False), metavar="FILE",
              help="The ha-log of a node that cannot be asked, brought here; as often as there are such.")  # fmt: skip
@click.option("--playground", "folder", type=click.Path(path_type=Path, file_okay=False), metavar="DIR",
              help="The logs of all nodes of the playground in DIR, instead of this node's.")  # fmt: skip
@click.option("--since", metavar="DURATION", help="Incidents that ended within the last DURATION, e.g. 30min, 2h, 7d.")
@click.option("--last", is_flag=True, help="The last incident only.")
@click.option("--output-as", type=click.Choice(["text", "json"]), default="text", show_default=True)
def timeline(
    prefix: str | None, here: bool, given: tuple[Path, ...], folder: Path | None, since: str | None, last: bool,
    output_as: str,
) -> None:  # fmt: skip
    """What happened in an incident, on all nodes, and what took how long.

    Losses, views, fencing, starts and stops are told in the order of their causes, also where the nodes' clocks
    disagree; what several nodes say of one event is one line. The other members' logs come through the cluster itself;
    who could not be asked is named at the end.

    Exit status 0, also when there was no incident; 66 when no log could be read.
    """
    since_ms = _since_ms(since)
    logs, unasked = ([], []) if here or folder is not None else _of_members(prefix, since_ms)
    logs += _read(_paths(prefix, given, folder))
    logs.sort(key=lambda log: (log.begins_ms is None, log.begins_ms or 0))
    found = [i for i in incidents_in(line for log in logs for line in log.lines) if i.ends_ms >= since_ms]
    if last:
        found = found[-1:]
    if output_as == "json":
        click.echo(json.dumps(_document(found, logs, unasked), indent=2))
        return
    _show(found, logs)
    for each in unasked:
        echo(f"  {each}")


def _since_ms(since: str | None) -> float:
    if since is None:
        return 0
    try:
        return (time.time() - parse_duration(since)) * 1000
    except DurationError as error:
        _fail(f"--since {since}: {error}", Exit.USAGE)


def _of_members(prefix: str | None, since_ms: float) -> tuple[list[LogFile], list[str]]:
    """The other members' logs, and a sentence for each that could not be had."""
    from ha.cli.report.members import evidence_of_members
    from ha.ipc.client import NotConnected

    seconds = min(MAX_SECONDS, int(time.time() - since_ms / 1000))
    try:
        members = evidence_of_members(Root.choose(prefix), seconds, logs_only=True)
    except RootError as error:
        _fail(str(error), Exit.USAGE)
    except NotConnected as error:
        return [], [f"Other nodes could not be asked: {error}"]
    logs = [lines_of(f"{each.node}: {name}", data) for each in members for name, data in each.files.items()]
    return logs, [f"{each.node}: {'; '.join(each.remarks)}" for each in members if not each.files]


def _paths(prefix: str | None, given: tuple[Path, ...], folder: Path | None) -> list[Path]:
    try:
        if folder is not None:
            roots = _playground_roots(folder)
        else:
            roots = [Root.choose(prefix)]
        paths = [*(path for root in roots for path in own_logs(root)), *given]
    except RootError as error:
        _fail(str(error), Exit.USAGE)
    except ConfigError as error:
        _fail(str(error), Exit.CONFIGURATION)
    except OSError as error:
        _fail(f"{error.filename}: {error.strerror}: be root or in group haclient", Exit.NO_INPUT)
    if len(paths) > MAX_LOGS:
        _fail(f"{len(paths)} logs: at most {MAX_LOGS} are read at once", Exit.USAGE)
    if not paths:
        _fail("this node has no ha-log: name logs with --log FILE, or a playground with --playground DIR",
              Exit.NO_INPUT)  # fmt: skip
    return paths


def _playground_roots(folder: Path) -> list[Root]:
    from ha.playground.layout import PlaygroundError, load

    try:
        place = load(folder)
        return [place.root(node) for node in place.nodes]
    except PlaygroundError as error:
        _fail(str(error), Exit.NO_INPUT)


def _read(paths: list[Path]) -> list[LogFile]:
    """Those that can be read; the others are complained of. Ends the command when there is none."""
    found = []
    for path in paths:
        try:
            found.append(read_log(path))
        except OSError as error:
            echo(f"ha timeline: {path}: {error.strerror or error}", err=True)
    if not found:
        raise SystemExit(Exit.NO_INPUT)
    return found


def _show(found: list[Incident], logs: list[LogFile]) -> None:
    for incident in found:
        for line in told(incident):
            echo(line)
        click.echo()
    begins = [log.begins_ms for log in logs if log.begins_ms is not None]
    nodes = sorted({line.node for log in logs for line in log.lines})
    what = "No incident" if not found else "1 incident" if len(found) == 1 else f"{len(found)} incidents"
    whence = f"in the logs of {', '.join(nodes)}, which begin at {stamp(min(begins))}" if begins else "in empty logs"
    echo(f"{what} {whence}")
    for log in logs:
        if log.unreadable or log.is_cut:
            cut = "; only its end was read" if log.is_cut else ""
            echo(f"  {log.name}: {log.unreadable} lines are none of logd's{cut}")


def _document(found: list[Incident], logs: list[LogFile], unasked: list[str]) -> dict[str, object]:
    return {
        "incidents": [as_builtins(incident) for incident in found],
        "logs": [
            {
                "path": log.name,
                "nodes": sorted({line.node for line in log.lines}),
                "begins_ms": log.begins_ms,
                "unreadable_lines": log.unreadable,
                "is_cut": log.is_cut,
            }
            for log in logs
        ],
        "unasked": unasked,
    }


def _fail(text: str, status: int) -> NoReturn:
    echo(f"ha timeline: {text}", err=True)
    raise SystemExit(status)
