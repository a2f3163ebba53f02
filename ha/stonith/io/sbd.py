# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks for the local sbd daemon, in a thread."""

from __future__ import annotations

from ha.root import Root
from ha.saved_text import ConfigError
from ha.sbd.settings import read_sbd_settings
from ha.sbd.watchers import watched_among
from ha.shell.loop import Loop
from ha.stonith.model.sbd import FindSbdWatchers, SbdWatchers


class SbdAdapter:
    requests: tuple[type, ...] = (FindSbdWatchers,)

    def __init__(self, root: Root) -> None:
        self._root = root

    def open(self, loop: Loop) -> None:
        self._loop = loop

    def close(self) -> None:
        """Do nothing: the adapter holds nothing open."""

    def execute(self, operation: str, request: object) -> None:
        assert isinstance(request, FindSbdWatchers), request
        self._loop.in_thread(operation, self._find, request)

    def _find(self, request: FindSbdWatchers) -> SbdWatchers:
        configured = self._configured_disks() if request.with_configured else ()
        return SbdWatchers(watched_among((*request.disks, *configured)), configured)

    def _configured_disks(self) -> tuple[str, ...]:
        try:
            settings = read_sbd_settings(self._root)
        except ConfigError as error:
            raise OSError(str(error)) from error
        return settings.disks if settings else ()
