# SPDX-License-Identifier: GPL-2.0-or-later
"""The cluster's log: reading and following it, on one node or on all, and the levels that logd writes."""

from __future__ import annotations

import heapq
import os
import time
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

from msgspec import Struct

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.source.durations import MAX_SECONDS
from ha.client.source.log_lines import LogFile, LogLine, lines_of, own_logs, read_from, read_log
from ha.client.source.member_evidence import evidence_of_members
from ha.client.source.workers import connected
from ha.ipc.client import Connection, NotConnected
from ha.lib.directives import ConfigError
from ha.lib.machine import Level, Message
from ha.logd.msg import GetLevels, Levels, Reopen, SetLevel
from ha.root import Root

MAX_LOGS = 64
ASK_TIMEOUT_MS = 5_000
FOLLOW_S = 0.2
"""How often this node's log is read while it is followed."""
FOLLOW_MEMBERS_S = 2.0
"""The pause between two rounds of asking the other nodes, each of which runs a process to answer."""
FOLLOW_RECENT_S = 300
"""After the first round, the other nodes send only files that were modified within this many seconds."""


class Logs(Struct, frozen=True):
    """The result of reading logs: the parsed files, and messages about those that are missing."""

    files: list[LogFile]
    """Sorted by their first line."""
    unasked: list[str]
    """A sentence for each node whose log could not be fetched."""
    unreadable: list[str]
    """A sentence for each file that could not be read."""

    def merged(self) -> list[LogLine]:
        """Return all lines by time. Those of one node keep their order, even if its clock was set back."""
        by_node: dict[str, list[LogLine]] = {}
        for log in self.files:
            for line in log.lines:
                by_node.setdefault(line.node, []).append(line)
        return list(heapq.merge(*by_node.values(), key=lambda line: line.at_ms))


def read_logs(
    roots: Sequence[Root], *, ask_members: bool = False, files: Sequence[Path] = (), since_s: float | None = None
) -> Logs:
    """Read the logs of `roots`, the `files`, and with `ask_members` the logs of the first root's peers.

    Peers skip files that were not written within the last `since_s` seconds. Raises ClientError if no local file can
    be read.
    """
    paths = [*(path for root in roots for path in own_paths(root)), *files]
    if len(paths) > MAX_LOGS:
        raise ClientError(Exit.USAGE, f"too many logs ({len(paths)}): at most {MAX_LOGS} are read at once")
    if not paths:
        raise ClientError(Exit.NO_INPUT, "this node has no ha-log: the cluster has not run here, or logfile is unset")
    found, unreadable = [], []
    for path in paths:
        try:
            found.append(read_log(path))
        except OSError as error:
            unreadable.append(str(cannot_read(path, error)))
    if not found:
        raise ClientError(Exit.NO_INPUT, "; ".join(unreadable))
    fetched, unasked = _of_members(roots[0], since_s) if ask_members else ([], [])
    found = sorted(found + fetched, key=lambda log: (log.begins_ms is None, log.begins_ms or 0))
    return Logs(found, unasked, unreadable)


def own_paths(root: Root) -> list[Path]:
    """Return this node's log files, oldest first. Raises ClientError."""
    try:
        return list(own_logs(root))
    except ConfigError as error:
        raise ClientError(Exit.CONFIGURATION, str(error)) from error
    except OSError as error:
        raise cannot_read(error.filename, error) from error


def cannot_read(path: Path, error: OSError) -> ClientError:
    """Return the error for a log file that cannot be read."""
    remedy = "run as root or, unless enable-acl is set, as a member of group haclient"
    text = f"cannot read {path}: {error.strerror or error}"
    return ClientError(Exit.NO_INPUT, text, remedy if isinstance(error, PermissionError) else "")


