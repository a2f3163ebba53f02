# SPDX-License-Identifier: GPL-2.0-or-later
"""A server as a replica: it starts without a connection, and follows a primary only if it has not diverged."""

from __future__ import annotations

import re

from ha.lib.errors import Error
from ha.postgresql.candidacy import Candidacy, new_copy_marker
from ha.postgresql.cluster import Cluster
from ha.postgresql.election import Rating, Score, Survey, can_elect_without, rate_follower
from ha.postgresql.health import State
from ha.postgresql.memory import Memory
from ha.postgresql.positions import Position, copy_record, primary_of
from ha.postgresql.queries import REPLAYED_START, UNREACHED, Queries
from ha.postgresql.rewinding import COPY, Rewinder, foreign_data_error, rewind_marker
from ha.postgresql.server import ANSWER_TIMEOUT_S, STARTING, NoAnswer, NoConnection, Server
from ha.postgresql.settings import SOURCE
from ha.postgresql.timelines import STRAY, Timelines, stray_error
from ha.postgresql.wal import ALL_FILES, SEGMENTS, Wal

CONNECT_TIMEOUT_S = 3
RECEIVER_STALL_S = 5
RESTORE_LIMIT_S = 30
"""The time that restore_command gets for one file."""
RECOVERY_WAIT_S, URGENT_RECOVERY_WAIT_S = 15, 2
"""How long a start waits for the replay of the server's own WAL. The second applies if it holds up a promotion."""
SCORE = "score"


class NeedsRestart(Error):
    """Only a restart lets the replica follow the primary."""


class Recovering(Error):
    """The server has not replayed its own WAL, so its position is not known."""


