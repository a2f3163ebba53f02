# SPDX-License-Identifier: GPL-2.0-or-later
"""Undoes the WAL that a server has and the primary lacks. It works on the files, so the server need not answer."""

from __future__ import annotations

import contextlib
import sys
import time
from collections.abc import Callable, Iterator
from pathlib import Path

from ha.lib.errors import Error
from ha.postgresql.positions import Position, Switch, possible_forks
from ha.postgresql.queries import Queries
from ha.postgresql.server import Server
from ha.postgresql.timelines import Timelines
from ha.postgresql.wal import Wal

KEEP_ALL_WAL = "2000GB"
"""Nearly the highest wal_keep_size that a 32-bit server accepts."""
COPY = "to replace its data, run on that node: ha-postgresql copy"


def rewind_marker(server: Server) -> Path:
    """Return the file that exists while a rewind has left the data inconsistent."""
    return server.beside_data("rewinding")


def timestamp() -> str:
    return time.strftime("%Y%m%d-%H%M%S")


def diverged_folder(server: Server) -> Path:
    """Return a new name for a folder with WAL that the primary lacks."""
    return server.beside_data(f"diverged-{timestamp()}")


def foreign_data_error(node: str) -> Error:
    return Error(
        f"the data is not from the history of the primary on {node}, and may have writes that the primary lacks",
        "save those, and only then run on that node: ha-postgresql copy",
    )


class Rewinder:
    def __init__(
        self, server: Server, queries: Queries, wal: Wal, timelines: Timelines, time_left_s: Callable[[], float]
    ) -> None:
        """`time_left_s` returns the time until the cluster ends the action."""
        self._server, self._queries, self._wal, self._timelines = server, queries, wal, timelines
        self._time_left_s = time_left_s

    def find_fork(self, node: str, primary: Position) -> Switch | None:
        """Return the primary's promotion beyond which the local files have WAL, or None if the server can follow."""
        control = self._server.control()
        if primary.end_of(self._timelines.of_files(self._wal.newest_timeline())) is None:
            raise foreign_data_error(node)
        for fork in possible_forks(primary, control.checkpoint_timeline):
            if (control.checkpoint_timeline, control.checkpoint_lsn) >= (fork.timeline, fork.lsn):
                return fork
            if self._wal.has_record(fork.timeline, fork.lsn, control):
                return fork
        return None

    def rewind(self, node: str, fork_lsn: int) -> None:
        """Stop the diverged server and rewind it. The WAL from the fork on is kept in a folder beside the data."""
        server = self._server
        self._queries.record_timeline(node)
        if not (self._queries.has_wal(node, fork_lsn) or server.configured("restore_command")):
            raise Error(f"the server is not rewound, because {node} has removed WAL that it would need then", COPY)
        server.stop()
        self._wal.end_archiving()  # pg_rewind rewrites files that it may be reading.
        self._write_checkpoint()
        command = ("pg_rewind", "--target-pgdata", str(server.data), "--source-server", server.connection(node))
        with self._own_files_aside():
            self._check_can_finish(command)
            kept, segment_bytes = diverged_folder(server), server.control().segment_bytes
            self._wal.keep_from(fork_lsn, segment_bytes, kept)
            print(f"rewinding to follow {node}; the WAL that {node} lacks is kept in {kept}", file=sys.stderr)
            with self._unstartable_until_done(), self._wal.kept_for_replay(fork_lsn, segment_bytes):
                self._run(*command)

    @contextlib.contextmanager
    def _own_files_aside(self) -> Iterator[None]:
        """pg_rewind would replace them by the primary's, and fail halfway at one that is read-only."""
        try:
            self._server.set_own_files_aside()
            yield
        finally:
            self._server.put_own_files_back()

    @contextlib.contextmanager
    def _unstartable_until_done(self) -> Iterator[None]:
        """An interrupted pg_rewind leaves the data inconsistent, so the marker stays after any failure."""
        server = self._server
        server.write(rewind_marker(server), "")
        yield
        server.write(server.standby_signal, "")
        server.remove(rewind_marker(server))

    def _check_can_finish(self, command: tuple[str, ...]) -> None:
        """Raise Error if the rewind would fail halfway. Its dry run reads all, but writes nothing."""
        server = self._server
        if cause := server.unwritable_disk():
            raise Error(f"the server is not rewound, because {cause}")
        if file := server.find_unwritable_file():
            raise Error(f"the server is not rewound, because postgres cannot write {file}", "change its owner or mode")
        began = server.clock.now()
        self._run(*command, "--dry-run")
        if self._time_left_s() < server.clock.now() - began:
            raise Error("the server is not rewound, because that would not end in time", "raise the timeout of start")

    def _run(self, *command: str) -> None:
        try:
            self._server.run(*command)
        except Error as error:
            raise Error(error.text, COPY) from error

    def _write_checkpoint(self) -> None:
        """Replay all WAL of the stopped server and end it with a checkpoint, without admitting any client.

        pg_rewind takes the timeline and the end of the WAL from the control file. The first checkpoint after a
        promotion takes minutes, and a replica cannot write its own. No other server has the added WAL, so this is only
        for a server that has diverged already. The checkpoint must remove no WAL, because pg_rewind reads that back to
        the last checkpoint before the fork.
        """
        server = self._server
        server.remove(server.standby_signal)
        try:
            server.run_single_user(archive_mode="off", wal_keep_size=KEEP_ALL_WAL)
        except Error as error:
            raise Error(error.text, COPY) from error
        finally:
            server.write(server.standby_signal, "")
