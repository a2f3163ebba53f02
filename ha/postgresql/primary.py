# SPDX-License-Identifier: GPL-2.0-or-later
"""A server as the primary: its promotion and demotion, and commits without a replica."""

from __future__ import annotations

import os
from collections.abc import Set

from ha.errors import Error
from ha.postgresql.cluster import Cluster
from ha.postgresql.positions import Position, most_advanced
from ha.postgresql.replica import Replica
from ha.postgresql.server import Server, wait_until

STALL_TIMEOUT_S = 10
PROMOTE = """SELECT pg_promote(false);
DO $$ BEGIN WHILE pg_is_in_recovery() LOOP PERFORM pg_sleep(0.005); END LOOP; END $$"""
"""pg_promote itself would look only every 100 ms."""


class Primary:
    def __init__(self, server: Server, cluster: Cluster, replica: Replica) -> None:
        self._server, self._cluster, self._replica = server, cluster, replica

    def promote(self, peers: Set[str]) -> None:
        """Promote the server once it has every acknowledged write. `peers` are the other nodes with a server."""
        server, cluster = self._server, self._cluster
        self._replica.disconnect()  # The others have done so when they were notified.
        answers, _ = server.positions(peers)
        own = server.position()
        if own.is_primary:
            return
        sole_copies = cluster.sole_copies()
        best = most_advanced(cluster.node, answers | {cluster.node: own}, cluster.nodes, sole_copies)
        if best != cluster.node:
            own = self._catch_up(best, answers[best])
        for node in sole_copies - {cluster.node}:
            cluster.unmark_sole_copy(node)
        if not peers:
            self.commit_alone()
        history = server.data / f"pg_wal/{own.timeline:08X}.history"  # The next timeline's file begins as its copy.
        server.write(history, f"{server.read(history)}\n# promotion {os.urandom(8).hex()} on {cluster.node}\n")
        server.query(PROMOTE)

    def _catch_up(self, node: str, target: Position) -> Position:
        if not self._replica.can_follow(node, target):
            raise Error(f"the server has diverged from the one on {node}, which has later writes")
        self._replica.connect(node)
        try:
            while (own := self._server.position()).rank < target.rank:
                if not wait_until(lambda: self._server.position() != own, STALL_TIMEOUT_S):
                    raise Error(f"the server cannot fetch the last writes from {node}", f"see {self._server.log}")
        finally:
            self._replica.disconnect()
        return own

    def demote(self, *, will_stop: bool) -> None:
        """Shut down cleanly, which sends all WAL to the replicas, and start again as one."""
        self._server.query("CHECKPOINT")  # Clients still work during this one, and it shortens that of the shutdown.
        self._server.stop()
        if not will_stop:
            self._replica.start()

    def commit_alone(self) -> None:
        self._cluster.mark_sole_copy()
        self._server.configure(synchronous_standby_names="")

    def review_sole_copy(self, timeout_s: float = 0) -> None:
        """Commit alone while this node is marked. End that if a replica catches up within the timeout."""
        server, cluster = self._server, self._cluster
        sole_copies = cluster.sole_copies()
        for node in sole_copies - {cluster.node}:
            cluster.unmark_sole_copy(node)
        if cluster.node not in sole_copies:
            server.configure(synchronous_standby_names=cluster.synchronous_names)
            return
        if wait_until(lambda: self._has_replica("state = 'streaming'"), timeout_s):
            server.configure(synchronous_standby_names=cluster.synchronous_names)
            if self._is_replicated():
                cluster.unmark_sole_copy(cluster.node)
                return
        server.configure(synchronous_standby_names="")

    def _is_replicated(self) -> bool:
        """Return True once commits wait for a replica, and that has all earlier ones."""
        if not wait_until(lambda: self._has_replica("sync_state = 'quorum'"), STALL_TIMEOUT_S / 2):
            return False
        # The checkpointer is the process that makes commits wait. It reloads its settings before a checkpoint.
        lsn = self._server.query("CHECKPOINT; SELECT pg_current_wal_flush_lsn()")
        return wait_until(lambda: self._has_replica(f"flush_lsn >= '{lsn}'"), STALL_TIMEOUT_S / 2)

    def _has_replica(self, condition: str) -> bool:
        names = self._server.query(f"SELECT application_name FROM pg_stat_replication WHERE {condition}")
        return not self._cluster.nodes.isdisjoint(names.splitlines())
