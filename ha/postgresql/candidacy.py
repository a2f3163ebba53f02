# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects the facts for `source_for_promotion`, which decides for the score and for the promotion alike."""

from __future__ import annotations

import sys
from collections.abc import Mapping, Set
from pathlib import Path

from ha.lib.errors import Error
from ha.postgresql.cluster import Cluster
from ha.postgresql.election import Candidate, source_for_promotion
from ha.postgresql.positions import Position, has_advanced, parse_rank, rank_text
from ha.postgresql.queries import Queries
from ha.postgresql.server import Server
from ha.postgresql.settings import CONFIRMERS, Settings, waits_for_replica

SYSTEM, PEER_RANK = "heartbeat.system", "heartbeat.peer_rank"
"""The settings of the role file that hold the fields of `Candidate` with these names."""


def new_copy_marker(server: Server) -> Path:
    """Return the file that exists from a copy of the data until the agent sees the server stream."""
    return server.beside_data("never-streamed")


class Candidacy:
    def __init__(self, server: Server, queries: Queries, cluster: Cluster) -> None:
        self._server, self._queries, self._cluster = server, queries, cluster

    # Records ---------------------------------------------------------------------------------------------------------

    def record_start(self) -> None:
        """Record a start by the cluster. This node may have been away, and then its CIB can lack the peer's mark."""
        self._server.configure(**{PEER_RANK: ""})

    def record_data(self) -> None:
        """Record which database the server has, at its first start and after each copy."""
        server = self._server
        if SYSTEM not in server.settings() or server.exists(new_copy_marker(server)):
            server.configure(**{SYSTEM: server.control().system})

    def record_peer(self, peer: Position) -> None:
        """Record the first answer of the other server of a pair."""
        if len(self._cluster.nodes) != 2 or self._server.settings().get(PEER_RANK):
            return
        if peer.has_replayed and peer.system == self._server.control().system:
            self._server.configure(**{PEER_RANK: rank_text(peer.rank)})

    def record_demotion(self) -> None:
        """Record that the server has been the primary, so that the other has nothing for it to wait for."""
        self._server.configure(**{PEER_RANK: rank_text((0, 0))})

    # The decision ----------------------------------------------------------------------------------------------------

    def wrong_setting(self, settings: Settings) -> Error | None:
        """Find a setting with which the server must not be a primary."""
        if error := settings.obstacle_to_promotion():
            return error
        if not waits_for_replica(settings.in_effect[CONFIRMERS].value, self._cluster.others):
            return Error(f"the server does not have the agent's {CONFIRMERS}", f"see {self._server.log}")
        return None

    def describe(self, own: Position, settings: Settings) -> Candidate:
        server, marker = self._server, new_copy_marker(self._server)
        records = server.settings()
        return Candidate(
            node=self._cluster.node,
            wrong_setting=self.wrong_setting(settings),
            # The primary may fail before a monitor sees the copy stream.
            has_streamed=not server.exists(marker) or has_advanced(own, server.read(marker)),
            system=records.get(SYSTEM, own.system),
            peer_rank=parse_rank(records.get(PEER_RANK, "")),
            marking_command=self._cluster.marking_command,
        )

    def choose_source(self, answers: Mapping[str, Position], settings: Settings, sole_copies: Set[str]) -> str:
        """Return the node that has every acknowledged write. Raise Error if the local server must not be promoted."""
        candidate = self.describe(answers[self._cluster.node], settings)
        return source_for_promotion(candidate, answers, self._cluster.nodes, sole_copies, self._why_not_fetch)

    def _why_not_fetch(self, node: str, lsn: int) -> str:
        if refusal := self._queries.refusals([node]).get(node):
            return refusal
        try:
            return "" if self._queries.has_wal(node, lsn) else "that server has already removed the older WAL"
        except Error as error:  # The promotion then finds out by trying.
            print(f"cannot list the WAL files on {node}: {error}", file=sys.stderr)
            return ""
