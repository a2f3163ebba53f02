# SPDX-License-Identifier: GPL-2.0-or-later
"""A server as a replica: it starts without a connection, and follows a primary only if it has not diverged."""

from __future__ import annotations

import os
import re
import sys
import time
from pathlib import Path

from ha import whole_file
from ha.errors import Error
from ha.postgresql.cluster import Cluster, Score
from ha.postgresql.positions import Position, most_advanced, primary_of
from ha.postgresql.server import Server, wait_until

COPY = "to replace its data, run on that node: ha-postgresql copy"
CONNECT_TIMEOUT_S = 3
HAS_REPLAYED = """SELECT wait_event = 'RecoveryRetrieveRetryInterval' FROM pg_stat_activity
WHERE backend_type = 'startup'"""
IS_CAUGHT_UP = """SELECT latest_end_lsn - flushed_lsn < 16 * 1024 * 1024 FROM pg_stat_wal_receiver
WHERE status = 'streaming' AND latest_end_lsn IS NOT NULL"""
"""Has no row unless WAL arrives. A receiver that asks for removed WAL is briefly 'streaming' too, but gets nothing."""
CHECKPOINT_TIMELINE = "SELECT timeline_id FROM pg_control_checkpoint()"
OVERRIDDEN = """SELECT name || ' is also set in ' || sourcefile FROM pg_settings
WHERE name IN ('primary_conninfo', 'synchronous_standby_names') AND sourcefile <> '{role_file}' LIMIT 1"""


def check_settings(server: Server) -> None:
    if overridden := server.query(OVERRIDDEN.format(role_file=server.role_file)):
        raise Error(f"the agent cannot control the replication, because {overridden}", "remove it there")


def rewind_marker(server: Server) -> Path:
    """Return the file that exists while a rewind has left the data inconsistent."""
    return server.beside_data("rewinding")


def timestamp() -> str:
    return time.strftime("%Y%m%d-%H%M%S")


