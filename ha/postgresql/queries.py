# SPDX-License-Identifier: GPL-2.0-or-later
"""The agent's SQL: what it asks the local server and the others, and what it orders."""

from __future__ import annotations

import json
from collections.abc import Iterable
from typing import NamedTuple

from ha.lib.errors import Error
from ha.postgresql.clock import FOREVER_S
from ha.postgresql.control import LIMITS
from ha.postgresql.health import Health, Sender, Slot, State
from ha.postgresql.positions import Position, parse_history, parse_lsn
from ha.postgresql.server import ANSWER_TIMEOUT_S, NoAnswer, NoConnection, Server, output_of
from ha.postgresql.settings import CONFIRMERS, RECOVERY_TARGETS, SAFE_VALUES, SOURCE, Setting, Settings

APPROVED_TIMELINE, REPLAYED_START, UNREACHED = (
    "heartbeat.approved_timeline",
    "heartbeat.replayed_start",
    "heartbeat.unreached",
)
"""Settings of the role file, which the other nodes can ask the server for."""
SOURCE_TIMEOUT_S = 1
WITH_SQL, AS_REPLICA = "database", "true"
"""The two kinds of login for replication. pg_hba.conf admits them with different lines."""


def _names(names: Iterable[str]) -> str:
    return ", ".join(f"'{name}'" for name in names)


START_TIME = "extract(epoch FROM pg_postmaster_start_time())::text"
HAS_REPLAYED = f"""(NOT pg_is_in_recovery() OR pg_last_wal_receive_lsn() IS NOT NULL
    OR coalesce(current_setting('{REPLAYED_START}', true) = {START_TIME}, true))"""
"""A replica asks its source for WAL only at the end of its own. Release 0.4.0 waited for that end in every start."""
POSITION = rf"""IDENTIFY_SYSTEM \gset
SELECT :'systemid', :timeline, :'xlogpos', coalesce(pg_last_wal_replay_lsn(), '0/0'), pg_is_in_recovery(),
    current_setting('{APPROVED_TIMELINE}', true), {HAS_REPLAYED}, current_setting('{UNREACHED}', true),
    current_setting('primary_slot_name'),
    (SELECT string_agg(slot_name, ' ') FROM pg_get_replication_slots() WHERE NOT temporary);
SELECT :timeline > 1 AS has_history \gset
\if :has_history
TIMELINE_HISTORY :timeline \gset
\echo :content
\endif
"""
RECEIVER = "pg_stat_wal_receiver WHERE status = 'streaming' AND latest_end_lsn IS NOT NULL"
"""Has no row unless WAL arrives. A receiver that asks for removed WAL is briefly 'streaming' too, but gets nothing."""
WRITTEN_TIMELINE = "left(pg_walfile_name(pg_current_wal_lsn()), 8)"
STATE = f"""SELECT json_build_object(
    'is_primary', NOT pg_is_in_recovery(),
    'timeline', CASE WHEN pg_is_in_recovery() THEN (SELECT to_hex(received_tli) FROM {RECEIVER})
        ELSE {WRITTEN_TIMELINE} END,
    'start_time', {START_TIME},
    'has_replayed', {HAS_REPLAYED},
    'awaits_wal', EXISTS (SELECT FROM pg_stat_get_activity(NULL)
        WHERE backend_type = 'startup' AND wait_event = 'RecoveryRetrieveRetryInterval'),
    'is_paused', CASE WHEN pg_is_in_recovery() THEN pg_is_wal_replay_paused() ELSE false END,
    'unreceived_bytes', (SELECT latest_end_lsn - flushed_lsn FROM {RECEIVER}),
    'in_effect', ARRAY(SELECT json_build_array(name, setting, coalesce(sourcefile, source)) FROM pg_settings
        WHERE name IN ({_names([SOURCE, CONFIRMERS, *SAFE_VALUES, *RECOVERY_TARGETS, *LIMITS])})
        AND source NOT IN ('global', 'database', 'user', 'database user')),
    'of_roles', ARRAY(SELECT json_build_array('synchronous_commit', split_part(entry, '=', 2),
            'ROLE ' || coalesce(quote_ident(rolname), 'ALL') || coalesce(' IN DATABASE ' || quote_ident(datname), ''))
        FROM pg_db_role_setting CROSS JOIN unnest(setconfig) AS entry
        LEFT JOIN pg_roles ON pg_roles.oid = setrole LEFT JOIN pg_database ON pg_database.oid = setdatabase
        WHERE entry LIKE 'synchronous_commit=%' ORDER BY rolname, datname))"""
