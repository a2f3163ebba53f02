# SPDX-License-Identifier: GPL-2.0-or-later
"""Keeps pg_wal a link to the same folder when the data is replaced.

That folder may be a mount point, so only its contents move. All functions but the first three need the privileges of
the data's owner.
"""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from ha.lib import whole_file
from ha.postgresql.server import Server

INCOMING = "heartbeat-copy"
"""The subfolder that takes the WAL of a new copy, while the former server may still run."""
OUTGOING = "heartbeat-old-"
"""Begins the name of the subfolder in which the former WAL waits for its move to the former data."""


def linked(data: Path) -> Path | None:
    """Return the folder to which pg_wal is a link, if that is outside the data."""
    target = (data / "pg_wal").resolve()
    return target if target.is_dir() and not target.is_relative_to(data) else None


def choose(server: Server, of_source: str) -> Path | None:
    """Return the folder for the WAL of a new copy: the one that this node uses, or else the source's, if possible."""
    if own := linked(server.data):
        return own
    return Path(of_source) if of_source and is_available(server, Path(of_source)) else None


def is_available(server: Server, folder: Path) -> bool:
    """Return True if the folder is empty and the owner can write to it, or if the owner can create it."""
    existing = next(each for each in (folder, *folder.parents) if each.exists())
    with server.as_owner():
        if not (existing.is_dir() and os.access(existing, os.R_OK | os.W_OK | os.X_OK, effective_ids=True)):
            return False
        return existing != folder or not contents(folder)


def contents(folder: Path) -> list[Path]:
    others = ("lost+found", INCOMING)
    return [each for each in folder.iterdir() if each.name not in others and not each.name.startswith(OUTGOING)]


def set_aside(folder: Path, old_data: Path) -> None:
    """Free the folder at once, by moving the former data's WAL to a subfolder."""
    aside = folder / f"{OUTGOING}{old_data.name}"
    aside.mkdir(mode=0o700)
    _move_contents(folder, aside)
    _link(old_data, aside)


def move_in(folder: Path, data: Path) -> None:
    """Move the WAL of this data into the folder, and make pg_wal a link to that."""
    former = (data / "pg_wal").resolve()
    _move_contents(former, folder)
    former.rmdir()
    _link(data, folder)


def move_out(old_data: Path) -> None:
    """Move the WAL that was set aside into the former data's folder, so that the operator can delete them together."""
    link, staged = old_data / "pg_wal", old_data / "pg_wal.new"
    aside = link.resolve()
    try:
        shutil.copytree(aside, staged)
    except BaseException:
        shutil.rmtree(staged, ignore_errors=True)
        raise
    os.sync()
    link.unlink()
    staged.rename(link)
    shutil.rmtree(aside)


def remove(path: Path) -> None:
    """Delete a file or a folder, if it exists."""
    if path.is_dir() and not path.is_symlink():
        shutil.rmtree(path)
    else:
        path.unlink(missing_ok=True)


def _move_contents(origin: Path, folder: Path) -> None:
    for each in contents(origin):
        shutil.move(each, folder / each.name)
    whole_file.sync_folder(folder)


def _link(data: Path, folder: Path) -> None:
    (data / "pg_wal").unlink(missing_ok=True)
    (data / "pg_wal").symlink_to(folder)
    whole_file.sync_folder(data)
