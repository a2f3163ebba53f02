# SPDX-License-Identifier: GPL-2.0-or-later
"""`ha-postgresql status`. Unlike the rest of this package, it loads the client, so the agent must not import it."""

from __future__ import annotations

import json
from typing import NamedTuple

from ha.cib.language.databases import POSTGRESQL
from ha.cli import database_status
from ha.cli.database_status import ANSWER_TIMEOUT_S, Facts
from ha.lib.errors import Error
from ha.postgresql.positions import parse_lsn
from ha.postgresql.queries import WITH_SQL
from ha.postgresql.server import Server, node_names, output_of
from ha.root import Root

QUERY = r"""IDENTIFY_SYSTEM \gset
SELECT json_build_array(NOT pg_is_in_recovery(), :'systemid', :timeline, :'xlogpos',
    CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn()::text ELSE :'xlogpos' END,
    split_part(current_setting('server_version'), ' ', 1),
    ARRAY(SELECT name FROM pg_settings WHERE pending_restart
        AND name NOT LIKE 'recovery\_target%' AND name <> 'restore_command' ORDER BY name))
"""
"""Only a replication connection shows a replica's timeline to this role. The agent overrides the excluded settings."""


class Answer(NamedTuple):
    """The result of QUERY."""

    is_primary: bool
    system: str
    timeline: int
    received: str
    applied: str
    version: str
    pending_restart: list[str]


def show(server: Server, output_as: str) -> None:
    """Print the state of all servers of this PostgreSQL cluster, as "text" or "json". Raises Error."""
    found = database_status.read_databases(Root.choose(), POSTGRESQL)
    database = next((each for each in found if each.parameters.get("cluster") == server.name), None)
    if database is None:
        raise Error(f"the cluster has no resource for PostgreSQL {server.name}", "see: ha resource list")

    def ask(node: str) -> Answer:
        return Answer(*json.loads(output_of(server.psql(QUERY, node, WITH_SQL), ANSWER_TIMEOUT_S)))

    answers, facts = database_status.ask_all(node_names(database.nodes), ask)
    primary = database.primary_among([node for node, each in answers.items() if each.is_primary])
    facts |= {node: facts_of(each, answers[primary] if primary else None) for node, each in answers.items()}
    database_status.show(database, facts, "bytes", output_as)


def facts_of(answer: Answer, primary: Answer | None) -> Facts:
    """Return a server's row. Positions can be compared only on the same timeline."""
    receive_lag = apply_lag = None
    if not answer.is_primary:
        apply_lag = _distance(answer.applied, answer.received)
        if primary is not None and (primary.system, primary.timeline) == (answer.system, answer.timeline):
            receive_lag = _distance(answer.received, primary.received)
    return Facts(
        role="primary" if answer.is_primary else "replica",
        timeline=answer.timeline,
        position=answer.applied,
        receive_lag=receive_lag,
        apply_lag=apply_lag,
        version=answer.version,
        pending_restart=tuple(answer.pending_restart),
    )


def _distance(behind: str, ahead: str) -> int:
    """Return the bytes between two LSNs, or 0 if the first was read later and has overtaken the second."""
    return max(0, parse_lsn(ahead) - parse_lsn(behind))