class Replica:
    def __init__(
        self,
        server: Server,
        queries: Queries,
        wal: Wal,
        cluster: Cluster,
        timelines: Timelines,
        memory: Memory,
        candidacy: Candidacy,
        rewinder: Rewinder,
    ) -> None:
        self._server, self._queries, self._wal, self._cluster = server, queries, wal, cluster
        self._timelines, self._memory, self._clock = timelines, memory, server.clock
        self._candidacy, self._rewinder = candidacy, rewinder

    # Starting --------------------------------------------------------------------------------------------------------

    def start(self) -> None:
        """Start the server without a connection. If its recovery takes long, that goes on under the monitors."""
        server = self._server
        if server.exists(rewind_marker(server)):
            raise Error("an interrupted rewind has left the data unusable", COPY)
        if not server.exists(server.data / "PG_VERSION"):
            raise Error(f"{server.data} has no database", COPY)
        if server.exists(server.data / "recovery.signal"):
            raise Error("the data has a recovery.signal", "finish the restore by hand, outside the cluster")
        server.stop()  # The sessions of a crashed server may still run.
        server.put_own_files_back()  # A rewind may have been interrupted in its dry run.
        self._candidacy.record_data()
        if not server.exists(server.standby_signal):
            self._wal.keep_unarchived()
        names = self._cluster.synchronous_names
        server.configure(primary_conninfo="", synchronous_standby_names=names, **{REPLAYED_START: ""})
        server.write(server.standby_signal, "")
        self._wal.close_archive()
        if self._is_from_backup():
            self._wal.open_archive(ALL_FILES, RESTORE_LIMIT_S)
        self._launch()

    def _is_from_backup(self) -> bool:
        """Return True for data that the operator has restored. It has no WAL of its own, and needs the archive's."""
        label = self._server.read(self._server.data / "backup_label")
        return bool(label) and "pg_rewind" not in label and not self._server.exists(new_copy_marker(self._server))

    def _launch(self) -> None:
        """Start the process. If it ends because its WAL has raised a limit, start it again with the new value."""
        server = self._server
        while True:
            limits, began = server.control().limits, self._clock.now()
            server.launch(limits, URGENT_RECOVERY_WAIT_S)
            self._await_recovery(began)
            if server.pid():
                return
            if server.control().limits == limits:
                raise Error("the server does not start", f"see {server.log}")
            server.stop()

    def _await_recovery(self, began: float) -> None:
        def is_over() -> bool:
            if not self._server.pid() or not self._is_recovering():
                return True
            return self._clock.now() - began >= URGENT_RECOVERY_WAIT_S and self._holds_up_promotion()

        self._clock.wait_until(is_over, RECOVERY_WAIT_S)

    def _is_recovering(self) -> bool:
        try:
            self.replayed_state()
        except (Recovering, NoAnswer):
            return True
        except NoConnection:
            return not self._server.admits_logins()
        return False

    def _holds_up_promotion(self) -> bool:
        cluster = self._cluster
        answers = self._timelines.survey(cluster.others, with_own=False).answers
        if primary_of(answers):
            return False
        return can_elect_without(cluster.node, answers, cluster.nodes, cluster.sole_copies())

    def replayed_state(self) -> State:
        """Return the state of a server that has replayed its own WAL. From then on, it counts in an election."""
        server = self._server
        if server.phase() == STARTING:
            raise Recovering("the server is still recovering", f"see {server.log}")
        state = self._queries.state()
        if state.has_replayed:
            return state
        if not state.awaits_wal:
            raise Recovering("the server has not replayed its own WAL yet", f"see {server.log}")
        own, marker = self._queries.position(), new_copy_marker(server)
        self._timelines.disown_next(own.timeline)
        if server.exists(marker) and not server.read(marker):
            server.write(marker, copy_record(own))
        server.configure(**{REPLAYED_START: state.start_time})
        if not self._clock.wait_until(lambda: self._queries.position().has_replayed, CONNECT_TIMEOUT_S):
            cause = state.settings.uncontrolled(SOURCE) or Error("it does not reload its files", f"see {server.log}")
            raise Recovering(f"the server does not count in an election: {cause}")
        return state._replace(has_replayed=True)

    # Following -------------------------------------------------------------------------------------------------------

    def _record_streaming(self, state: State) -> None:
        """Record that the server receives its timeline from the source that the agent has chosen."""
        self._wal.close_archive()
        self._timelines.approve(state.timeline)
        self._timelines.disown_next(state.timeline)
        self._server.remove(new_copy_marker(self._server))

    def connect(self, node: str, source: Position) -> None:
        self._candidacy.record_peer(source)
        connection = f"{self._server.connection(node)} application_name={self._cluster.node}"
        self._server.configure(primary_conninfo=connection)

    def source(self) -> str:
        """Return the node that the agent has made the server follow, or ""."""
        match = re.match(r"host=(\S+)", self._server.settings().get(SOURCE, ""))
        return match[1] if match else ""

    def disconnect(self) -> None:
        self._wal.close_archive()
        self._server.configure(primary_conninfo="")

    def can_follow(self, node: str, other: Position) -> bool:
        """Return True if the node's server has every complete record of this one. If in doubt, this disconnects."""
        if other.contains(self._queries.position()):
            return True
        self.disconnect()
        self._queries.release_replay()
        if not self._clock.wait_until(lambda: self._queries.state().awaits_wal, ANSWER_TIMEOUT_S):
            return self._rewinder.find_fork(node, self._queries.position(node)) is None
        return self._queries.position(node).contains(self._queries.position().as_replayed())

    def await_promotion(self, node: str) -> None:
        """Leave the former primary. If possible, connect to the next already, which can commit only with a replica."""
        self.disconnect()
        if node == self._cluster.node or self._server.phase() == STARTING:
            return
        successor, own = self._queries.position(node), self._queries.position()
        if own.replayed_lsn < own.lsn:  # A replica connects to its next source only at the end of its replay.
            self._queries.release_replay()
        if own.has_replayed and successor.contains(own) and (successor.is_approved or self._timelines.counts(node)):
            self.connect(node, successor)

    def follow_promoted(self, node: str) -> None:
        """Follow the server that the cluster has tried to promote, unless one of the two is a stray."""
        promoted = self._queries.position(node)
        if not promoted.is_primary:
            return
        try:
            self.replayed_state()
        except (Recovering, NoConnection):
            self._follow_by_files(may_rewind=False)
            return
        if not (promoted.is_approved and self._queries.position().is_approved):
            counted = self._timelines.survey(self._cluster.others).answers
            if node not in counted or self._cluster.node not in counted:
                return
        self._follow(node, promoted, may_rewind=False)

    def _follow(self, node: str, primary: Position, *, may_rewind: bool) -> None:
        if self.can_follow(node, primary):
            self.connect(node, primary)
            return
        own = self._queries.position()
        fork_lsn = primary.end_of(own)
        if fork_lsn is None or own.timeline == primary.timeline:
            self.set_score(Score.NEVER)
            raise foreign_data_error(node)
        self._rewind(node, primary, fork_lsn, may_rewind=may_rewind)

    def _follow_by_files(self, *, may_rewind: bool) -> None:
        """Follow the primary with a server that cannot be asked for its position.

        After a transaction with more than 64 subtransactions, a replica admits no login until it gets later WAL.
        """
        answers = self._timelines.survey(self._cluster.others, with_own=False).answers
        if (node := primary_of(answers)) is None or node == self.source():
            return
        if not self._timelines.is_known(self._wal.newest_timeline(), answers[node]):
            raise stray_error()
        self.disconnect()
        if fork := self._rewinder.find_fork(node, answers[node]):
            self._rewind(node, answers[node], fork.lsn, may_rewind=may_rewind)
        else:
            self.connect(node, answers[node])

    def _rewind(self, node: str, primary: Position, fork_lsn: int, *, may_rewind: bool) -> None:
        self.set_score(Score.NEVER)
        if not may_rewind:
            raise NeedsRestart(
                f"the replica has diverged from the primary on {node}, and needs a restart to be rewound"
            )
        self._rewinder.rewind(node, fork_lsn)
        if self._timelines.history(self._wal.newest_timeline()) != primary.history:
            raise Error(f"the replica still differs from the primary on {node} after a rewind", COPY)
        self.connect(node, primary)  # The data becomes consistent only with the primary's latest WAL.
        self._launch()

    # Scores ----------------------------------------------------------------------------------------------------------

    def set_score(self, score: Score) -> None:
        self._memory.record(SCORE, score > 0)
        self._cluster.set_score(score)

    def could_be_chosen(self) -> bool:
        """Return True unless the last score that this server got has ruled out its promotion."""
        return self._memory.get(SCORE) is not False

    def join(self, *, may_rewind: bool, obstacle: str = "") -> Rating:
        """Follow the primary if one answers, and set the score. `obstacle` is why a failover to here would fail."""
        self._server.configure(synchronous_standby_names=self._cluster.synchronous_names)
        rating = self._rate(may_rewind=may_rewind)
        if obstacle and not rating.lacks_primary:
            rating = Rating(Score.NEVER, f"the replica could not replace a lost primary: {obstacle}")
        self.set_score(rating.score)
        return rating

    def _rate(self, *, may_rewind: bool) -> Rating:
        try:
            state = self.replayed_state()
        except (Recovering, NoConnection) as error:
            self.set_score(Score.NEVER)
            self._follow_by_files(may_rewind=may_rewind)
            return Rating(Score.NEVER, f"the replica cannot be promoted: {error}")
        if obstacle := state.settings.uncontrolled(SOURCE):
            return Rating(Score.NEVER, f"the replica cannot be promoted: {obstacle}")
        rating = self._find_source(state, may_rewind=may_rewind)  # It may confirm commits even if it is never promoted.
        if obstacle := self._candidacy.wrong_setting(state.settings):
            return Rating(Score.NEVER, f"the replica cannot be promoted: {obstacle}")
        return rating

    def _find_source(self, state: State, *, may_rewind: bool) -> Rating:
        """Follow the primary if one answers, and return the rating that the data and the other servers allow."""
        cluster, source = self._cluster, self.source() if state.is_streaming else ""
        if source:
            self._record_streaming(state)
        survey = self._timelines.survey(cluster.others, source=source)
        if cluster.node in survey.strays:
            return Rating(Score.NEVER, str(stray_error()))
        for node in survey.answers.keys() - {cluster.node}:
            self._candidacy.record_peer(survey.answers[node])
        # The source of a replica that awaited a promotion may never have become the primary.
        is_following = source and (source not in survey.answers or survey.answers[source].is_primary)
        primary = source if is_following else primary_of(survey.answers)
        if not primary:  # Servers restart during a switchover, so their silence says nothing about the time after it.
            self._server.configure(**{UNREACHED: ""})
            return self._apply_for_promotion(survey, state)
        refusals = self._queries.refusals(sorted(survey.answers.keys() - {cluster.node}), source)
        errors = survey.errors | refusals
        self._server.configure(**{UNREACHED: " ".join(sorted(errors.keys() - {primary}))})
        if primary != source:
            self._follow(primary, survey.answers[primary], may_rewind=may_rewind)
            if (streaming := self._await_stream()) is None:
                return self._rate_without_stream(primary, refusals.get(primary))
            state = streaming
            self._record_streaming(state)
            survey.answers[cluster.node] = self._queries.position()
        elif self._is_receiver_stalled(survey.answers[cluster.node], survey.answers.get(primary)):
            remedy = f"run: ha resource restart {cluster.resource} {cluster.node}"
            return Rating(Score.NEVER, f"the replica is connected, but receives no WAL; {remedy}")
        survey, unreceived_bytes = survey._replace(errors=errors), state.unreceived_bytes or 0
        candidate = self._candidacy.describe(survey.answers[cluster.node], state.settings)
        return rate_follower(candidate, primary, survey, cluster.nodes, cluster.sole_copies(), unreceived_bytes)

    def _is_receiver_stalled(self, own: Position, primary: Position | None) -> bool:
        """A frozen WAL receiver still shows that it streams, and that it has received all that it knows of."""
        lsn_behind = own.lsn if primary and own.rank < primary.rank else None
        return self._memory.record("received", lsn_behind) >= RECEIVER_STALL_S and lsn_behind is not None

    def _await_stream(self) -> State | None:
        if self._server.phase() == STARTING:  # after a rewind
            return None
        self._clock.wait_until(lambda: self._queries.state().is_streaming, CONNECT_TIMEOUT_S)
        state = self._queries.state()
        return state if state.is_streaming else None

    def _rate_without_stream(self, primary: str, refusal: str | None) -> Rating:
        self._wal.open_archive(SEGMENTS, RESTORE_LIMIT_S)  # The primary may have removed the WAL that the server lacks.
        cause = refusal or f"see {self._server.log}; {COPY}"
        return Rating(Score.NEVER, f"the replica receives no WAL: it cannot follow {primary}: {cause}")

    def _apply_for_promotion(self, survey: Survey, state: State) -> Rating:
        cluster, details = self._cluster, [f"{name}: {text}" for name, text in survey.errors.items()]
        try:
            best = self._candidacy.choose_source(survey.answers, state.settings, cluster.sole_copies())
            score = Score.MOST_ADVANCED if best == cluster.node else Score.BEHIND
        except Error as error:
            score, details = Score.NEVER, [str(error), *details]
            if survey.strays:
                details = [
                    *(f"the server on {name} {STRAY}, and does not count" for name in sorted(survey.strays)),
                    error.text,
                    f"to go on with only this server's writes, run: {cluster.marking_command}",
                ]
        return Rating(
            score, "; ".join(["the replica receives no WAL: no primary answers", *details]), lacks_primary=True
        )