"""A value for the role or the database of the agent's own session is not the server's, so only the last list has it."""
SENDERS = """SELECT to_json(ARRAY(
    SELECT json_build_array(application_name, state, sync_state, coalesce(flush_lsn - '0/0', 0))
    FROM pg_stat_replication))"""
HEALTH = """SELECT json_build_object(
    'version', current_setting('server_version'),
    'listen_addresses', current_setting('listen_addresses'),
    'has_free_connection', (SELECT count(*) FROM pg_stat_get_activity(NULL)
            WHERE backend_type = 'client backend' AND pid <> pg_backend_pid())
        < current_setting('max_connections')::int - current_setting('superuser_reserved_connections')::int
            - coalesce(current_setting('reserved_connections', true), '0')::int,
    'is_read_only', (SELECT setting = 'on' AND source = 'configuration file' FROM pg_settings
        WHERE name = 'default_transaction_read_only'),
    'delays_replay', current_setting('recovery_min_apply_delay') <> '0',
    'commit_wait_s', (SELECT coalesce(extract(epoch FROM clock_timestamp() - min(query_start)), 0)
        FROM pg_stat_get_activity(NULL) WHERE wait_event = 'SyncRep'),
    'unarchived_s', (SELECT coalesce(extract(epoch FROM clock_timestamp() - min(modification)), 0)
        FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready' AND current_setting('archive_mode') <> 'off'),
    'access_mistake', (SELECT 'line ' || line_number || ': ' || error FROM pg_hba_file_rules
        WHERE error IS NOT NULL AND type IS NULL ORDER BY line_number LIMIT 1),
    'slots', ARRAY(SELECT json_build_array(slot_name,
            active OR coalesce((to_jsonb(slot) ->> 'synced')::bool, false), restart_lsn IS NOT NULL)
        FROM pg_get_replication_slots() AS slot WHERE NOT temporary ORDER BY slot_name))"""
"""reserved_connections exists from PostgreSQL 16 on, and the column `synced` from 17 on."""
HAS_WAL = """SELECT EXISTS (
    SELECT FROM pg_ls_dir('pg_wal', false, false) AS name, pg_size_bytes(current_setting('wal_segment_size')) AS size
    WHERE substr(name, 9) = upper(lpad(to_hex({high}), 8, '0') || lpad(to_hex({low} / size), 8, '0')))"""
RECORD_TIMELINE = rf"""SELECT lpad(upper(to_hex(timeline_id)), 8, '0') < {WRITTEN_TIMELINE} COLLATE "C" AS is_old
    FROM pg_control_checkpoint() \gset
\if :is_old
CHECKPOINT;
\endif
"""
END_CONFLICTS = """pg_terminate_backend(pid) FROM pg_stat_get_activity(NULL)
    WHERE backend_type = 'client backend' AND pid <> pg_backend_pid() AND xact_start IS NOT NULL
    AND EXISTS (SELECT FROM pg_stat_get_activity(NULL) WHERE backend_type = 'startup'
        AND (wait_event LIKE 'RecoveryConflict%' OR wait_event_type IN ('Lock', 'BufferPin', 'Buffer')))"""
"""Ends the readers while the replay waits for one of them, which max_standby_streaming_delay may allow for ever.
PostgreSQL 19 has renamed BufferPin to Buffer."""
PROMOTE = f"""SELECT pg_promote(false);
DO $$ BEGIN WHILE pg_is_in_recovery() LOOP
    PERFORM pg_sleep(0.005), pg_stat_clear_snapshot();
    PERFORM {END_CONFLICTS};
END LOOP; END $$;
SELECT {WRITTEN_TIMELINE}"""
"""pg_promote itself would look only every 100 ms."""


class Answers(NamedTuple):
    positions: dict[str, Position]
    errors: dict[str, str]


