# SPDX-License-Identifier: GPL-2.0-or-later
"""The warnings of a monitor."""

from pathlib import Path

import pytest

from ha.postgresql import health
from ha.postgresql.health import Health, Host, Sender, Slot, State
from ha.postgresql.positions import Position
from ha.postgresql.settings import CONFIRMERS, Setting, Settings


def settings(confirmers="ANY 1 (b)", of_roles=()):
    return Settings(Path("role.conf"), {CONFIRMERS: Setting(CONFIRMERS, confirmers, "role.conf")}, of_roles)


HEALTHY = Health(
    version="15.1",
    has_free_connection=True,
    is_read_only=False,
    delays_replay=False,
    commit_wait_s=0,
    unarchived_s=0,
    access_mistake=None,
    slots=(),
)
STATE = State(False, 1, settings(), "1", has_replayed=True, awaits_wal=False, is_paused=False, unreceived_bytes=0)
REPLICA = Position("7001", (), 1, 100, 100, is_primary=False)


def changed(record, fields):
    return record._replace(**{name: value for name, value in fields.items() if name in record._fields})


def warnings(role, stalled_s=0, errors=None, replica=REPLICA, **fields):
    state, found, host = (changed(each, fields) for each in (STATE, HEALTHY, Host()))
    if role == "primary":
        of_role = health.warnings_of_primary(found, host, {"b": replica}, errors or {})
    else:
        of_role = health.warnings_of_replica(state, found, host, stalled_s)
    return [*of_role, *health.warnings_of_any_server(state, found, host)]


@pytest.mark.parametrize(
    ("role", "facts", "text"),
    [
        ("primary", {"has_free_connection": False}, "max_connections"),
        ("replica", {"access_mistake": "line 3: invalid"}, "pg_hba.conf, line 3: invalid"),
        ("replica", {"is_read_only": True}, "default_transaction_read_only"),
        ("replica", {"settings": settings(of_roles=(Setting("synchronous_commit", "off", "ROLE app"),))}, "ROLE app"),
        ("primary", {"installed_version": "15.2"}, "15.1 still runs, but 15.2 is installed"),
        ("replica", {"is_paused": True, "stalled_s": 99}, "pg_wal_replay_resume"),
        ("replica", {"delays_replay": True, "stalled_s": 99}, "recovery_min_apply_delay"),
        ("replica", {"stalled_s": health.REPLAY_STALL_S}, "does not advance"),
        ("replica", {"unarchived": "/kept"}, "WAL files in /kept"),
        ("replica", {"slots": (Slot("old", False, True),)}, "pg_drop_replication_slot('old')"),
        ("primary", {"errors": {"b": "refused"}}, "could not follow b: refused"),
        ("primary", {"mistake": "syntax error"}, "would not start again: syntax error"),
        ("primary", {"unarchived_s": health.ARCHIVE_DELAY_S}, "archive_command"),
        ("primary", {"slots": (Slot("cdc", True, True),)}, "lose the replication slot cdc"),
    ],
)
def test_each_problem_has_one_warning(role, facts, text):
    (warning,) = warnings(role, **facts)
    assert text in warning and not warning.startswith(health.UNAVAILABLE)


@pytest.mark.parametrize(
    ("role", "facts"),
    [
        ("primary", {"installed_version": "15.1", "unarchived_s": health.ARCHIVE_DELAY_S - 1}),
        ("primary", {"slots": (Slot("b", True, True),), "replica": REPLICA._replace(needed_slot="b")}),
        ("primary", {"slots": (Slot("cdc", True, True),), "replica": REPLICA._replace(slots=frozenset({"cdc"}))}),
        ("replica", {"stalled_s": health.REPLAY_STALL_S - 1}),
        ("replica", {"slots": (Slot("used", True, True), Slot("empty", False, False))}),
    ],
)
def test_the_ordinary_case_has_none(role, facts):
    assert warnings(role, **facts) == []


@pytest.mark.parametrize(
    ("now", "before", "waited_s", "is_outage"),
    [
        (True, False, 0, False),
        (True, True, 0, True),
        (True, False, health.COMMIT_WAIT_S, True),
        (False, True, 9, False),
    ],
)
def test_waiting_commits_are_an_outage_at_the_second_look_or_after_a_while(now, before, waited_s, is_outage):
    found = HEALTHY._replace(commit_wait_s=waited_s)
    outages = list(health.outages_of_primary(found, Host(), is_unconfirmed=now, was_unconfirmed=before))
    assert outages == ["unavailable: all commits wait, because no replica confirms them"] * is_outage


@pytest.mark.parametrize(
    ("state", "sync_state", "confirms"),
    [
        ("streaming", "quorum", True),
        ("streaming", "sync", True),
        ("streaming", "async", False),
        ("catchup", "quorum", False),
    ],
)
def test_only_a_streaming_synchronous_replica_confirms(state, sync_state, confirms):
    senders = [Sender("b", state, sync_state, 100)]
    assert health.is_unconfirmed(settings(), senders) != confirms
    assert not health.is_unconfirmed(settings(confirmers=""), senders)
