# SPDX-License-Identifier: GPL-2.0-or-later
"""The control file."""

import pytest

from ha.lib.errors import Error
from ha.postgresql.control import Control, parse_control

OUTPUT = """\
pg_control version number:            1300
Database system identifier:           7312345678901234567
Database cluster state:               in archive recovery
pg_control last modified:             Mon Jan  4 09:00:00 2027
Latest checkpoint location:           1/3000060
Latest checkpoint's REDO location:    1/3000028
Latest checkpoint's TimeLineID:       12
Latest checkpoint's PrevTimeLineID:   11
max_connections setting:              200
max_worker_processes setting:         8
max_wal_senders setting:              10
max_prepared_xacts setting:           0
max_locks_per_xact setting:           64
Bytes per WAL segment:                16777216
"""
LIMITS = {
    "max_connections": 200,
    "max_worker_processes": 8,
    "max_wal_senders": 10,
    "max_prepared_transactions": 0,
    "max_locks_per_transaction": 64,
}


def test_the_output_of_pg_controldata_is_parsed():
    assert parse_control(OUTPUT) == Control(
        "7312345678901234567", "in archive recovery", 12, 0x103000060, 1 << 24, LIMITS
    )


@pytest.mark.parametrize("text", ["", OUTPUT.replace("Bytes per", "Octets par"), OUTPUT.replace("1/3000060", "???")])
def test_other_output_is_an_error(text):
    with pytest.raises(Error, match="invalid output of pg_controldata"):
        parse_control(text)


@pytest.mark.parametrize(
    ("state", "has_shutdown_checkpoint", "is_replica"),
    [
        ("in production", False, False),
        ("shutting down", False, False),
        ("shut down", True, False),
        ("shut down in recovery", True, False),
        ("in crash recovery", False, False),
        ("in archive recovery", False, True),
    ],
)
def test_the_state_shows_the_role_and_the_end_of_a_shutdown(state, has_shutdown_checkpoint, is_replica):
    control = parse_control(OUTPUT)._replace(state=state)
    assert (control.has_shutdown_checkpoint, control.is_replica) == (has_shutdown_checkpoint, is_replica)


def test_only_the_primarys_higher_limits_are_named():
    own = LIMITS | {"max_connections": 199, "max_wal_senders": 11}
    assert parse_control(OUTPUT).higher_limits(own) == {"max_connections": 200}
