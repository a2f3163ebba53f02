# SPDX-License-Identifier: GPL-2.0-or-later
"""The executables that a resource's check may name. They run as root, and users other than root can choose the name."""

from __future__ import annotations

import os
import stat
from pathlib import Path

from ha.root import Root


class CommandError(Exception):
    """A check's command is missing, or must not be run."""


def find_command(root: Root, name: str) -> Path:
    """Return the path of the command with this valid name. Raises CommandError unless only root can change it.

    A node with its own root directory also trusts the user who runs it.
    """
    assert "/" not in name
    path = root.config_dir / "check.d" / name
    try:
        file, folder = path.lstat(), path.parent.stat()
    except OSError as error:
        raise CommandError(f"{path}: {error.strerror}") from error
    if stat.S_ISLNK(file.st_mode):
        raise CommandError(f"{path} is a symbolic link")
    if not stat.S_ISREG(file.st_mode) or not file.st_mode & stat.S_IXUSR:
        raise CommandError(f"{path} is not an executable file")
    for place, status in ((path, file), (path.parent, folder)):
        if status.st_uid != 0 and not (root.prefix and status.st_uid == os.geteuid()):
            raise CommandError(f"{place} does not belong to root")
        if status.st_mode & (stat.S_IWGRP | stat.S_IWOTH):
            raise CommandError(f"{place} is writable by its group or by others")
    return path
