# SPDX-License-Identifier: GPL-2.0-or-later
"""A playground's mgmtd, a child of the hub. It is apart from `web`, whose imports would slow the hub's start."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from pathlib import Path

from ha.playground.layout import Layout
from ha.rmd.io import mgmtd


def announcement_file(place: Layout) -> Path:
    """Return the file with mgmtd's standard output: one line that ends with its URL."""
    return Path(place.folder) / "web.out"


def log_file(place: Layout) -> Path:
    return Path(place.folder) / "web.log"


class WebServer:
    """Starts and stops the playground's mgmtd. The hub owns this object."""

    def __init__(self, place: Layout) -> None:
        self._place = place
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def is_running(self) -> bool:
        return self._process is not None and self._process.poll() is None

    def start(self) -> None:
        """Start mgmtd on a free port of the loopback interface, unless it runs. Raises OSError."""
        if self.is_running:
            return
        place = self._place
        command = mgmtd.command(place.root(place.nodes[0]), "--playground", place.folder, "--listen", "127.0.0.1:0")
        with announcement_file(place).open("wb") as output, log_file(place).open("ab") as log:
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=log, start_new_session=True
            )

    def stop(self) -> None:
        """Kill mgmtd and its children."""
        if self._process is not None and self.is_running:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()
