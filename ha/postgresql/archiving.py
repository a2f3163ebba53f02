# SPDX-License-Identifier: GPL-2.0-or-later
"""Archives the WAL files that a former primary has kept. The agent starts this program in the background.

PostgreSQL's archiver runs only on a primary, and a switchover does not wait for it. So this program calls the server's
archive_command in the same way: as the owner, in the data's folder, and with the server's environment and log.
"""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import TextIO

from ha.postgresql.server import Server
from ha.postgresql.wal import Wal

FILE_LIMIT_S = 300
MOST_FAILURES = 3
"""A command may refuse one file for good, because the archive has it already. More failures end a run."""


def command_for(template: str, path: str) -> str:
    """Replace the placeholders of an archive_command."""
    values = {"%%": "%", "%p": path, "%f": Path(path).name}
    return re.sub("%[%pf]", lambda match: values[match[0]], template)


def archive_kept_files(server: Server, limit_s: float = FILE_LIMIT_S) -> None:
    """Offer the files to the archive, oldest first, and delete each that it has taken. A later monitor retries."""
    wal = Wal(server)
    if not (template := wal.archive_command()):
        return
    environment = server.surroundings().environment | {"PGDATA": str(server.data)}  # pg_ctl adds that for the server.
    segment_bytes, failures = server.control().segment_bytes, 0
    with wal.lock_unarchived() as is_locked:
        if not is_locked:
            return
        with server.as_owner():
            log = server.log.open("a", buffering=1)
        with log:
            for file in server.unarchived_files():
                if not wal.is_intact(file, segment_bytes):
                    print(f"Heartbeat's agent: {file} is damaged; delete it, and make a new backup", file=log)
                    continue
                command = command_for(template, os.path.relpath(file, server.data))
                with _announced(server, file):
                    is_archived = _run(server, command, environment, log, limit_s)
                if is_archived:
                    server.remove(file)
                    continue
                print(f"Heartbeat's agent: archive_command has failed for {file}", file=log)
                failures += 1
                if failures == MOST_FAILURES:
                    return


@contextlib.contextmanager
def _announced(server: Server, kept_file: Path) -> Iterator[None]:
    """Give a kept file a status as in pg_wal, from which pgBackRest's asynchronous mode takes its work."""
    status = kept_file.parent / "archive_status" / f"{kept_file.name}.ready"
    with server.as_owner():
        status.parent.mkdir(mode=0o700, exist_ok=True)
        status.touch(0o600)
    try:
        yield
    finally:
        with server.as_owner():
            shutil.rmtree(status.parent)


def _run(server: Server, command: str, environment: dict[str, str], log: TextIO, limit_s: float) -> bool:
    process = subprocess.Popen(
        ["/bin/sh", "-c", command],
        cwd=server.data,
        env=environment,
        stdout=log,
        stderr=log,
        process_group=0,
        umask=0o077,
        **server.credentials(),
    )
    try:
        return process.wait(limit_s) == 0
    except subprocess.TimeoutExpired:
        os.killpg(process.pid, signal.SIGKILL)
        process.wait()
        return False


if __name__ == "__main__":
    archive_kept_files(Server(sys.argv[1]))
