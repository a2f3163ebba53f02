# SPDX-License-Identifier: GPL-2.0-or-later
"""A server as a replica: it starts without a connection, and follows a primary only if it has not diverged."""

from __future__ import annotations

import os
import re
import sys
import time
from collections.abc import Set
from pathlib import Path

from ha.lib import whole_file
from ha.lib.errors import Error
from ha.postgresql.cluster import Cluster, Score
from ha.postgresql.positions import Position, copy_record, has_advanced, most_advanced, primary_of
from ha.postgresql.server import RECEIVER, Server, State, wait_until
from ha.postgresql.settings import SOURCE
from ha.postgresql.timelines import STRAY, Survey, Timelines, stray_error

COPY = "to replace its data, run on that node: ha-postgresql copy"
CONNECT_TIMEOUT_S = 3
HAS_REPLAYED = """SELECT wait_event = 'RecoveryRetrieveRetryInterval' FROM pg_stat_activity
WHERE backend_type = 'startup'"""
IS_CAUGHT_UP = f"SELECT latest_end_lsn - flushed_lsn < 16 * 1024 * 1024 FROM {RECEIVER}"
CHECKPOINT_TIMELINE = "SELECT timeline_id FROM pg_control_checkpoint()"


def new_copy_marker(server: Server) -> Path:
    """Return the file that exists from a copy of the data until the agent sees the server stream."""
    return server.beside_data("never-streamed")


def rewind_marker(server: Server) -> Path:
    """Return the file that exists while a rewind has left the data inconsistent."""
    return server.beside_data("rewinding")


def timestamp() -> str:
    return time.strftime("%Y%m%d-%H%M%S")


class Replica:
    def __init__(self, server: Server, cluster: Cluster, timelines: Timelines) -> None:
        self._server, self._cluster, self._timelines = server, cluster, timelines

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
        settings = server.state().settings
        # With any other wrong setting the server may run, because a promotion elsewhere may need its answer.
        if settings.in_effect[SOURCE].value and (error := settings.uncontrolled(SOURCE)):
            raise Error(error.text, "remove it there")
        self._await_replay()
        own, marker = server.position(), new_copy_marker(server)
        self._timelines.disown_next(own.timeline)
        if marker.exists() and not server.read(marker):
            server.write(marker, copy_record(own))

    def has_streamed(self) -> bool:
        """Return False for a copy that has received no WAL. The primary may fail before a monitor sees it stream."""
        marker = new_copy_marker(self._server)
        return not marker.exists() or has_advanced(self._server.position(), self._server.read(marker))

    def check_has_streamed(self, sole_copies: Set[str]) -> None:
        if self._cluster.node not in sole_copies and not self.has_streamed():
            raise Error(
                "the server has never streamed since its data was copied, so it is not promoted",
                f"start the source of the copy, or if that is lost, run: {self._cluster.marking_command}",
            )

    def record_streaming(self, state: State) -> None:
        """Record that the server receives its timeline from the source that the agent has chosen, if it does."""
        if not state.timeline or state.settings.uncontrolled(SOURCE):
            return
        self._timelines.approve(state.timeline)
        self._timelines.disown_next(state.timeline)
        with self._server.as_owner():
            new_copy_marker(self._server).unlink(missing_ok=True)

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
        if node == self._cluster.node:
            return
        successor = self._server.position(node)
        if successor.contains(self._server.position()) and (successor.is_approved or self._timelines.counts(node)):
            self.connect(node)

    def follow_promoted(self, node: str) -> None:
        """Follow the server that the cluster has tried to promote, unless one of the two is a stray."""
        promoted, own = self._server.position(node), self._server.position()
        if not promoted.is_primary:
            return
        if not (promoted.is_approved and own.is_approved):
            counted = self._timelines.survey(self._cluster.others).answers
            if node not in counted or self._cluster.node not in counted:
                return
        self._follow(node, promoted, may_rewind=False)

    def _follow(self, node: str, primary: Position, *, may_rewind: bool) -> None:
        if self.can_follow(node, primary):
            self.connect(node)
            return
        self._cluster.set_score(None)
        if not may_rewind:
            raise Error(f"the replica has diverged from the primary on {node}, and needs a restart to be rewound")
        self._rewind(node, primary)

    def join(self, *, may_rewind: bool) -> str:
        """Follow the primary if one answers, and set the score. Return why no WAL arrives, or "" if it does."""
        self._server.configure(synchronous_standby_names=self._cluster.synchronous_names)
        if error := self._server.state().settings.uncontrolled(SOURCE):
            self._cluster.set_score(Score.NEVER)
            return str(error)
        score, reason = self._find_source(may_rewind=may_rewind)
        state = self._server.state()  # A rewind also copies the primary's postgresql.auto.conf.
        self.record_streaming(state)
        self._cluster.set_score(Score.NEVER if state.settings.obstacle_to_promotion() else score)
        return reason

    def _find_source(self, *, may_rewind: bool) -> tuple[Score | None, str]:
        """Follow the primary if one answers. Return the score that the data deserves, and why no WAL arrives."""
        if self.is_caught_up() is None:
            survey = self._timelines.survey(self._cluster.others)
            if self._cluster.node in survey.strays:
                return Score.NEVER, str(stray_error())
            if (node := primary_of(survey.answers)) is None:
                return self._apply_for_promotion(survey)
            self._follow(node, survey.answers[node], may_rewind=may_rewind)
            if not wait_until(lambda: self.is_caught_up() is not None, CONNECT_TIMEOUT_S):
                score = Score.BEHIND if self.has_streamed() else None
                return score, f"it cannot follow {node}: see {self._server.log}; {COPY}"
        return Score.CAUGHT_UP if self.is_caught_up() else Score.BEHIND, ""

    def _apply_for_promotion(self, survey: Survey) -> tuple[Score | None, str]:
        """Return the score while there is no primary, and the explanation for the operator."""
        try:
            score = self._score_as_candidate(survey.answers)
            details = [f"{name}: {text}" for name, text in survey.errors.items()]
        except Error as error:
            score, details = None, [str(error)]
            if survey.strays:
                details = [
                    *(f"the server on {name} {STRAY}, and does not count" for name in sorted(survey.strays)),
                    error.text,
                    f"to go on with only this server's writes, run: {self._cluster.marking_command}",
                ]
        return score, "; ".join(["no primary answers", *details])

    def _score_as_candidate(self, answers: dict[str, Position]) -> Score | None:
        """Return a score if a promotion would succeed, or None if the server has diverged. Otherwise raise Error."""
        cluster = self._cluster
        sole_copies = cluster.sole_copies()
        best = most_advanced(cluster.node, answers, cluster.nodes, sole_copies)
        self.check_has_streamed(sole_copies)
        # A node that has started alone may have an old CIB, without its peer's mark.
        if not (len(answers) > 1 or cluster.node in sole_copies or self.has_source()):
            raise Error("the other server has not answered since this one has started, and may have later writes")
        if best == cluster.node:
            return Score.MOST_ADVANCED
        return Score.BEHIND if answers[best].contains(answers[cluster.node].as_replayed()) else None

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
