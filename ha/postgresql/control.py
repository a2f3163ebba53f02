# SPDX-License-Identifier: GPL-2.0-or-later
"""What a server's control file shows. It can be read while the server is stopped, recovers or refuses a login."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from ha.lib.errors import Error
from ha.postgresql.positions import parse_lsn

LIMITS = {
    "max_connections": "max_connections setting",
    "max_worker_processes": "max_worker_processes setting",
    "max_wal_senders": "max_wal_senders setting",
    "max_prepared_transactions": "max_prepared_xacts setting",
    "max_locks_per_transaction": "max_locks_per_xact setting",
}
"""The settings of which a replica needs at least the primary's value, with their labels in pg_controldata's output."""


class Control(NamedTuple):
    system: str
    state: str
    checkpoint_timeline: int
    checkpoint_lsn: int
    segment_bytes: int
    limits: Mapping[str, int]
    """The primary's values of LIMITS, as far as the server has replayed them."""

    @property
    def has_shutdown_checkpoint(self) -> bool:
        """True once a stopping server has written all its data."""
        return self.state in ("shut down", "shut down in recovery")

    @property
    def is_replica(self) -> bool:
        """For a server that admits connections, True if it is not a primary."""
        return self.state == "in archive recovery"

    def higher_limits(self, own: Mapping[str, int]) -> dict[str, int]:
        """Return the primary's values that exceed the server's own."""
        return {name: value for name, value in self.limits.items() if value > own[name]}


def parse_control(text: str) -> Control:
    """Parse the output of pg_controldata."""
    fields = {label: value.strip() for label, _, value in (line.partition(":") for line in text.splitlines())}
    try:
        return Control(
            system=fields["Database system identifier"],
            state=fields["Database cluster state"],
            checkpoint_timeline=int(fields["Latest checkpoint's TimeLineID"]),
            checkpoint_lsn=parse_lsn(fields["Latest checkpoint location"]),
            segment_bytes=int(fields["Bytes per WAL segment"]),
            limits={name: int(fields[label]) for name, label in LIMITS.items()},
        )
    except (KeyError, ValueError) as error:
        raise Error(f"invalid output of pg_controldata: {error}") from error
