# SPDX-License-Identifier: GPL-2.0-or-later
"""The command lines of `ha report` and `crm_report`."""

from __future__ import annotations

import io
import os
import re
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NoReturn

import click
from msgspec import Struct

from ha import __version__
from ha.cli.report.archive import ArchiveError, read_archive, write_archive, write_folder
from ha.cli.report.evidence import Evidence, collect, mask_parameters
from ha.cli.report.members import evidence_of_members
from ha.client.exit_codes import Exit
from ha.client.source.durations import DurationError, parse_duration
from ha.escaping import printable
from ha.ipc.client import NotConnected
from ha.root import Root, RootError

SSH_TIMEOUT_S = 60
MAX_AT_ONCE = 100


@click.command()
@click.argument("target", default="", metavar="[FILE]")
@click.option("--since", default="24h", show_default=True, metavar="DURATION", help="Logs written since then.")
@click.option("--here", is_flag=True, help="This node alone; else every member is asked, through the cluster itself.")
@click.option("--node", "hosts", multiple=True, metavar="HOST",
              help="Ask this one by ssh: a node on which the cluster is down. As often as wanted.")  # fmt: skip
@click.option("--with", "given", multiple=True, type=click.Path(path_type=Path, exists=True, dir_okay=False),
              metavar="REPORT", help="Put another node's report into this one.")  # fmt: skip
@click.option("--playground", type=click.Path(path_type=Path, file_okay=False), metavar="DIR",
              help="Of all nodes of the playground in DIR, instead of this node.")  # fmt: skip
@click.option("--logs-only", is_flag=True, help="Only the cluster's own logs, which `ha timeline` reads.")
@click.option("--root", "prefix", help="The node's root directory (default: HA_ROOT, else this machine's own).")
def report(
    target: str, since: str, here: bool, hosts: tuple[str, ...], given: tuple[Path, ...], playground: Path | None,
    logs_only: bool, prefix: str | None,
) -> None:  # fmt: skip
    """Put what an incident left behind on all nodes into one FILE.tar.gz: configuration, logs, CIB, inputs of the
    policy engine.

    There is no secret in it: keys are never taken, and values that are named like passwords, or that an agent calls
    private, are masked wherever they stand. FILE - is standard output. It begins with a manifest: what is in it, and
    what could not be had and why.

    Exit status 0, also when a node could not be asked: the manifest and standard error say so.
    """
    try:
        seconds = parse_duration(since)
        roots = _playground(playground) if playground is not None else [Root.choose(prefix)]
    except (DurationError, RootError) as error:
        _fail(str(error), Exit.USAGE)
    make(target, roots, Wanted(seconds, logs_only, is_of_all=not here and playground is None, hosts=hosts, given=given))


class Wanted(Struct, frozen=True):
    """What is to be in a report: of the last `seconds`, of this node, and of whom else.

    `only` names members; empty means all. `hosts` are asked by ssh, `given` are files that somebody brought.
    """

    seconds: float
    logs_only: bool = False
    is_of_all: bool = True
    only: frozenset[str] = frozenset()
    hosts: tuple[str, ...] = ()
    given: tuple[Path, ...] = ()
    more_logs: tuple[Path, ...] = ()
    """Further log files of this node."""
    secret_names: re.Pattern[str] | None = None
    """Further parameters whose values are masked."""
    as_folder: bool = False


def make(target: str, roots: list[Root], wanted: Wanted) -> None:
    now_s = int(time.time())
    name = time.strftime("ha-report-%Y%m%d-%H%M%S", time.gmtime(now_s))
    evidence = _gather(roots, wanted, now_s)
    if wanted.secret_names is not None:
        mask_parameters(evidence, wanted.secret_names)
    if target == "-":
        write_archive(sys.stdout.buffer, name, evidence, now_s)
        return
    path = Path(target or name)
    if not wanted.as_folder and not path.name.endswith((".tar.gz", ".tgz")):
        path = path.with_name(path.name + ".tar.gz")
    try:
        if wanted.as_folder:
            write_folder(path, evidence, now_s)
        else:
            with open(path, "xb", opener=_private) as out:
                write_archive(out, name, evidence, now_s)
    except OSError as error:
        _fail(f"{path}: {error.strerror}", Exit.CANNOT_CREATE)
    for each in evidence:
        for remark in each.remarks:
            click.echo(printable(f"{each.node}: {remark}"), err=True)
    click.echo(f"{path}: {', '.join(each.node for each in evidence)}")


def _gather(roots: list[Root], wanted: Wanted, now_s: int) -> list[Evidence]:
    """Everybody is asked at once."""
    with ThreadPoolExecutor(MAX_AT_ONCE) as asking:
        asked = [asking.submit(_ask, host, int(wanted.seconds)) for host in wanted.hosts]
        if wanted.is_of_all:
            asked.append(asking.submit(_members, roots[0], wanted))
        since_s = now_s - wanted.seconds
        evidence = [collect(root, since_s, logs_only=wanted.logs_only, more_logs=wanted.more_logs) for root in roots]
        for path in wanted.given:
            with path.open("rb") as file:
                evidence += _read(str(path), file.read())
        for answer in asked:
            evidence += answer.result()
    # Of a node that was asked twice the answer with more in it counts.
    best = {each.node: each for each in sorted(evidence, key=lambda each: len(each.files))}
    return [best[node] for node in sorted(best)]


