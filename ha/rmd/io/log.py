# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's log: every line goes to rmd.log through supervisor's logger, and to the node's journal."""

from __future__ import annotations

from supervisor.loggers import Logger

from ha.ipc.journal import Journal
from ha.log_events import LogEvent
from ha.machine import Note
from ha.rmd.io import clock


class Log:
    """Writes log lines without blocking."""

    def __init__(self, logger: Logger, journal: Journal) -> None:
        self.file_only = logger
        """For lines that do not belong in the journal."""
        self._journal = journal

    def info(self, text: str, event: LogEvent | None = None) -> None:
        self.file_only.info(text)
        self._journal.write("info", text, clock.now(), event)

    def warn(self, text: str, event: LogEvent | None = None) -> None:
        self.file_only.warn(text)
        self._journal.write("warning", text, clock.now(), event)

    def error(self, text: str, event: LogEvent | None = None) -> None:
        self.file_only.error(text)
        self._journal.write("error", text, clock.now(), event)

    def critical(self, text: str, event: LogEvent | None = None) -> None:
        self.file_only.critical(text)
        self._journal.write("critical", text, clock.now(), event)

    def write(self, note: Note) -> None:
        """Log a core's note. supervisor has no level "notice", so that becomes "info"."""
        log = {"warning": self.warn, "error": self.error, "critical": self.critical}.get(note.level, self.info)
        log(note.text, note.event)

    def flush(self) -> None:
        self._journal.flush()
