# SPDX-License-Identifier: GPL-2.0-or-later
"""The executables that a resource's check may name. They run as root, and users other than root can choose the name."""

from __future__ import annotations

import os
import shutil
import stat
from pathlib import Path

from ha.root import Root

SYSTEM_FOLDERS = ("/bin/", "/sbin/", "/usr/")
"""An interpreter elsewhere may be on a file system that is mounted only where the resource runs."""
_FIRST_LINE_BYTES = 256


class CommandError(Exception):
    """A check's command is missing, cannot run, or must not be run."""


def find_command(root: Root, name: str, search_path: str = "") -> Path:
    """Return the path of the command with this valid name. Raises CommandError if it cannot run.

    Only root may be able to change it. A node with its own root directory also trusts the user who runs it.
    `search_path` is the PATH that the command will get, if that is known.
    """
    assert "/" not in name
    path = root.config_dir / "check.d" / name
    try:
        file, folder = path.lstat(), path.parent.stat()
    except OSError as error:
        raise CommandError(f"{path}: {error.strerror}") from error
    if stat.S_ISLNK(file.st_mode):
        raise CommandError(f"{path} is a symbolic link")
    if not stat.S_ISREG(file.st_mode):
        raise CommandError(f"{path} is not an executable file")
    if not file.st_mode & stat.S_IXUSR:
        raise CommandError(f"{path} is not an executable file: it lacks the x bit")
    for place, status in ((path, file), (path.parent, folder)):
        if status.st_uid != 0 and not (root.prefix and status.st_uid == os.geteuid()):
            raise CommandError(f"{place} does not belong to root")
        if status.st_mode & (stat.S_IWGRP | stat.S_IWOTH):
            raise CommandError(f"{place} is writable by its group or by others")
    if obstacle := script_obstacle(path, search_path):
        raise CommandError(f"{path} {obstacle}")
    return path


def script_obstacle(path: Path, search_path: str = "", *, has_failed: bool = False) -> str:
    """Return why the first line of an executable keeps it from running, or "". The text continues the file's name.

    With `has_failed`, the kernel has refused to execute it, so a cause is also named that is not certain by itself.
    """
    try:
        with path.open("rb") as stream:
            line = stream.readline(_FIRST_LINE_BYTES)
    except OSError:
        return ""  # this user may not read it, which does not keep lrmd from running it
    if line.startswith(b"\xef\xbb\xbf#!"):
        return "begins with a byte order mark, which hides its #! line"
    if not line.startswith(b"#!"):
        is_text = line.isascii() and b"\0" not in line
        return "does not begin with a line such as #!/bin/sh" if is_text else ""
    interpreter, _, argument = os.fsdecode(line[2:]).replace("\t", " ").strip(" \n").partition(" ")
    is_searched = interpreter.endswith("/env") and not {" ", "-", "="} & {*argument.strip(" ")}
    program = argument.strip(" ") if is_searched else ""
    if interpreter.endswith("\r") or program.endswith("\r") or (interpreter.endswith("sh") and "\r" in argument):
        return "has Windows line ends (CRLF)"
    is_certain = has_failed or interpreter.startswith(SYSTEM_FOLDERS) or not interpreter.startswith("/")
    if is_certain and not os.path.isfile(os.path.join("/", interpreter)):
        return f"needs the interpreter {interpreter!r}, which does not exist"
    if program and search_path and shutil.which(program, path=search_path) is None:
        return f"needs the interpreter {program!r}, which is not in the PATH of agents"
    return ""
