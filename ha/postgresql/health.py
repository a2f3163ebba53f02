# SPDX-License-Identifier: GPL-2.0-or-later
"""What a monitor reports about a server that runs, as pure functions. None of it stops the server.

A text has no figure that changes, because each new text is written to the CIB.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Set
from typing import NamedTuple

from ha.postgresql.control import LIMITS
from ha.postgresql.positions import Position
from ha.postgresql.settings import CONFIRMERS, Settings

UNAVAILABLE = "unavailable: "
"""Begins a reason that the status shows as an error."""
COMMIT_WAIT_S = 3
ARCHIVE_DELAY_S = 60
REPLAY_STALL_S = 35
"""Longer than the default of max_standby_streaming_delay, for which a reader may hold up the replay."""


class State(NamedTuple):
    """What every action needs to know of the local server."""

    is_primary: bool
    timeline: int
    """The timeline that the server writes or receives, or 0 if it does neither."""
    settings: Settings
    start_time: str
    has_replayed: bool
    """The server has replayed the WAL that it had at its start, and the other nodes can see that."""
    awaits_wal: bool
    """The replay has found no more WAL, and no source."""
    is_paused: bool
    unreceived_bytes: int | None
    """None if no WAL arrives."""

    @property
    def is_streaming(self) -> bool:
        return self.unreceived_bytes is not None

    @property
    def limits(self) -> dict[str, int]:
        return {name: int(self.settings.in_effect[name].value) for name in LIMITS}


class Sender(NamedTuple):
    """A row of pg_stat_replication."""

    name: str
    state: str
    sync_state: str
    flushed_lsn: int

    @property
    def confirms(self) -> bool:
        return self.state == "streaming" and self.sync_state in ("quorum", "sync")


class Slot(NamedTuple):
    name: str
    is_used: bool
    holds_wal: bool


class Health(NamedTuple):
    """What only a monitor asks the local server."""

    version: str
    has_free_connection: bool
    is_read_only: bool
    delays_replay: bool
    commit_wait_s: float
    """The age of the oldest statement that waits for a replica."""
    unarchived_s: float
    """The age of the oldest WAL file that waits for the archiver."""
    access_mistake: str | None
    slots: tuple[Slot, ...]
    listen_addresses: str = "*"


class Host(NamedTuple):
    """What a monitor finds in the server's files. Each field is empty in the ordinary case."""

    unwritable: str = ""
    """A sentence about a disk that is full or read-only."""
    mistake: str = ""
    """PostgreSQL's message about its configuration files."""
    installed_version: str = ""
    """Set if the server's program was replaced after its start."""
    unarchived: str = ""
    """The folder with WAL files that the server has not archived as a primary."""


def listens_everywhere(listen_addresses: str) -> bool:
    return not {"*", "0.0.0.0", "::"}.isdisjoint(map(str.strip, listen_addresses.split(",")))


def is_address(host: str) -> bool:
    """Return False for a host name."""
    return bool(re.fullmatch(r"[\d.]*|.*:.*", host))


def warnings_of_addresses(listen_addresses: str, node: str, floating: Iterable[str]) -> Iterator[str]:
    """Name the floating addresses that the server does not listen on. An unknown host name may stand for one."""
    listed = {each.strip() for each in listen_addresses.split(",")}
    if all(map(is_address, listed - {"localhost", node})):
        for address in sorted(set(floating) - listed):
            yield f"clients cannot reach the server at {address}; set listen_addresses = '*', and restart it"


def warnings_of_any_server(state: State, health: Health, host: Host) -> Iterator[str]:
    if not health.has_free_connection:
        yield "all of max_connections are in use, so new clients are refused"
    if health.access_mistake:
        yield f"the server would not start again, because of pg_hba.conf, {health.access_mistake}"
    if health.is_read_only:
        yield "clients cannot write to this server as the primary, because default_transaction_read_only is on"
    # Every server reports this. If it moved with the primary, a roll would stop for a new problem.
    if warning := state.settings.warning():
        yield str(warning)
    if host.installed_version not in ("", health.version):
        yield f"version {health.version} still runs, but {host.installed_version} is installed; run: ha cluster roll"


def warnings_of_replica(state: State, health: Health, host: Host, stalled_s: float) -> Iterator[str]:
    """`stalled_s` is the time for which WAL has waited while the replay has not advanced."""
    if state.is_paused:
        yield "the replay is paused, which delays a failover; run there: SELECT pg_wal_replay_resume()"
    elif health.delays_replay:
        yield "after a failover, this replica would confirm no commit until its recovery_min_apply_delay has passed"
    elif stalled_s >= REPLAY_STALL_S:
        yield "the replay does not advance, which delays a failover; look for a long query on this replica"
    if host.unarchived:
        yield f"the archive lacks the WAL files in {host.unarchived}; if they stay there, see the server's log"
    for slot in health.slots:
        if slot.holds_wal and not slot.is_used:
            yield f"the unused slot {slot.name} holds WAL; run there: SELECT pg_drop_replication_slot('{slot.name}')"


def outages_of_primary(
    health: Health, host: Host, *, is_unconfirmed: bool, was_unconfirmed: bool, remedy: str = ""
) -> Iterator[str]:
    """A replica may be about to connect, so one look is enough only if a commit has waited for a while."""
    if is_unconfirmed and (was_unconfirmed or health.commit_wait_s >= COMMIT_WAIT_S):
        yield f"{UNAVAILABLE}all commits wait, because no replica confirms them{remedy and f'; {remedy}'}"
    if host.unwritable:
        yield f"{UNAVAILABLE}the primary cannot write, because {host.unwritable}"


def is_unconfirmed(settings: Settings, senders: Iterable[Sender]) -> bool:
    """Return True if commits need a replica, and none can confirm them."""
    return bool(settings.in_effect[CONFIRMERS].value) and not any(each.confirms for each in senders)


def warnings_of_primary(
    health: Health, host: Host, replicas: Mapping[str, Position], errors: Mapping[str, str]
) -> Iterator[str]:
    """`replicas` are the servers that follow this one, and `errors` are from new logins to them."""
    for node, error in errors.items():
        yield f"after a switchover, this server could not follow {node}: {error}"
    if host.mistake:
        yield f"the server would not start again: {host.mistake}"
    if health.unarchived_s >= ARCHIVE_DELAY_S:
        yield "WAL waits for archive_command, so a failover would leave a gap in the archive"
    if lost := _slots_lost_in_failover({slot.name for slot in health.slots}, replicas):
        yield f"a failover would lose the replication slot {', '.join(lost)}, which a replica lacks"


def _slots_lost_in_failover(slots: Set[str], replicas: Mapping[str, Position]) -> list[str]:
    """A replica does not need the slot through which it follows the primary."""
    return sorted({name for each in replicas.values() for name in slots - each.slots - {each.needed_slot}})
