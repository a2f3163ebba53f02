# SPDX-License-Identifier: GPL-2.0-or-later
"""`crm_report`: `ha report` with the options of Pacemaker's command."""

from __future__ import annotations

import re
import time
from pathlib import Path
from typing import Any

import click

from ha import __version__
from ha.cli.report.making import Wanted, fail, make
from ha.client.exit_codes import Exit
from ha.root import Root, RootError


class _CrmReport(click.Command):
    """A click command that exits with 1 after any error, like Pacemaker's crm_report."""

    def main(self, *arguments: Any, **more: Any) -> Any:
        try:
            return super().main(*arguments, **more)
        except SystemExit as ended:
            raise SystemExit(Exit.ERROR if ended.code else Exit.OK) from None

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        return super().parse_args(ctx, ["--version"] if args == ["-v"] else args)


@click.command(cls=_CrmReport, context_settings={"help_option_names": ["-h", "--help"]})
@click.argument("target", default="", metavar="[DEST]")
@click.option("--dest", metavar="PATH", help="The same as DEST.")
@click.option("-f", "--from", "begin", metavar="TIME", help="From this time on (YYYY-MM-DD HH:MM:SS, local).")
@click.option("-t", "--to", "end", metavar="TIME", help="Ignored: the report always extends to the present.")
@click.option("-n", "--nodes", "--node", multiple=True, metavar="NAMES",
              help="Collect from only these other nodes (separated by spaces).")  # fmt: skip
@click.option("-S", "--single-node", "--sos-mode", is_flag=True, help="Collect from this node only.")
@click.option("-l", "--logfile", "logs", multiple=True, type=click.Path(path_type=Path, exists=True, dir_okay=False),
              metavar="FILE", help="Add this log file of this node.")  # fmt: skip
@click.option("-p", "patterns", multiple=True, metavar="REGEX", help="Also mask parameters whose name matches.")
@click.option("-d", "--as-directory", is_flag=True, help="Write a directory, not an archive.")
@click.option("-v", "-V", "--verbose", count=True, expose_value=False, hidden=True)
# These steer how Pacemaker's script finds logs and reaches nodes. Here each node knows its logs, and needs no ssh.
@click.option("-C", "--corosync", "-M", "-s", "-x", is_flag=True, expose_value=False, hidden=True)
@click.option("-c", "--cluster", "-e", "--rsh", "-u", "--user", "-D", "--max-depth", "-L", expose_value=False,
              hidden=True)  # fmt: skip
@click.version_option(__version__, "--version", "--features", prog_name="crm_report")
def main(
    target: str, dest: str | None, begin: str | None, end: str | None, nodes: tuple[str, ...], single_node: bool,
    logs: tuple[Path, ...], patterns: tuple[str, ...], as_directory: bool,
) -> None:  # fmt: skip
    """Collect logs and configuration into an archive, like `ha report`, with Pacemaker's options."""
    names = "|".join(f"^(?:{pattern})$" for each in patterns for pattern in each.split())
    try:
        since_s = _moment(begin) if begin else time.time() - 12 * 3600
        if end is not None:
            _moment(end)
        roots = [Root.choose(None)]
        secret_names = re.compile(names) if names else None
    except re.error as error:
        fail(f"invalid regular expression after -p: {error.msg}", Exit.USAGE)
    except (ValueError, RootError) as error:
        fail(str(error), Exit.USAGE)
    wanted = Wanted(
        max(0, time.time() - since_s),
        is_of_all=not single_node,
        only=frozenset(name for each in nodes for name in each.split()),
        more_logs=logs,
        secret_names=secret_names,
        as_folder=as_directory,
    )
    make(target or dest or "", roots, wanted)


def _moment(text: str) -> float:
    """Parse a local date, a time of today, or both, into Unix seconds. Raises ValueError."""
    dated = text.strip()
    if re.fullmatch(r"\d+(:\d+){1,2}", dated):
        dated = time.strftime("%Y-%m-%d ") + dated
    for date in ("%Y-%m-%d", "%Y/%m/%d"):
        for clock in (" %H:%M:%S", " %H:%M", "T%H:%M:%S", "T%H:%M", ""):
            try:
                return time.mktime(time.strptime(dated, date + clock))
            except ValueError:
                continue
    raise ValueError(f"invalid time {text!r}: expected YYYY-MM-DD HH:MM:SS")