def _of_members(root: Root, since_s: float | None) -> tuple[list[LogFile], list[str]]:
    seconds = MAX_SECONDS if since_s is None else min(MAX_SECONDS, int(since_s) + 1)
    try:
        members = evidence_of_members(root, int(seconds), logs_only=True)
    except NotConnected as error:
        return [], [f"Other nodes could not be asked: {error}"]
    logs = [lines_of(f"{each.node}: {name}", data) for each in members for name, data in each.files.items()]
    logs.sort(key=lambda log: log.begins_ms or 0)
    missing = [each for each in members if not each.files and each.remarks]
    return logs, [f"{each.node}: {'; '.join(each.remarks)}" for each in missing]


# Following -----------------------------------------------------------------------------------------------------------


def follow(root: Root, *, all_nodes: bool = False, sleep: Callable[[float], None] = time.sleep) -> Iterator[Logs]:
    """Yield what the logs hold now, then the new lines of each round, without end. Rotation loses no line.

    A node that cannot be asked is reported once. Raises ClientError if this node's log cannot be read.
    """
    if not own_paths(root):
        read_logs([root])  # raises the error that explains why
    own, peers = _OwnLog(root), _PeerLogs(root)
    while True:
        fetched, unasked = peers.read() if all_nodes else ([], [])
        yield Logs([*own.read(), *fetched], unasked, [])
        sleep(FOLLOW_MEMBERS_S if all_nodes else FOLLOW_S)


class _OwnLog:
    """Reads each file from where it stopped. Files are known by inode, because logrotate renames them."""

    def __init__(self, root: Root) -> None:
        self._root = root
        self._offsets: dict[int, int] = {}

    def read(self) -> list[LogFile]:
        found, offsets = [], {}
        for path in own_paths(self._root):
            try:
                with path.open("rb") as file:
                    status = os.fstat(file.fileno())
                    offset = self._offsets.get(status.st_ino, 0)
                    log, offsets[status.st_ino] = read_from(file, str(path), offset if offset <= status.st_size else 0)
            except FileNotFoundError:
                continue  # it is being rotated: the next round finds it under its new name
            except OSError as error:
                raise cannot_read(path, error) from error
            found.append(log)
        self._offsets = dict(list((self._offsets | offsets).items())[-MAX_LOGS:])
        return found


class _PeerLogs:
    """Fetches the peers' recently written logs whole, and drops the lines that it has returned before."""

    def __init__(self, root: Root) -> None:
        self._root = root
        self._seen: dict[str, Counter[LogLine]] = {}
        self._reported: list[str] = []
        self._since_s: float | None = None

    def read(self) -> tuple[list[LogFile], list[str]]:
        logs, unasked = _of_members(self._root, self._since_s)
        self._since_s = FOLLOW_RECENT_S
        now: dict[str, Counter[LogLine]] = {}
        for log in logs:
            fresh = []
            for line in log.lines:
                counts = now.setdefault(line.node, Counter())
                counts[line] += 1
                if counts[line] > self._seen.get(line.node, Counter())[line]:
                    fresh.append(line)
            log.lines = fresh
        self._seen.update(now)
        new, self._reported = [each for each in unasked if each not in self._reported], unasked
        return logs, new


# Levels --------------------------------------------------------------------------------------------------------------


def levels(root: Root) -> Levels:
    """Return the level of each module ("" for all others), and how many lines were dropped. Raises ClientError."""
    return _ask(root, GetLevels())


def set_level(root: Root, level: Level, module: str = "") -> Levels:
    """Write the lines of `module`, or of all modules, from `level` on, until logd restarts. Raises ClientError."""
    return _ask(root, SetLevel(module=module, level=level))


def reopen(root: Root) -> None:
    """Make logd close its files and open them again. Raises ClientError."""
    with ClientError.wrapping(NotConnected, Exit.NOT_CONNECTED), Connection.open(root, "logd", program="ha") as logd:
        logd.send(Reopen())


def _ask(root: Root, request: Message) -> Levels:
    with connected(root, "logd") as logd:
        answer = logd.ask(request, ASK_TIMEOUT_MS)
    if not isinstance(answer, Levels):
        raise ClientError(Exit.PROTOCOL, f"unexpected reply {type(answer).__name__} from logd")
    return answer
