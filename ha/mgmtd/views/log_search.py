# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the newest lines of the nodes' logs that pass a filter, for a user who may not see secrets.

The filter's text must occur in a line after its secrets are masked, so a search cannot confirm a guess. For the same
reason the lines of mgmtd, which quote its callers, are not searched for the values of secrets.
"""

from __future__ import annotations

import heapq
import os
import time
from collections.abc import Collection, Iterator, Sequence
from itertools import islice

from msgspec import Struct

from ha.cib.language.node_names import node_key
from ha.client.errors import ClientError
from ha.client.log import cannot_read, own_paths
from ha.client.source.durations import MAX_SECONDS
from ha.client.source.log_lines import parse
from ha.client.source.member_evidence import evidence_of_members
from ha.client.source.report_archive import Evidence
from ha.ipc.client import NotConnected
from ha.lib.machine import Level
from ha.lib.masking import mask
from ha.logd.model import LEVELS
from ha.root import Root

MAX_FILE_BYTES = 8 * 1024 * 1024
"""Only this much of the end of a file is searched. Other nodes send no more."""
MAX_TEXT_CHARACTERS = 4_000


class Filter(Struct, frozen=True, kw_only=True):
    """An empty field matches every line."""

    node: str = ""
    module: str = ""
    level: Level = "debug"
    """The least level."""
    text: str = ""
    """Matches in any letter case."""
    since_s: int | None = None
    limit: int = 200


class Line(Struct, frozen=True):
    at_ms: int
    node: str
    module: str
    pid: int
    level: str
    text: str


class Excerpt(Struct, frozen=True):
    lines: list[Line]
    """Oldest first."""
    more: bool
    """Older lines match too."""
    gaps: list[str]
    """A sentence for each log that was not read, or only in part."""


def search_logs(roots: Sequence[Root], wanted: Filter, secrets: Collection[str]) -> Excerpt:
    """Search the logs of `roots`. With one root, the other members are asked for theirs."""
    node = node_key(wanted.node)
    logs = [_local(root) for root in roots if node in ("", node_key(root.node_name()))]
    if len(roots) == 1 and not (node and logs):
        seconds = int(min(MAX_SECONDS, wanted.since_s or MAX_SECONDS))
        try:
            logs += evidence_of_members(roots[0], seconds, logs_only=True, only=frozenset({node} - {""}))
        except NotConnected as error:
            logs.append(Evidence("Other nodes", remarks=[str(error)]))
    if not logs:
        return Excerpt([], False, ["No cluster node has that name. A remote node keeps its own log."])
    return excerpt_of(logs, wanted, secrets, time.time())


def excerpt_of(logs: Sequence[Evidence], wanted: Filter, secrets: Collection[str], now_s: float) -> Excerpt:
    """Merge the matching lines by time. Those of one node keep their order, even if its clock was set back."""
    since_ms = 0 if wanted.since_s is None else (now_s - wanted.since_s) * 1000
    by_node = (_newest_first(log, wanted, secrets, since_ms) for log in logs)
    found = list(islice(heapq.merge(*by_node, key=lambda line: line.at_ms, reverse=True), wanted.limit + 1))
    gaps = [
        mask(f"{log.node}: {remark}", secrets)
        for log in logs
        for remark in log.remarks
        if not log.files or remark.startswith("logs")  # a member also remarks on the other files of a report
    ]
    return Excerpt(found[: wanted.limit][::-1], len(found) > wanted.limit, gaps)


def _newest_first(log: Evidence, wanted: Filter, secrets: Collection[str], since_ms: float) -> Iterator[Line]:
    too_low, searched = LEVELS[: LEVELS.index(wanted.level)], wanted.text.casefold()
    for _, data in sorted(log.files.items()):  # ha-log, then ha-log.1
        for line in filter(None, map(parse, reversed(data.split(b"\n")[:-1]))):
            if line.at_ms < since_ms or line.level in too_low or wanted.module not in ("", line.module):
                continue
            if searched not in line.text.casefold():  # masking is the expensive step
                continue
            text = mask(line.text, () if line.module == "mgmtd" else secrets)
            if searched in text.casefold():
                shown = text if len(text) <= MAX_TEXT_CHARACTERS else f"{text[:MAX_TEXT_CHARACTERS]}…"
                yield Line(line.at_ms, line.node, line.module, line.pid, line.level, shown)


def _local(root: Root) -> Evidence:
    found = Evidence(root.node_name())
    try:
        paths = own_paths(root)
    except ClientError as error:
        return Evidence(found.node, remarks=[str(error)])
    if not paths:
        found.remarks.append("there is no log file; check logfile in ha.cf")
    for path in paths:
        try:
            with path.open("rb") as file:
                if file.seek(max(0, file.seek(0, os.SEEK_END) - MAX_FILE_BYTES)):
                    file.readline()
                    found.remarks.append(f"logs/{path.name}: only its last {MAX_FILE_BYTES >> 20} MiB are searched")
                found.files[path.name] = file.read(MAX_FILE_BYTES)
        except OSError as error:
            found.remarks.append(f"logs: {cannot_read(path, error)}")
    return found
