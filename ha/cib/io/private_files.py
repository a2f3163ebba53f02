# SPDX-License-Identifier: GPL-2.0-or-later
"""Closes the node's state and logs to group haclient while ACLs are enabled.

Problem. Members of haclient may read scheduler inputs and logs, but a file cannot be filtered by ACLs.

Rule. While ACLs are enabled, the state and log directories have no permissions for group and others. That covers every
file in them, also those of agents and of earlier releases. Logs that are configured elsewhere are closed one by one.
When ACLs are disabled, each gets back the permissions that it had.
"""

from __future__ import annotations

import contextlib
import glob
import os
import stat
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path

import msgspec

from ha.cib.io.users import whole_cib_readers
from ha.cib.language.parse import parse_own
from ha.cib.model.acl import User, acls_apply_to
from ha.cib.model.sections import SECTIONS
from ha.ipc import restrictions
from ha.ipc.restrictions import Readers, Restrictions
from ha.lib import whole_file
from ha.lib.directives import ConfigError
from ha.logd.io.settings import read_settings
from ha.root import Root

NOT_OWNER = stat.S_IRWXG | stat.S_IRWXO
_SECTION_TAGS = tuple(f"<{name}".encode() for name in SECTIONS)


def acl_text(parts: Sequence[bytes]) -> bytes:
    """Return a CIB with only the sections that decide about ACLs, from the parts of a snapshot."""
    sections = b"".join(part for part in parts if part.startswith((b"<crm_config", b"<acls")))
    if b" id-ref=" in sections:  # it may refer to any other section
        sections = b"".join(part for part in parts if part.startswith(_SECTION_TAGS))
    return b"<cib><configuration>" + sections + b"</configuration></cib>"


def readers_of(xml: bytes) -> Readers | None:
    """Return who may read the whole of this CIB, or None if its ACLs are disabled."""
    if b"enable-acl" not in xml or not acls_apply_to(cib := parse_own(xml), User()):
        return None
    return whole_cib_readers(cib)


class PrivateFiles:
    def __init__(self, root: Root) -> None:
        self._root = root

    def apply(self, readers: Readers | None) -> None:
        """Close the files, or open them again if `readers` is None. It blocks, and raises OSError."""
        before = restrictions.load(self._root)
        if readers is not None:
            self._close(readers, before)
        elif before is not None:
            self._open(before)

    def _close(self, readers: Readers, before: Restrictions | None) -> None:
        folders = (self._root.state_dir, self._root.log_dir)
        places = [*folders, *(log for log in _log_files(self._root) if self._root.log_dir not in log.parents)]
        removed = dict(before.removed_modes) if before is not None else {}
        for place in places:
            with contextlib.suppress(FileNotFoundError):
                removed[str(place)] = place.stat().st_mode & NOT_OWNER or removed.get(str(place), 0)
        try:
            if (record := Restrictions(readers, removed)) != before:
                whole_file.replace(restrictions.path_of(self._root), msgspec.json.encode(record))
        finally:  # a full disk does not prevent this
            for place in places:
                _change_modes(place, lambda mode: mode & ~NOT_OWNER)

    def _open(self, before: Restrictions) -> None:
        for place, bits in before.removed_modes.items():
            _change_modes(Path(place), (bits & NOT_OWNER).__or__)
        restrictions.path_of(self._root).unlink()


def _log_files(root: Root) -> list[Path]:
    """Return the files to which logd writes. There are none while its settings are invalid: it does not start then."""
    try:
        settings = read_settings(root)
    except ConfigError:
        return []
    return [root.path(name) for name in (settings.logfile, settings.debugfile) if name]


def _change_modes(place: Path, change: Callable[[int], int]) -> None:
    for path in _covered_by(place):
        with contextlib.suppress(FileNotFoundError):  # logrotate has removed it
            mode = stat.S_IMODE(path.stat().st_mode)
            if change(mode) != mode:
                path.chmod(change(mode))


def _covered_by(place: Path) -> Iterator[Path]:
    """Yield a folder, or a log and its rotated copies. Devices and the logs of other users are left alone."""
    if place.is_dir():
        yield place
        return
    for path in (place, *place.parent.glob(f"{glob.escape(place.name)}[.-][0-9]*")):
        with contextlib.suppress(FileNotFoundError):
            if path.is_file() and path.stat().st_uid == os.geteuid():
                yield path
