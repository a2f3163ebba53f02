# SPDX-License-Identifier: GPL-2.0-or-later
"""Notices changes of the local files on which the configuration check depends, without reading any."""

from __future__ import annotations

import os
import zlib

from ha.client.source import dlm
from ha.client.source.command_names import ANCHOR, DAEMON_FOLDER, OTHER_FOLDERS, SBIN
from ha.lib.environment.files import OWN_FILES, PACEMAKER_FILES, SBD_FILES
from ha.lib.unit_guards import LIFT_STAMP
from ha.lrm.model.units import UNIT_DIRECTORIES
from ha.root import Root
from ha.runner.places import AgentPlaces

WITH_ENTRIES = ("/etc/ha.d", "/etc/ha.d/check.d", "/etc/ha.d/supervisor.d", "/etc/corosync", "/etc/pacemaker")
"""The folders in which any change of a file counts."""
ALONE = (
    *(each for each in UNIT_DIRECTORIES if not each.startswith("/run/")),  # there, lrmd writes drop-ins
    "/etc/systemd/system/multi-user.target.wants", "/etc/rc2.d", "/usr/local/bin", "/usr/local/sbin",
    ANCHOR, SBIN, DAEMON_FOLDER, *OTHER_FOLDERS, *OWN_FILES, *PACEMAKER_FILES, *SBD_FILES, dlm.CONF, LIFT_STAMP,
)  # fmt: skip
"""Files, and the folders in which only an added, removed or replaced entry counts."""


class WatchedFiles:
    """The watched paths of one node. They are kept as strings, because toolsd takes a stamp every few seconds."""

    def __init__(self, root: Root) -> None:
        places = AgentPlaces.choose(root)
        self._with_entries = [str(each) for each in (*map(root.path, WITH_ENTRIES), *places.ocf)]
        self._alone = [str(each) for each in (*map(root.path, ALONE), *places.heartbeat, *places.lsb, *places.fence)]

    def stamp(self) -> str:
        """Return a value that changes when one of the files does."""
        entries = [f"{folder}/{name}" for folder in self._with_entries for name in _names_in(folder)]
        return f"{zlib.crc32(repr([_change_of(path) for path in (*entries, *self._alone)]).encode()):08x}"


def _names_in(folder: str) -> list[str]:
    try:
        return sorted(os.listdir(folder))
    except OSError:
        return []  # the check reports a folder that it needs


def _change_of(path: str) -> tuple[int, int]:
    try:
        status = os.stat(path)
    except OSError as error:
        return 0, error.errno or 0
    return status.st_ino, status.st_ctime_ns
