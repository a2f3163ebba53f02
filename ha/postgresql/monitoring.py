# SPDX-License-Identifier: GPL-2.0-or-later
"""The monitor of a running server. It fails only on evidence against the server, and reports all else as a warning."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple

from ha.lib.errors import Error
from ha.postgresql import health
from ha.postgresql.clock import FOREVER_S
from ha.postgresql.cluster import Cluster
from ha.postgresql.election import Score
from ha.postgresql.health import Health, Host, State
from ha.postgresql.memory import Memory
from ha.postgresql.primary import Primary, UnsafePrimary
from ha.postgresql.queries import Queries
from ha.postgresql.replica import NeedsRestart, Replica
from ha.postgresql.rewinding import diverged_folder
from ha.postgresql.server import NoConnection, Server
from ha.postgresql.stopping import STOPPING
from ha.postgresql.wal import Wal

GRACE_S = 15
"""How long a replica may be without a primary before its monitor reports that. A failover must not count."""
WITHOUT_WAL = "without WAL"


class Finding(NamedTuple):
    is_primary: bool
    warnings: list[str]


class Monitor:
    def __init__(
        self,
        server: Server,
        queries: Queries,
        wal: Wal,
        cluster: Cluster,
        memory: Memory,
        replica: Replica,
        primary: Primary,
    ) -> None:
        self._server, self._queries, self._wal, self._cluster = server, queries, wal, cluster
        self._memory, self._replica, self._primary = memory, replica, primary

    def examine(self, own_check: str, *, is_probe: bool) -> Finding:
        """Return the server's role and problems. Raise Error if it has failed. `own_check` is the operator's SQL."""
        if self._server.phase() == STOPPING:
            raise Error("the server is shutting down, and admits no client")
        try:
            state = self._queries.state(FOREVER_S)  # The monitor's timeout decides when a slow server counts as dead.
            if own_check:
                self._queries.run_check(own_check)
        except NoConnection as error:
            if not self._server.is_alive():
                raise
            is_primary = self._server.is_primary_by_files()
            return self._report(self._check_without_login(error, is_primary=is_primary), is_primary, None, is_probe)
        checks = self._check_primary(state) if state.is_primary else self._check_replica(state)
        return self._report(checks, state.is_primary, state, is_probe)

    def _report(self, checks: Iterator[str], is_primary: bool, state: State | None, is_probe: bool) -> Finding:
        if is_primary:
            self._primary.check_timeline(state.timeline if state else None)
            self._cluster.set_score(Score.PRIMARY)  # Without it, the cluster would demote a primary that a probe finds.
        warnings: list[str] = []
        try:
            warnings.extend([] if is_probe else checks)
        except (UnsafePrimary, NeedsRestart):
            raise
        except (Error, OSError) as error:
            warnings.append(str(error))
            if not is_primary:
                self._replica.set_score(Score.NEVER)
        return Finding(is_primary, warnings)

    def _check_without_login(self, error: Error, *, is_primary: bool) -> Iterator[str]:
        if is_primary:
            yield f"the agent cannot log in, so it cannot check the primary: {error}"
        elif reason := self._replica.join(may_rewind=False).reason:
            yield reason

    def _check_primary(self, state: State) -> Iterator[str]:
        problem = self._primary.review(state.settings)
        found, host, senders = self._queries.health(), self._server.examine_host(), self._queries.senders()
        # The review may have changed whether commits wait.
        is_unconfirmed = health.is_unconfirmed(state.settings, senders) and not self._primary.commits_alone()
        was_unconfirmed = self._memory.record("unconfirmed", is_unconfirmed) > 0
        # During a maintenance, a primary is not notified of the end of its only replica.
        remedy = f"if the other server is stopped or fenced, run: {self._cluster.marking_command}"
        remedy = remedy if len(self._cluster.nodes) == 2 else ""
        yield from health.outages_of_primary(
            found, host, is_unconfirmed=is_unconfirmed, was_unconfirmed=was_unconfirmed, remedy=remedy
        )
        if problem:
            yield str(problem)
        followers = sorted(self._cluster.nodes.intersection(each.name for each in senders))
        replicas = self._queries.positions(followers).positions if found.slots else {}
        yield from health.warnings_of_primary(found, host, replicas, self._queries.refusals(followers))
        yield from self._check_any_server(state, found, host)
        if host.unarchived:
            self._wal.withhold_undone(self._queries.position(), diverged_folder(self._server))
            self._wal.return_unarchived()

    def _check_replica(self, state: State) -> Iterator[str]:
        if state.is_paused and (limits := self._server.control().higher_limits(state.limits)):
            self._replica.set_score(Score.NEVER)
            raise NeedsRestart(f"the replay needs a restart with the primary's higher {' and '.join(limits)}")
        has_just_lost_wal = not state.is_streaming and not self._memory.get(WITHOUT_WAL)
        self._memory.record(WITHOUT_WAL, not state.is_streaming)
        if has_just_lost_wal and self._replica.could_be_chosen() and not self._memory.has_failed:
            return  # The primary may just have failed, and a search for it would delay the promotion.
        host = self._server.examine_host()
        rating = self._replica.join(may_rewind=False, obstacle=host.unwritable or host.mistake)
        unchanged_s = self._memory.record("lacks primary", rating.lacks_primary)
        may_be_failover = rating.lacks_primary and unchanged_s < GRACE_S and not self._memory.has_failed
        if rating.reason and not may_be_failover:
            yield rating.reason
        found, own = self._queries.health(), self._queries.position()
        # Only a server that has reached the primary's timeline knows which of its WAL has survived.
        if host.unarchived and state.is_streaming and own.timeline == state.timeline:
            self._wal.withhold_undone(own, diverged_folder(self._server))
            self._wal.archive_in_background()
        stalled_s = self._memory.record("replayed", own.replayed_lsn if own.replayed_lsn < own.lsn else None)
        is_waiting = state.is_streaming and own.replayed_lsn < own.lsn
        yield from health.warnings_of_replica(state, found, host, stalled_s if is_waiting else 0)
        yield from self._check_any_server(state, found, host)

    def _check_any_server(self, state: State, found: Health, host: Host) -> Iterator[str]:
        if not health.listens_everywhere(found.listen_addresses):
            floating = self._cluster.floating_addresses()
            yield from health.warnings_of_addresses(found.listen_addresses, self._cluster.node, floating)
        yield from health.warnings_of_any_server(state, found, host)
