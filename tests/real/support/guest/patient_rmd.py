# SPDX-License-Identifier: GPL-2.0-or-later
"""An rmd with ten times longer hang deadlines, which workers need in a guest on a busy host.

Workers are forked from rmd's image, so they inherit these changes.
"""

from __future__ import annotations

import socket
import sys

from ha.rmd.daemon import main_cli
from ha.shell import worker as shell_worker
from ha.shell.beats import Beater, BeatTimes

PATIENT = BeatTimes(interval_ms=1_000, warntime_ms=7_000, deadline_ms=10_000)


class PatientBeater(Beater):
    def __init__(self, worker: str, line: socket.socket | None, times: BeatTimes, page: int | None = None) -> None:
        super().__init__(worker, line, PATIENT, page)


if __name__ == "__main__":
    vars(shell_worker)[Beater.__name__] = PatientBeater
    sys.exit(main_cli())
