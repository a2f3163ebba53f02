# SPDX-License-Identifier: GPL-2.0-or-later
"""Collect a report from the nodes and write it. `ha report` and `crm_report` share this."""

from __future__ import annotations

import io
import os
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NoReturn

import click
from msgspec import Struct

from ha.cli.render import json_answer, terminal
from ha.cli.report.evidence import collect, mask_other_releases, mask_parameters
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.process.remote_shell import run_on
from ha.client.source.member_evidence import evidence_of_members
from ha.client.source.report_archive import ArchiveError, Evidence, read_archive, write_archive, write_folder
from ha.ipc.client import NotConnected
from ha.lib.errors import with_remedy
from ha.lib.escaping import printable
from ha.root import Root

GZIP_MAGIC = b"\x1f\x8b\x08"
MAX_AT_ONCE = 100


class Wanted(Struct, frozen=True):
    """What a report should contain, and from which nodes."""

    seconds: float
    """How far back the report goes."""
    logs_only: bool = False
    is_of_all: bool = True
    """Also collect from the other cluster members."""
    only: frozenset[str] = frozenset()
    """If not empty, collect only from these members."""
    hosts: tuple[str, ...] = ()
    """Hosts to collect from through ssh."""
    given: tuple[Path, ...] = ()
    """Existing report files to merge into this one."""
    more_logs: tuple[Path, ...] = ()
    """Further log files of this node."""
    secret_names: re.Pattern[str] | None = None
    """Further parameters whose values are masked."""
    as_folder: bool = False


def make(target: str, roots: list[Root], wanted: Wanted) -> None:
    if target == "-" and json_answer.is_wanted():
        fail("the archive and the JSON cannot both go to standard output: ", Exit.USAGE, "name a file")
    now_s = int(time.time())
    name = time.strftime("ha-report-%Y%m%d-%H%M%S", time.gmtime(now_s))
    evidence = _gather(roots, wanted, now_s)
    mask_other_releases(evidence, roots[0])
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
        fail(f"{path}: {error.strerror}", Exit.CANNOT_CREATE)
    for each in evidence:
        for remark in each.remarks:
            click.echo(printable(f"{each.node}: {remark}"), err=True)
    click.echo(f"{path}: {', '.join(each.node for each in evidence)}")


def _gather(roots: list[Root], wanted: Wanted, now_s: int) -> list[Evidence]:
    """Collect from this node, the other members and the ssh hosts in parallel. Return one result per node."""
    with ThreadPoolExecutor(MAX_AT_ONCE) as asking:
        asked = [asking.submit(_fetch_by_ssh, roots[0], host, int(wanted.seconds)) for host in wanted.hosts]
        if wanted.is_of_all:
            asked.append(asking.submit(_members, roots[0], wanted))
        since_s = now_s - wanted.seconds
        evidence = [collect(root, since_s, logs_only=wanted.logs_only, more_logs=wanted.more_logs) for root in roots]
        for path in wanted.given:
            try:
                evidence += read_archive(io.BytesIO(path.read_bytes()))
            except ArchiveError as error:
                fail(f"{path}: {error}", Exit.DATA_ERROR)
        for answer in asked:
            evidence += answer.result()
    # If a node was collected twice, keep the result with more files.
    best = {each.node: each for each in sorted(evidence, key=lambda each: len(each.files))}
    return [best[node] for node in sorted(best)]


def _members(root: Root, wanted: Wanted) -> list[Evidence]:
    try:
        return evidence_of_members(root, int(wanted.seconds), logs_only=wanted.logs_only, only=wanted.only)
    except NotConnected as error:
        click.echo(f"ha report: cannot reach the other nodes, so the report covers only this node: {error}", err=True)
        return []


def _private(path: str, flags: int) -> int:
    return os.open(path, flags, 0o600)


def _fetch_by_ssh(root: Root, host: str, seconds: int) -> list[Evidence]:
    """Fetch a host's own report through ssh. On failure, return an empty entry that gives the reason."""
    try:
        output = run_on(root, host, "ha", "report", "-", "--here", "--since", f"{seconds}s")
        return read_archive(io.BytesIO(output[max(output.find(GZIP_MAGIC), 0) :]))  # a login script may print
    except (ClientError, ArchiveError) as error:
        return [Evidence(host.rpartition("@")[2], remarks=[f"not asked: {error}"])]


def fail(text: str, code: int, remedy: str = "") -> NoReturn:
    raise SystemExit(terminal.error("ha report", with_remedy(text, remedy), code, remedy))
