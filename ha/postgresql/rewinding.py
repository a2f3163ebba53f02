# SPDX-License-Identifier: GPL-2.0-or-later
"""Undoes the WAL that a server has and the primary lacks. It works on the files, so the server need not answer."""

from __future__ import annotations

import sys
import time
from pathlib import Path

from ha.lib.errors import Error
from ha.postgresql.positions import Position, Switch, possible_forks
from ha.postgresql.queries import Queries
from ha.postgresql.server import Server
from ha.postgresql.timelines import Timelines
from ha.postgresql.wal import Wal

COPY = "to replace its data, run on that node: ha-postgresql copy"


def rewind_marker(server: Server) -> Path:
    """Return the file that exists while a rewind has left the data inconsistent."""
    return server.beside_data("rewinding")


def timestamp() -> str:
    return time.strftime("%Y%m%d-%H%M%S")


def foreign_data_error(node: str) -> Error:
    return Error(f"the data is not from the history of the primary on {node}", COPY)


class Rewinder:
    def __init__(self, server: Server, queries: Queries, wal: Wal, timelines: Timelines) -> None:
        self._server, self._queries, self._wal, self._timelines = server, queries, wal, timelines

    def find_fork(self, node: str, primary: Position) -> Switch | None:
        """Return the primary's promotion beyond which the local files have WAL, or None if the server can follow."""
        control, timeline = self._server.control(), self._wal.newest_timeline()
        files = Position(control.system, self._timelines.history(timeline), timeline, 0, 0, is_primary=False)
        if primary.end_of(files) is None:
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
        self._queries.checkpoint(node=node)  # pg_rewind reads the control file, which only a checkpoint updates.
        server.stop()
        rewind = ("pg_rewind", "--target-pgdata", str(server.data), "--source-server", server.connection(node))
        try:
            self._write_checkpoint()
            server.run(*rewind, "--dry-run")
            kept = server.beside_data(f"diverged-{timestamp()}")
            self._wal.keep_from(fork_lsn, server.control().segment_bytes, kept)
            print(f"rewinding to follow {node}; the WAL that {node} lacks is kept in {kept}", file=sys.stderr)
            server.write(rewind_marker(server), "")
            server.run(*rewind)
        except Error as error:
            raise Error(error.text, COPY) from error
        server.write(server.standby_signal, "")
        server.remove(rewind_marker(server))

    def _write_checkpoint(self) -> None:
        """Replay all WAL of the stopped server and end it with a checkpoint, without admitting any client.

        pg_rewind takes the timeline and the end of the WAL from the control file. The first checkpoint after a
        promotion takes minutes, and a replica cannot write its own. No other server has the added WAL, so this is only
        for a server that has diverged already.
        """
        server = self._server
        server.remove(server.standby_signal)
        try:
            server.run("postgres", "--single", "-D", server.config, "-c", "archive_mode=off", "template1")
        finally:
            server.write(server.standby_signal, "")
