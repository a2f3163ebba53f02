# SPDX-License-Identifier: GPL-2.0-or-later
"""What a node was like before the set-up, and the way back to that."""

from __future__ import annotations

import contextlib
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path

from msgspec import Struct

from ha.lib import whole_file
from ha.lib.errors import Error
from ha.postgresql import wal_folder
from ha.postgresql.cluster import run_tool
from ha.postgresql.copying import markers
from ha.postgresql.server import ROLE, Server

ACCESS = f"host replication,postgres {ROLE} samenet scram-sha-256\n".encode()
INTERRUPTS = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)


class File(Struct, frozen=True):
    content: bytes
    mode: int


class Before(Struct):
    files: dict[str, File | None]
    """The files that the set-up replaces or deletes. None stands for one that did not exist."""
    had_access_rule: bool
    was_running: bool
    was_unit_active: bool
    was_unit_enabled: bool
    """The unit itself was enabled, so that it started at boot whatever start.conf had."""
    data_inode: int | None
    wal_folder: str
    needs_restart: bool = False
    """The set-up has begun to stop the server."""


def settings_file(server: Server) -> Path:
    return server.config / "conf.d/00-heartbeat.conf"


def read_file(server: Server, path: Path) -> File | None:
    """Return a file's bytes, because the comments in it can have any encoding."""
    with server.as_owner():
        return File(path.read_bytes(), path.stat().st_mode & 0o777) if whole_file.exists(path) else None


def write_file(server: Server, path: Path, file: File | None) -> None:
    if file == read_file(server, path):
        return
    with server.as_owner():
        if file is None:
            path.unlink()
        else:
            whole_file.replace(path, file.content, mode=file.mode)


def systemctl(server: Server, verb: str) -> None:
    run_tool(Path("/bin"), "systemctl", verb, _unit(server))


def has_systemd() -> bool:
    return Path("/run/systemd/system").exists()


def _unit(server: Server) -> str:
    return f"postgresql@{server.name.replace('/', '-')}"


def _unit_state(server: Server, question: str) -> str:
    """Return systemd's answer. Its exit code only repeats that."""
    if not has_systemd():
        return ""
    command = ["/bin/systemctl", question, _unit(server)]
    return subprocess.run(command, capture_output=True, text=True, check=False).stdout.strip()


def record(server: Server) -> Before:
    paths = [server.password_file, settings_file(server), server.config / "start.conf", server.role_file]
    was_running = bool(server.pid())
    return Before(
        files={str(path): read_file(server, path) for path in [*paths, *markers(server)]},
        had_access_rule=ROLE in server.read(server.config / "pg_hba.conf"),
        was_running=was_running,
        was_unit_active=was_running and _unit_state(server, "is-active") == "active",
        was_unit_enabled=_unit_state(server, "is-enabled") == "enabled",
        data_inode=inode(server.data),
        wal_folder=str(wal_folder.linked(server.data) or ""),
    )


def inode(path: Path) -> int | None:
    return path.stat().st_ino if path.exists() else None


def restore_settings(server: Server, before: Before) -> None:
    """Put the configuration back. pg_hba.conf keeps any change that its administrator has made meanwhile."""
    for path, file in before.files.items():
        write_file(server, Path(path), file)
    rules = server.config / "pg_hba.conf"
    if not before.had_access_rule and (current := read_file(server, rules)):
        write_file(server, rules, File(current.content.replace(ACCESS, b""), current.mode))
    if before.was_unit_enabled:
        systemctl(server, "enable")


def restore_data(server: Server, before: Before, old: Path, wal: Path | None, tablespaces: list[str]) -> None:
    """Delete the new copy, and put the former data back from `old`. The tablespaces' folders were empty before."""
    with server.as_owner():
        is_replaced = inode(server.data) != before.data_inode or not server.data.exists()
        wal_folder.remove(server.beside_data("copy"))
        for folder in tablespaces:
            for each in Path(folder).glob(f"PG_{server.name.partition('/')[0]}_*"):
                wal_folder.remove(each)
        if wal is not None:
            wal_folder.remove(wal / wal_folder.INCOMING)
        if not is_replaced:
            return
        wal_folder.remove(server.data)
        if wal is not None and wal.exists() and wal_folder.linked(old) != wal:
            for each in wal_folder.contents(wal):
                wal_folder.remove(each)
            if before.wal_folder:
                wal_folder.move_in(wal, old)
        if old.exists():
            old.rename(server.data)
        whole_file.sync_folder(server.data.parent)


def resume(server: Server, before: Before) -> None:
    """Let the server run with its former settings, in the way that it was started, or stop it if it did not run."""
    if not before.was_running:
        server.stop()
    elif server.pid() and not before.needs_restart:
        server.reload()
    else:
        restart(server, before)


def restart(server: Server, before: Before) -> None:
    """Restart the server as Debian does. Under its unit, it does not depend on this process or its session."""
    before.needs_restart = True
    if before.was_unit_active:
        systemctl(server, "stop")
        server.stop()
        systemctl(server, "start")
    else:
        server.stop()
        run_tool(Path("/usr/bin"), "pg_ctlcluster", "--skip-systemctl-redirect", *server.name.split("/"), "start")
    if not server.pid():  # The unit ignores a failure.
        raise Error("the server does not start", f"see {server.log}")


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Ignore interrupts, so that a second Ctrl-C does not leave the server stopped."""
    handlers = {number: signal.signal(number, signal.SIG_IGN) for number in INTERRUPTS}
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
