# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's log: every line goes to rmd.log through supervisor's logger, and to logd.

Under systemd, that logger also writes to the journal through standard error. This works while logd is down, which is
when rmd's lines matter most. logd does not repeat such a line there.
"""

from __future__ import annotations

import os
from collections.abc import Callable

from supervisor.loggers import LevelsByName, Logger

from ha.ipc.journal import Journal
from ha.lib.log_events import LogEvent, fields_of
from ha.lib.machine import Level, Note
from ha.logd.msg import SEVERITY
from ha.rmd.io import clock, log_files

_LEVELS: dict[int, Level] = {LevelsByName.WARN: "warning", LevelsByName.ERRO: "error", LevelsByName.CRIT: "critical"}
_NOT_FOR_THE_JOURNAL = ("spawned: ", "exited: ", "[worker-ready] ")
"""How these lines begin after their level. Some workers come and go, and a failure has its own line."""


def is_stderr_the_journal() -> bool:
    """Return True if standard error leads to systemd's journal. Source: $JOURNAL_STREAM in systemd.exec(5)."""
    try:
        stderr = os.fstat(2)
    except OSError:
        return False  # it is closed
    return os.environ.get("JOURNAL_STREAM") == f"{stderr.st_dev}:{stderr.st_ino}"


def with_priority(line: str, level: int) -> str:
    """Return a line for standard error. The journal gets it with the priority of supervisor's `level`, or gets ""."""
    if not is_stderr_the_journal():
        return line
    is_routine = line.partition(" ")[2].startswith(_NOT_FOR_THE_JOURNAL)
    return "" if is_routine else f"<{SEVERITY[_LEVELS.get(level, 'info')]}>{line}"


class Log:
    """Writes log lines without blocking."""

    def __init__(self, logger: Logger, journal: Journal) -> None:
        self.file_only = logger
        """For lines that logd does not need."""
        self._journal = journal

    def info(self, text: str, event: LogEvent | None = None) -> None:
        self._log(self.file_only.info, "info", text, event)

    def warn(self, text: str, event: LogEvent | None = None) -> None:
        self._log(self.file_only.warn, "warning", text, event)

    def error(self, text: str, event: LogEvent | None = None) -> None:
        self._log(self.file_only.error, "error", text, event)

    def critical(self, text: str, event: LogEvent | None = None) -> None:
        self._log(self.file_only.critical, "critical", text, event)

    def _log(self, to_logger: Callable[[str], None], level: Level, text: str, event: LogEvent | None) -> None:
        has_journal = is_stderr_the_journal()
        line = f"[{fields_of(event)['name']}] {text}" if has_journal and event else text
        to_logger(line)
        is_in_journal = has_journal and not line.startswith(_NOT_FOR_THE_JOURNAL)
        self._journal.write(level, text, clock.now(), event, is_in_journal=is_in_journal)

    def write(self, note: Note) -> None:
        """Log a core's note. supervisor has no level "notice", so that becomes "info"."""
        log = {"warning": self.warn, "error": self.error, "critical": self.critical}.get(note.level, self.info)
        log(note.text, note.event)

    def flush(self) -> None:
        """Pass the queued lines on. Call this before every wait."""
        log_files.WRITER.flush()
        if problems := log_files.WRITER.take_problems():
            for problem in problems:
                self.warn(problem)
            log_files.WRITER.flush()
        self._journal.flush()