def _members(root: Root, wanted: Wanted) -> list[Evidence]:
    try:
        return evidence_of_members(root, int(wanted.seconds), logs_only=wanted.logs_only, only=wanted.only)
    except NotConnected as error:
        click.echo(f"ha report: of this node alone, others cannot be asked: {error}", err=True)
        return []


def _private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def _playground(folder: Path) -> list[Root]:
    from ha.playground.layout import PlaygroundError, load

    try:
        place = load(folder)
    except PlaygroundError as error:
        raise RootError(str(error)) from error
    return [place.root(node) for node in place.nodes]


def _ask(host: str, seconds: int) -> list[Evidence]:
    """A node's own report by ssh; when it cannot be had, its place with the reason."""
    try:
        if host.startswith("-"):
            raise ArchiveError("that is no host")
        order = ["ssh", "-oBatchMode=yes", host, "ha", "report", "-", "--here", "--since", f"{seconds}s"]
        done = subprocess.run(order, stdin=subprocess.DEVNULL, capture_output=True, timeout=SSH_TIMEOUT_S, check=False)
        if done.returncode:
            raise ArchiveError(f"ssh: exit status {done.returncode}: {done.stderr.decode(errors='replace').strip()}")
        return read_archive(io.BytesIO(done.stdout))
    except (OSError, subprocess.TimeoutExpired, ArchiveError) as error:
        return [Evidence(host.rpartition("@")[2], remarks=[f"not asked: {error}"])]


def _read(name: str, data: bytes) -> list[Evidence]:
    try:
        return read_archive(io.BytesIO(data))
    except ArchiveError as error:
        _fail(f"{name}: {error}", Exit.DATA_ERROR)


def _fail(text: str, code: int) -> NoReturn:
    click.echo(f"ha report: {text}", err=True)
    raise SystemExit(code)


class _CrmReport(click.Command):
    """Like Pacemaker's crm_report, it exits with 1 after any error."""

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
@click.option("-t", "--to", "end", metavar="TIME", help="Accepted; what came later is there too.")
@click.option("-n", "--nodes", "--node", multiple=True, metavar="NAMES",
              help="Of the others these alone (separated by blanks).")  # fmt: skip
@click.option("-S", "--single-node", "--sos-mode", is_flag=True, help="This node alone.")
@click.option("-l", "--logfile", "logs", multiple=True, type=click.Path(path_type=Path, exists=True, dir_okay=False),
              metavar="FILE", help="Add this log file of this node.")  # fmt: skip
@click.option("-p", "patterns", multiple=True, metavar="REGEX", help="Also mask parameters with such a name.")
@click.option("-d", "--as-directory", is_flag=True, help="Write a directory, not an archive.")
@click.option("-v", "-V", "--verbose", count=True, expose_value=False, hidden=True)
# These steer how Pacemaker's script finds logs and reaches nodes. Here each node knows its logs, and needs no ssh.
@click.option("-C", "--corosync", "-M", "-s", "-x", is_flag=True, expose_value=False, hidden=True)
@click.option("-c", "--cluster", "-e", "--rsh", "-u", "--user", "-D", "--max-depth", "-L", expose_value=False,
              hidden=True)  # fmt: skip
@click.version_option(__version__, "--version", "--features", prog_name="crm_report")
def crm_report(
    target: str, dest: str | None, begin: str | None, end: str | None, nodes: tuple[str, ...], single_node: bool,
    logs: tuple[Path, ...], patterns: tuple[str, ...], as_directory: bool,
) -> None:  # fmt: skip
    """The same as `ha report`, with the options that pcs and Pacemaker's users know."""
    names = "|".join(f"^(?:{pattern})$" for each in patterns for pattern in each.split())
    try:
        since_s = _moment(begin) if begin else time.time() - 12 * 3600
        if end is not None:
            _moment(end)
        roots = [Root.choose(None)]
        secret_names = re.compile(names) if names else None
    except re.error as error:
        _fail(f"invalid regular expression after -p: {error.msg}", Exit.USAGE)
    except (ValueError, RootError) as error:
        _fail(str(error), Exit.USAGE)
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
    """Return a local date, time of today, or both, as Unix seconds. Raises ValueError."""
    dated = text.strip()
    if re.fullmatch(r"\d+(:\d+){1,2}", dated):
        dated = time.strftime("%Y-%m-%d ") + dated
    for date in ("%Y-%m-%d", "%Y/%m/%d"):
        for clock in (" %H:%M:%S", " %H:%M", "T%H:%M:%S", "T%H:%M", ""):
            try:
                return time.mktime(time.strptime(dated, date + clock))
            except ValueError:
                continue
    raise ValueError(f"invalid time {text!r}: write YYYY-MM-DD HH:MM:SS")
