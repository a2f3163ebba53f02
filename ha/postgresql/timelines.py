# SPDX-License-Identifier: GPL-2.0-or-later
"""Records which timelines are the cluster's own, and finds the servers that are on another one.

A new timeline's history file begins as a copy of its parent's. So the last comment in the parent's file labels the next
promotion, whoever makes it. With a restore_command, PostgreSQL copies the archive's file instead, which lacks that
comment. The agent then names the timeline in a setting of its own, which other nodes can ask the server for.
"""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from ha.lib.errors import Error
from ha.postgresql.cluster import Cluster
from ha.postgresql.positions import SIGNATURE, Position, is_approved, parse_history, strays, timeline_name
from ha.postgresql.server import APPROVED_TIMELINE, Server

STRAY = "was promoted or restored outside the cluster"


class Survey(NamedTuple):
    answers: dict[str, Position]
    """The positions of the servers that count."""
    errors: dict[str, str]
    """Why each other server does not count."""
    strays: set[str]


def stray_error() -> Error:
    return Error(
        f"the server {STRAY}, so it is neither promoted nor rewound",
        "save any writes that only it has, and once another server is the primary, run on its node: ha-postgresql copy",
    )


class Timelines:
    def __init__(self, server: Server, cluster: Cluster) -> None:
        self._server, self._cluster = server, cluster

    def survey(self, nodes: Iterable[str], *, with_own: bool = True) -> Survey:
        """Ask the servers of these other nodes and then the local one, and set the strays aside."""
        cluster = self._cluster
        answers, errors = self._server.positions(nodes)
        if with_own:
            answers[cluster.node] = self._server.position()
        if all(each.is_approved for each in answers.values()):  # This saves a query of the CIB during a failover.
            return Survey(answers, errors, set())
        found = strays(answers, cluster.nodes, cluster.sole_copies())
        counted = {node: each for node, each in answers.items() if node not in found}
        return Survey(counted, errors | dict.fromkeys(sorted(found), f"its server {STRAY}"), found)

    def counts(self, node: str) -> bool:
        """Return True if the node's server answers, and is not a stray."""
        return node in self.survey(self._cluster.others).answers

    def is_approved(self, timeline: int) -> bool:
        history = parse_history(self._server.read(self._history_file(timeline)))
        return is_approved(timeline, history, self._server.settings().get(APPROVED_TIMELINE, ""))

    def approve(self, timeline: int) -> None:
        """Record that the local server's timeline is the cluster's, unless its history shows that."""
        if not self.is_approved(timeline):
            history = parse_history(self._server.read(self._history_file(timeline)))
            self._server.configure(**{APPROVED_TIMELINE: timeline_name(timeline, history)})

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
        return self._server.data / f"pg_wal/{timeline:08X}.history"
