# SPDX-License-Identifier: GPL-2.0-or-later
"""psql: the login, and what a server answers to each of the agent's scripts."""

import json
import re

from ha.postgresql import queries
from ha.postgresql.control import LIMITS
from ha.postgresql.settings import CONFIRMERS, RECOVERY_TARGETS, SAFE_VALUES, SOURCE
from tests.unit.postgresql.fake.host import RECORD_BYTES, history_file, lsn_text
from tests.unit.postgresql.fake.programs import Exit

CONNECT_TIMEOUT_S = 2
SHOWN = (SOURCE, CONFIRMERS, *SAFE_VALUES, *RECOVERY_TARGETS, *LIMITS)


def psql(call, *arguments):
    server = _log_in(call, arguments[-1])
    if server.host.rejects_queries and call.script != "IDENTIFY_SYSTEM":
        raise Exit(3, "ERROR:  cannot use serializable mode in a hot standby")
    if call.script == queries.PROMOTE:
        return _promote(call, server)
    if call.script == "CHECKPOINT":
        return _checkpoint(call, server)
    if call.script == queries.RECORD_TIMELINE:
        is_old = server.host.wal[server.host.checkpoint].timeline < server.timeline
        return _checkpoint(call, server) if is_old else ""
    if "pg_ls_dir" in call.script:
        lsn = int(re.search(r"(\d+) / size", call.script)[1])
        return "t" if server.host.oldest <= lsn // RECORD_BYTES else "f"
    if call.script.startswith("SELECT pg_wal_replay_resume()"):
        return _release_replay(server)
    return ANSWERS[call.script](server)


def _log_in(call, connection):
    name = re.match(r"host=(\S+)", connection)[1]
    is_local = name.startswith("/")
    host = call.host if is_local else call.world[name]

    def is_reached():
        is_frozen = host.postmaster and host.postmaster.is_frozen
        return not is_frozen and (is_local or (host.is_on and not host.is_cut and not call.host.is_cut))

    if not (call.wait(is_reached) if is_local else call.wait(is_reached, CONNECT_TIMEOUT_S)):
        raise Exit(2, "psql: error: timeout expired")
    if not (server := host.postmaster):
        raise Exit(2, "psql: error: Connection refused")
    if server.phase != "ready":
        raise Exit(2, f"psql: error: the database system is {server.phase}")
    if host.refuses_agent if is_local else host.refuses_peers:
        raise Exit(2, "psql: error: no pg_hba.conf entry")
    if host.has_no_free_connection and "replication=false" in connection:
        raise Exit(2, "psql: error: sorry, too many clients already")
    return server


def _has_replayed(server):
    confirmed = server.setting(queries.REPLAYED_START)
    return server.is_primary or server.has_asked_for_wal or confirmed in (None, server.start_time)


def _position(server):
    host = server.host
    fields = (
        host.system,
        str(server.timeline),
        lsn_text(server.lsn),
        lsn_text(server.replayed * RECORD_BYTES),
        "f" if server.is_primary else "t",
        server.setting(queries.APPROVED_TIMELINE) or "",
        "t" if _has_replayed(server) else "f",
        server.setting(queries.UNREACHED) or "",
        server.setting("primary_slot_name"),
        " ".join(sorted(host.slots)),
    )
    return "|".join(fields) + "\n" + (host.files[history_file(server.timeline)] if server.timeline > 1 else "")


def _state(server):
    wal, is_streaming = server.host.wal, server.is_streaming
    state = {
        "is_primary": server.is_primary,
        "timeline": f"{wal[-1].timeline:X}" if server.is_primary or is_streaming else None,
        "start_time": server.start_time,
        "has_replayed": _has_replayed(server),
        "awaits_wal": not server.is_primary and server.is_at_end and not is_streaming,
        "is_paused": server.is_paused,
        "unreceived_bytes": max(0, len(server.source.host.wal) - len(wal)) * RECORD_BYTES if is_streaming else None,
        "in_effect": [(name, *server.settings[name]) for name in SHOWN],
        "of_roles": [],
    }
    return json.dumps(state)


def _health(server):
    host, now = server.host, server.world.now
    used = {each.postmaster.setting("primary_slot_name") for each in server.followers()}
    health = {
        "version": "15.1",
        "has_free_connection": not host.has_no_free_connection,
        "is_read_only": False,
        "delays_replay": False,
        "commit_wait_s": now - server.waiting[0][1] if server.waiting else 0,
        "unarchived_s": now - min(host.ready.values(), default=now),
        "access_mistake": None,
        "slots": [(name, name in used, True) for name in sorted(host.slots)],
    }
    return json.dumps(health)


def _senders(server):
    return json.dumps(
        [
            (each.name, "streaming", "quorum" if server.is_confirmer(each) else "async", len(each.wal) * RECORD_BYTES)
            for each in server.followers()
        ]
    )


def _checkpoint(call, server):
    end = call.world.now + server.host.checkpoint_s
    call.wait(lambda: call.world.now >= end)
    if server.host.postmaster is not server:
        raise Exit(2, "psql: error: connection to server was lost")
    if server.is_primary:
        server.write("checkpoint")
    return ""


def _release_replay(server):
    if server.is_primary:
        raise Exit(3, "ERROR:  recovery is not in progress")
    server.has_blocking_reader = False
    server.resume()
    return ""


def _promote(call, server):
    if server.is_primary:
        raise Exit(3, "ERROR:  recovery is not in progress")
    server.has_blocking_reader = False
    server.promote(by_hand=False)
    call.midway()
    call.wait(lambda: server.is_primary or server.host.postmaster is not server)
    if not server.is_primary:
        raise Exit(2, "psql: error: connection to server was lost")
    return f"t\n{server.timeline:08X}"


ANSWERS = {
    queries.POSITION: _position,
    "IDENTIFY_SYSTEM": lambda server: server.host.system,
    queries.STATE: _state,
    queries.HEALTH: _health,
    queries.SENDERS: _senders,
    "SELECT pg_current_wal_flush_lsn()": lambda server: lsn_text(server.lsn),
}
