# SPDX-License-Identifier: GPL-2.0-or-later
"""A server as the primary: its promotion and demotion, and commits without a replica."""

from __future__ import annotations

import sys
from collections.abc import Callable, Set
from typing import NoReturn

from ha.lib.errors import Error
from ha.postgresql.candidacy import Candidacy
from ha.postgresql.cluster import Cluster
from ha.postgresql.election import Score, is_alone
from ha.postgresql.health import Sender, State
from ha.postgresql.positions import Position
from ha.postgresql.queries import Queries
from ha.postgresql.replica import Replica
from ha.postgresql.server import NoAnswer, Server
from ha.postgresql.settings import CONFIRMERS, SOURCE, Settings, waits_for_replica
from ha.postgresql.timelines import Timelines, history_name, stray_error
from ha.postgresql.wal import HISTORIES, Wal

STALL_TIMEOUT_S = 10
RELOAD_TIMEOUT_S = 3
HISTORY_LIMIT_S = 2
"""The time that restore_command gets to show which timelines the archive has already."""


class UnsafePrimary(Error):
    """The server must not be a primary."""


class Primary:
    def __init__(
        self,
        server: Server,
        queries: Queries,
        wal: Wal,
        cluster: Cluster,
        replica: Replica,
        timelines: Timelines,
        candidacy: Candidacy,
    ) -> None:
        self._server, self._queries, self._wal, self._cluster = server, queries, wal, cluster
        self._replica, self._timelines, self._clock = replica, timelines, server.clock
        self._candidacy = candidacy

    def promote(self, peers: Set[str]) -> None:
        """Promote the server once it has every acknowledged write. `peers` are the other nodes with a server."""
        server, cluster = self._server, self._cluster
        self._replica.disconnect()  # The others have done so when they were notified.
        server.reload()  # A changed file must take effect before the settings are checked, and not after that.
        answers, _, strays = self._timelines.survey(peers)
        if cluster.node in strays:
            raise UnsafePrimary(str(stray_error()))
        own = answers[cluster.node]
        if own.is_primary:
            return
        sole_copies = cluster.sole_copies()
        try:
            best = self._candidacy.choose_source(answers, self._queries.state().settings, sole_copies)
            if best != cluster.node:
                own = self._catch_up(best, answers[best])
        except Error:
            self._replica.set_score(Score.NEVER)
            raise
        for node in sole_copies - {cluster.node}:
            cluster.unmark_sole_copy(node)
        if is_alone(cluster.node, answers):
            self.commit_alone()
        self._timelines.sign_next(own.timeline)
        # PostgreSQL would prefer the archive's copy of the signed file, which lacks the signature.
        self._wal.open_archive(HISTORIES, HISTORY_LIMIT_S, withheld=history_name(own.timeline))
        try:
            timeline = self._queries.promote()
        finally:
            self._wal.close_archive()
        self._timelines.fill_gaps(timeline)
        self._timelines.approve(timeline)

    def _wrong_setting(self) -> Error | None:
        return self._candidacy.wrong_setting(self._queries.state().settings)

    def check_timeline(self, timeline: int | None) -> None:
        """Raise UnsafePrimary if the running primary is a stray. The timeline is None if the server cannot be asked."""
        if self._timelines.is_approved(timeline or self._wal.newest_timeline()):
            return
        if timeline is None or not self._timelines.counts(self._cluster.node):
            raise UnsafePrimary(str(stray_error()))
        self._timelines.approve(timeline)

    def review(self, settings: Settings, timeout_s: float = 0) -> Error | None:
        """Check the running primary's settings, and whether it must commit alone.

        Raise UnsafePrimary if it acknowledges unprotected writes, and return a lesser problem.
        """
        server, cluster = self._server, self._cluster
        sole_copies = cluster.sole_copies()
        if danger := settings.danger_to_commits(cluster.others, is_sole_copy=cluster.node in sole_copies):
            self._give_up(danger)
        if error := settings.uncontrolled(SOURCE, CONFIRMERS):
            return error
        self._review_sole_copy(sole_copies, timeout_s)
        if cluster.node in sole_copies or waits_for_replica(settings.in_effect[CONFIRMERS].value, cluster.others):
            return None
        # The role file is right again, but a server ignores all its files while one of them has a syntax error.
        server.reload()
        self._clock.wait_until(lambda: not self._wrong_setting(), RELOAD_TIMEOUT_S)
        if error := self._wrong_setting():
            self._give_up(error)
        return None

    def _give_up(self, cause: Error) -> NoReturn:
        """Raise UnsafePrimary. The server may have committed alone, so its successor must get its answer."""
        text = f"the primary's commits are not protected: {cause}"
        try:
            self._cluster.mark_sole_copy()
        except Error as error:
            raise UnsafePrimary(f"{text}; it could not be marked as the sole copy: {error}") from error
        raise UnsafePrimary(text)

    def _catch_up(self, node: str, target: Position) -> Position:
        if not self._replica.can_follow(node, target):
            raise Error(f"the server has diverged from the one on {node}, which has later writes")
        self._replica.connect(node, target)
        try:
            self._queries.release_replay()
            while (own := self._queries.position()).rank < target.rank:
                if not self._clock.wait_until(lambda: self._queries.position() != own, STALL_TIMEOUT_S):
                    raise Error(f"the server cannot fetch the last writes from {node}", f"see {self._server.log}")
        finally:
            self._replica.disconnect()
        return own

    def demote(self, state: State | None, successors: Set[str], limit_s: float, *, goes_on: bool) -> None:
        """Shut down, which sends all WAL to the replicas.

        `state` is None if the server cannot be asked. `goes_on` is False if all servers stop. The unarchived files then
        stay with PostgreSQL, because the operator may start or upgrade this server by hand.
        """
        began = self._clock.now()
        if state:
            try:  # Clients still work during this checkpoint, and it shortens that of the shutdown.
                self._queries.checkpoint(limit_s / 4)
            except Error as error:
                print(f"shutting down without a checkpoint before: {error}", file=sys.stderr)

        def is_received(lsn: int) -> bool:
            return any(each.lsn > lsn for each in self._queries.positions(successors).positions.values())

        self._server.stop(limit_s - (self._clock.now() - began), is_received)
        # A stray would win with a mark, and its WAL files may have the same names as the successor's.
        if not (state and self._timelines.is_approved(state.timeline)):
            return
        # A setting may have changed since the last monitor.
        if state.settings.danger_to_commits(self._cluster.others, is_sole_copy=False):
            self._cluster.mark_sole_copy()
        self._candidacy.record_demotion()
        if goes_on:
            self._archive_remaining_wal()

    def _archive_remaining_wal(self) -> None:
        """A failure is only logged, because the server's next start and its monitors try again."""
        try:
            self._wal.keep_unarchived()
            self._wal.archive_in_background()
        except OSError as error:
            print(f"cannot archive the remaining WAL files: {error}", file=sys.stderr)

    def commits_alone(self) -> bool:
        return self._server.settings().get(CONFIRMERS) == ""

    def commit_alone(self) -> None:
        self._cluster.mark_sole_copy()
        self._server.configure(synchronous_standby_names="")

    def _review_sole_copy(self, sole_copies: Set[str], timeout_s: float) -> None:
        """Commit alone while this node is marked. End that if a replica catches up within the timeout."""
        server, cluster = self._server, self._cluster
        for node in sole_copies - {cluster.node}:
            cluster.unmark_sole_copy(node)
        if cluster.node not in sole_copies:
            server.configure(synchronous_standby_names=cluster.synchronous_names)
            return
        if self._await_replica(lambda each: each.state == "streaming", timeout_s):
            server.configure(synchronous_standby_names=cluster.synchronous_names)
            try:
                is_replicated = self._is_replicated()
            except NoAnswer as error:  # The checkpoint goes on, so that of the next monitor is shorter.
                print(f"the server stays marked as the sole copy: {error}", file=sys.stderr)
                return
            if is_replicated:
                cluster.unmark_sole_copy(cluster.node)
                return
        server.configure(synchronous_standby_names="")

    def _is_replicated(self) -> bool:
        """Return True once commits wait for a replica, and that has all earlier ones."""
        if not self._await_replica(lambda each: each.confirms, STALL_TIMEOUT_S / 2):
            return False
        # The checkpointer is the process that makes commits wait. It reloads its settings before a checkpoint.
        self._queries.checkpoint(STALL_TIMEOUT_S)
        lsn = self._queries.flushed_lsn()
        return self._await_replica(lambda each: each.flushed_lsn >= lsn, STALL_TIMEOUT_S / 2)

    def _await_replica(self, test: Callable[[Sender], bool], timeout_s: float) -> bool:
        def is_found() -> bool:
            return any(each.name in self._cluster.nodes and test(each) for each in self._queries.senders())

        return self._clock.wait_until(is_found, timeout_s)