class Queries:
    """Each method raises NoConnection if it cannot log in, and NoAnswer after its timeout."""

    def __init__(self, server: Server) -> None:
        self._server = server

    def _ask(self, script: str, timeout_s: float = ANSWER_TIMEOUT_S) -> str:
        """Query the local server. If clients have taken all connections, those for replication still serve."""
        try:
            return self._server.query(script, timeout_s=timeout_s)
        except NoConnection as refusal:
            try:
                return output_of(self._server.psql(script, None, WITH_SQL), timeout_s).strip()
            except NoConnection:
                raise refusal from None

    def state(self, timeout_s: float = ANSWER_TIMEOUT_S) -> State:
        try:
            fields = json.loads(self._ask(STATE, timeout_s))
        except (NoAnswer, NoConnection):
            raise
        except Error as error:  # An SQL error is an answer too, just as a refused login is.
            raise NoConnection(error.text) from error
        in_effect, of_roles = (tuple(Setting(*row) for row in fields.pop(name)) for name in ("in_effect", "of_roles"))
        settings = Settings(self._server.role_file, {each.name: each for each in in_effect}, of_roles)
        return State(timeline=int(fields.pop("timeline") or "0", 16), settings=settings, **fields)

    def health(self) -> Health:
        fields = json.loads(self._ask(HEALTH))
        return Health(slots=tuple(Slot(*row) for row in fields.pop("slots")), **fields)

    def senders(self) -> list[Sender]:
        return [Sender(*row) for row in json.loads(self._ask(SENDERS))]

    def run_check(self, sql: str) -> None:
        """Run the operator's own query for the monitor."""
        self._ask(sql, FOREVER_S)

    def position(self, node: str | None = None) -> Position:
        return _position(output_of(self._server.psql(POSITION, node, WITH_SQL), ANSWER_TIMEOUT_S))

    def positions(self, nodes: Iterable[str], source: str = "") -> Answers:
        """Ask the nodes' servers at the same time, each through a new login.

        The silence of `source` is neither awaited nor an error. If that primary has just failed, a failover is waiting.
        """
        outputs, errors = self._ask_all(POSITION, WITH_SQL, nodes, source)
        return Answers({node: _position(output) for node, output in outputs.items()}, errors)

    def refusals(self, nodes: Iterable[str], source: str = "") -> dict[str, str]:
        """Log in to the nodes' servers as a replica does, and return the errors. `source` is as for `positions`."""
        return self._ask_all("IDENTIFY_SYSTEM", AS_REPLICA, nodes, source)[1]

    def _ask_all(
        self, script: str, replication: str, nodes: Iterable[str], source: str
    ) -> tuple[dict[str, str], dict[str, str]]:
        outputs, errors = {}, {}
        asked = {node: self._server.psql(script, node, replication) for node in nodes}
        for node in sorted(asked, key=lambda each: each != source):
            try:
                outputs[node] = output_of(asked[node], SOURCE_TIMEOUT_S if node == source else ANSWER_TIMEOUT_S)
            except Error as error:
                if not (node == source and isinstance(error, NoAnswer)):
                    errors[node] = error.text
        return outputs, errors

    def has_wal(self, node: str, lsn: int) -> bool:
        """Return True if the node's server still has the WAL file with this LSN."""
        high, low = divmod(lsn, 1 << 32)
        asked = self._server.psql(HAS_WAL.format(high=high, low=low), node, WITH_SQL)
        return output_of(asked, ANSWER_TIMEOUT_S).strip() == "t"

    def checkpoint(self, timeout_s: float) -> None:
        self._ask("CHECKPOINT", timeout_s)

    def record_timeline(self, node: str) -> None:
        """Make the control file of the node's primary show its timeline. That needs a checkpoint, which removes WAL."""
        self._server.query(RECORD_TIMELINE, node)

    def flushed_lsn(self) -> int:
        return parse_lsn(self._ask("SELECT pg_current_wal_flush_lsn()"))

    def release_replay(self) -> None:
        """End a pause of the replay, and the queries that it waits for."""
        self._ask(f"SELECT pg_wal_replay_resume(); SELECT {END_CONFLICTS}")

    def promote(self) -> int:
        """Promote the server, and return its new timeline."""
        return int(self._ask(PROMOTE, FOREVER_S).split()[-1], 16)


def _position(output: str) -> Position:
    first, _, history = output.partition("\n")
    system, timeline, lsn, replayed, in_recovery, approved, has_replayed, unreached, slot, slots = first.split("|")
    return Position(
        system=system,
        history=parse_history(history),
        timeline=int(timeline),
        lsn=parse_lsn(lsn),
        replayed_lsn=parse_lsn(replayed),
        is_primary=in_recovery == "f",
        approved_timeline=approved,
        has_replayed=has_replayed == "t",
        unreached=frozenset(unreached.split()),
        needed_slot=slot,
        slots=frozenset(slots.split()),
    )
