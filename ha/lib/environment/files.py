# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads and merges a node's environment files. A later file overrides an earlier one.

A file that cannot be read is skipped and reported, as systemd does for Pacemaker: agents must still be able to stop.
"""

from __future__ import annotations

import os
import re
from pathlib import Path

from msgspec import Struct

from ha.lib.environment.syntax import Assignment, Parsed, parse
from ha.lib.saved_text import ConfigError, decoded_with_raw_bytes
from ha.root import Root

PACEMAKER_FILES = ("/etc/sysconfig/pacemaker", "/etc/default/pacemaker")
SBD_FILES = ("/etc/default/sbd", "/etc/sysconfig/sbd")
"""sbd has one file, so only the first of these that exists is read."""
OWN_FILES = ("/etc/sysconfig/heartbeat", "/etc/default/heartbeat")
MAX_FILE_BYTES = 128 * 1024 - 1
"""Linux starts no program with a longer variable (MAX_ARG_STRLEN in execve(2))."""

_RESERVED = re.compile(
    r"OCF_(?!TRACE_).*|CRM_.*|CIB_.*|LC_ALL|NOTIFY_SOCKET|PCMK_service|(HA|PCMK)_((cluster|quorum)_type|mcp)"
    r"|HA_(ROOT|PYTHON|CURHOST|SBIN_DIR|RSCTMP|LOGFILE|PIDFILE|RESOURCE)"
)


class NodeEnvironment(Struct, frozen=True):
    """The merged content of the files."""

    assignments: dict[str, Assignment]
    """The assignment that is in effect, by the name of its variable."""
    mistakes: tuple[str, ...]
    unreadable: tuple[ConfigError, ...]
    """One error for each file that was skipped."""

    @property
    def variables(self) -> dict[str, str]:
        """The variables that agents get."""
        return {name: each.value for name, each in self.assignments.items() if not is_reserved(name)}

    @property
    def problems(self) -> tuple[str, ...]:
        """The sentences for the log."""
        return (*(f"{error}; its variables are not set" for error in self.unreadable), *self.mistakes)


def is_reserved(name: str) -> bool:
    """Return True if the cluster sets this variable, or if it would redirect the commands that an agent calls."""
    return _RESERVED.fullmatch(name) is not None


def read_environment(root: Root) -> NodeEnvironment:
    """Return what the node's files set."""
    sbd = sbd_file(root)
    assignments: dict[str, Assignment] = {}
    mistakes: list[str] = []
    unreadable = []
    for path in (*map(root.path, PACEMAKER_FILES), *([sbd] if sbd else []), *map(root.path, OWN_FILES)):
        try:
            parsed = read_file(path)
        except ConfigError as error:
            unreadable.append(error)
            continue
        assignments.update((each.name, each) for each in parsed.assignments)
        mistakes += parsed.mistakes
    return NodeEnvironment(assignments, tuple(mistakes), tuple(unreadable))


def own_file(root: Root) -> str:
    """Return the path of the file in which an operator should set a variable, since it overrides the others."""
    return next((path for path in reversed(OWN_FILES) if os.path.exists(root.path(path))), OWN_FILES[-1])


def sbd_file(root: Root) -> Path | None:
    """Return sbd's file, or None if there is none."""
    return next(filter(os.path.exists, map(root.path, SBD_FILES)), None)


def read_file(path: Path) -> Parsed:
    """Return the content of one file. An absent file is empty. Raises ConfigError."""
    try:
        with path.open("rb") as file:
            data = file.read(MAX_FILE_BYTES + 1)
    except (FileNotFoundError, NotADirectoryError):
        return Parsed()
    except OSError as error:
        raise ConfigError(f"{path}: {error.strerror}") from error
    return parse_file(data, str(path))


def parse_file(data: bytes, path: str) -> Parsed:
    """Return what the file at `path` sets if it has this content. Raises ConfigError.

    Only our own files may have a shell's forms. systemd reads the others too, and we must see the values that it sees.
    """
    text = decoded_with_raw_bytes(data, path, MAX_FILE_BYTES)
    return parse(text, path, with_shell_forms=path.endswith(OWN_FILES))
