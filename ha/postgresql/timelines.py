# SPDX-License-Identifier: GPL-2.0-or-later
"""Records which timelines are the cluster's own, and finds the servers that are on another one.

A new timeline's history file begins as a copy of its parent's. So the last comment in the parent's file labels the next
promotion, whoever makes it. A timeline can also be the cluster's without that label, such as one from before the
set-up. The agent then names it in a setting of its own, which other nodes can ask the server for.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path

from ha.lib.errors import Error
from ha.postgresql.cluster import Cluster
from ha.postgresql.election import Survey
from ha.postgresql.positions import SIGNATURE, Position, Switch, is_approved, parse_history, strays, timeline_name
from ha.postgresql.queries import APPROVED_TIMELINE, Queries
from ha.postgresql.server import Server

STRAY = "was promoted or restored outside the cluster"
RECOVERING = "has not replayed its own WAL yet"


def history_name(timeline: int) -> str:
    return f"{timeline:08X}.history"


def stray_error() -> Error:
    return Error(
        f"the server {STRAY}, so it is neither promoted nor rewound",
        "save any writes that only it has, and once another server is the primary, run on its node: ha-postgresql copy",
    )


class Timelines:
    def __init__(self, server: Server, queries: Queries, cluster: Cluster) -> None:
        self._server, self._queries, self._cluster = server, queries, cluster

    def survey(self, nodes: Iterable[str], *, with_own: bool = True, source: str = "") -> Survey:
        """Ask the servers of these other nodes and then the local one, and set those aside that do not count."""
        cluster = self._cluster
        positions, errors = self._queries.positions(nodes, source)
        if with_own:
            positions[cluster.node] = self._queries.position()
            if not positions[cluster.node].has_replayed:
                raise Error(f"the server {RECOVERING}")
        answers = {node: each for node, each in positions.items() if each.has_replayed}
        errors |= dict.fromkeys(sorted(positions.keys() - answers.keys()), f"its server {RECOVERING}")
        if all(each.is_approved for each in answers.values()):  # This saves a query of the CIB during a failover.
            return Survey(answers, errors, set())
        found = strays(answers, cluster.nodes, cluster.sole_copies())
        counted = {node: each for node, each in answers.items() if node not in found}
        return Survey(counted, errors | dict.fromkeys(sorted(found), f"its server {STRAY}"), found)

    def counts(self, node: str) -> bool:
        """Return True if the node's server answers, and is not a stray."""
        return node in self.survey(self._cluster.others).answers

    def history(self, timeline: int) -> tuple[Switch, ...]:
        return parse_history(self._server.read(self._history_file(timeline)))

    def of_files(self, timeline: int) -> Position:
        """Return the position of the local files on this timeline, without an LSN. The server need not run."""
        return Position(self._server.control().system, self.history(timeline), timeline, 0, 0, is_primary=False)

    def is_approved(self, timeline: int) -> bool:
        return is_approved(timeline, self.history(timeline), self._server.settings().get(APPROVED_TIMELINE, ""))

    def is_known(self, timeline: int, primary: Position) -> bool:
        """Return True if a timeline of the local files is the cluster's, by its own records or the primary's."""
        history = self.history(timeline)
        return self.is_approved(timeline) or primary.history[: len(history)] == history

    def approve(self, timeline: int) -> None:
        """Record that the local server's timeline is the cluster's, unless its history shows that."""
        if not self.is_approved(timeline):
            self._server.configure(**{APPROVED_TIMELINE: timeline_name(timeline, self.history(timeline))})

    def fill_gaps(self, timeline: int) -> None:
        """Write a history file for each number that a promotion has skipped, because the archive had it already.

        A replica asks its source for all of them, and does not follow without. No server can switch to an empty one.
        """
        ancestors = {each.timeline for each in self.history(timeline)}
        for number in range(2, timeline):
            if number not in ancestors and not self._server.exists(self._history_file(number)):
                self._server.write(self._history_file(number), "# not a timeline of this cluster\n")

    def sign_next(self, timeline: int) -> None:
        """Label the next promotion from this timeline as the agent's."""
        self._end_history(timeline, f"{SIGNATURE}{os.urandom(8).hex()} on {self._cluster.node}")

    def disown_next(self, timeline: int) -> None:
        """Label the next promotion from this timeline as somebody else's.

        That cancels the signature of a failed promotion. It also keeps two replicas that are promoted by hand at the
        same LSN from seeming to share one timeline.
        """
        self._end_history(timeline, f"# unless signed below, not promoted by the agent on {self._cluster.node}")

    def _end_history(self, timeline: int, comment: str) -> None:
        file = self._history_file(timeline)
        if not (text := self._server.read(file)).endswith(f"{comment}\n"):
            self._server.write(file, f"{text}\n{comment}\n")

    def _history_file(self, timeline: int) -> Path:
        return self._server.data / "pg_wal" / history_name(timeline)