class Replica:
    def __init__(self, server: Server, cluster: Cluster) -> None:
        self._server, self._cluster = server, cluster

    def start(self) -> None:
        """Start the server without a connection, and wait until it has replayed all of its own WAL."""
        server = self._server
        if rewind_marker(server).exists():
            raise Error("an interrupted rewind has left the data unusable", COPY)
        if not (server.data / "PG_VERSION").exists():
            raise Error(f"{server.data} has no database", COPY)
        server.configure(primary_conninfo="", synchronous_standby_names=self._cluster.synchronous_names)
        server.write(server.data / "standby.signal", "")
        server.start()
        check_settings(server)
        self._await_replay()

    def _await_replay(self) -> None:
        wait_until(lambda: self._server.query(HAS_REPLAYED) == "t")

    def connect(self, node: str) -> None:
        connection = f"{self._server.connection(node)} application_name={self._cluster.node}"
        self._server.configure(primary_conninfo=connection)

    def has_source(self) -> bool:
        return bool(self._server.settings().get("primary_conninfo"))

    def disconnect(self) -> None:
        self._server.configure(primary_conninfo="")

    def is_caught_up(self) -> bool | None:
        """Return None if the server receives no WAL at all."""
        return {"t": True, "f": False}.get(self._server.query(IS_CAUGHT_UP))

    def can_follow(self, node: str, other: Position) -> bool:
        """Return True if the node's server has every complete record of this one. If in doubt, this disconnects."""
        if other.contains(self._server.position()):
            return True
        self.disconnect()
        self._await_replay()
        return self._server.position(node).contains(self._server.position().as_replayed())

    def await_promotion(self, node: str) -> None:
        """Leave the former primary. If possible, connect to the next already, which can commit only with a replica."""
        self.disconnect()
        if node != self._cluster.node and self._server.position(node).contains(self._server.position()):
            self.connect(node)

    def follow(self, node: str, primary: Position, *, may_rewind: bool) -> None:
        if self.can_follow(node, primary):
            self.connect(node)
            return
        self._cluster.set_score(None)
        if not may_rewind:
            raise Error(f"the replica has diverged from the primary on {node}, and needs a restart to be rewound")
        self._rewind(node, primary)

    def join(self, *, may_rewind: bool) -> str:
        """Follow the primary if one answers, and set the score. Return why no WAL arrives, or "" if it does."""
        cluster = self._cluster
        self._server.configure(synchronous_standby_names=cluster.synchronous_names)
        if self.is_caught_up() is None:
            answers, errors = self._server.positions(cluster.others)
            if (node := primary_of(answers)) is None:
                refusal = self._apply_for_promotion(answers)
                details = [refusal] if refusal else [f"{name}: {text}" for name, text in errors.items()]
                return "; ".join(["no primary answers", *details])
            self.follow(node, answers[node], may_rewind=may_rewind)
            if not wait_until(lambda: self.is_caught_up() is not None, CONNECT_TIMEOUT_S):
                cluster.set_score(Score.BEHIND)
                return f"it cannot follow {node}: see {self._server.log}; {COPY}"
        cluster.set_score(Score.CAUGHT_UP if self.is_caught_up() else Score.BEHIND)
        return ""

    def _apply_for_promotion(self, answers: dict[str, Position]) -> str:
        """Set a score if a promotion would succeed. Otherwise remove it, and return the reason."""
        cluster, own = self._cluster, self._server.position()
        sole_copies = cluster.sole_copies()
        try:
            best = most_advanced(cluster.node, answers | {cluster.node: own}, cluster.nodes, sole_copies)
        except Error as error:
            cluster.set_score(None)
            return error.text
        if not (answers or cluster.node in sole_copies or self.has_source()):
            cluster.set_score(None)  # A node that has started alone may have an old CIB, without its peer's mark.
            return "the other server has not answered since this one has started, and may have later writes"
        if best == cluster.node:
            cluster.set_score(Score.MOST_ADVANCED)
        else:
            cluster.set_score(Score.BEHIND if answers[best].contains(own.as_replayed()) else None)
        return ""

    def _rewind(self, node: str, primary: Position) -> None:
        """Undo what the primary lacks, and follow it. The WAL of that is kept in a folder beside the data."""
        server = self._server
        own = server.position()
        fork = primary.end_of(own)
        if fork is None or own.timeline == primary.timeline:
            raise Error(f"the data is not from the history of the primary on {node}", COPY)
        segment_bytes = int(server.query("SELECT setting FROM pg_settings WHERE name = 'wal_segment_size'"))
        # pg_rewind reads both control files, which only a checkpoint brings up to date.
        server.query("CHECKPOINT", node)
        has_checkpoint = int(server.query(f"CHECKPOINT; {CHECKPOINT_TIMELINE}")) == own.timeline
        server.stop()
        rewind = ("pg_rewind", "--target-pgdata", str(server.data), "--source-server", server.connection(node))
        try:
            if has_checkpoint:
                server.run(*rewind, "--dry-run")
            kept = self._keep_wal(fork // segment_bytes, segment_bytes)
            print(f"rewinding to follow {node}; the WAL that {node} lacks is kept in {kept}", file=sys.stderr)
            server.write(rewind_marker(server), "")
            if not has_checkpoint:
                self._write_checkpoint()
            server.run(*rewind)
        except Error as error:
            raise Error(error.text, COPY) from error
        server.write(server.data / "standby.signal", "")
        self.connect(node)  # The data becomes consistent only with the primary's latest WAL.
        server.start()
        rewind_marker(server).unlink()
        if server.position().history != primary.history:
            raise Error(f"the replica still differs from the primary on {node} after a rewind", COPY)

    def _write_checkpoint(self) -> None:
        """Give the stopped server a checkpoint on its current timeline, without admitting any client.

        pg_rewind 15 takes the timeline from the latest checkpoint. The first one after a promotion takes minutes, and
        a replica cannot write its own. No other server has the added WAL, so a rewind must follow.
        """
        server = self._server
        with server.as_owner():
            (server.data / "standby.signal").unlink()
        server.run("postgres", "--single", "-D", server.config, "template1")

    def _keep_wal(self, first_segment: int, segment_bytes: int) -> Path:
        """Copy the WAL from this segment on. Empty segments that only await their use are left out."""
        server = self._server
        kept = server.beside_data(f"diverged-{timestamp()}")
        with server.as_owner():
            kept.mkdir(mode=0o700)
            for file in (server.data / "pg_wal").iterdir():
                if file.suffix == ".history" or _is_written_since(file, first_segment, segment_bytes):
                    whole_file.replace(kept / file.name, file.read_bytes())
            whole_file.sync_folder(kept.parent)
        return kept


def _is_written_since(file: Path, first_segment: int, segment_bytes: int) -> bool:
    """Return True for a WAL segment from `first_segment` on. A recycled one still has the address of its former use."""
    if not re.fullmatch(r"[0-9A-F]{24}", file.name):
        return False
    start = (int(file.name[8:16], 16) << 32) + int(file.name[16:], 16) * segment_bytes
    with file.open("rb") as segment:
        page_address = int.from_bytes(os.pread(segment.fileno(), 8, 8), sys.byteorder)
    return page_address == start >= first_segment * segment_bytes
