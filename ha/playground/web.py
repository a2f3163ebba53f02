# SPDX-License-Identifier: GPL-2.0-or-later
"""The web console of a playground: one mgmtd beside the nodes, as a child of the hub."""

from __future__ import annotations

import contextlib
import os
import signal
import subprocess
from pathlib import Path

from ha.playground import control
from ha.playground.layout import Layout, PlaygroundError
from ha.rmd.io import mgmtd

START_TIMEOUT_S = 60


def _announcement(place: Layout) -> Path:
    """Return the file with mgmtd's standard output: one line that ends with its URL."""
    return Path(place.folder) / "web.out"


def _log(place: Layout) -> Path:
    return Path(place.folder) / "web.log"


class WebServer:
    """The hub's side."""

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
        with _announcement(place).open("wb") as output, _log(place).open("ab") as log:
            self._process = subprocess.Popen(
                command, stdin=subprocess.DEVNULL, stdout=output, stderr=log, start_new_session=True
            )

    def stop(self) -> None:
        """Kill mgmtd and its children."""
        if self._process is not None and self.is_running:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(self._process.pid, signal.SIGKILL)
            self._process.wait()


def serve(place: Layout) -> str:
    """Have the hub run mgmtd, and return its URL. Raises PlaygroundError."""

    def has_announced() -> bool:
        if control.order(place, "web-status") != "on":
            last = "".join(_log(place).read_text(errors="replace").splitlines()[-1:])
            raise PlaygroundError(f"mgmtd has exited: {last} (see {_log(place)})")
        return _announcement(place).read_text().endswith("\n")

    control.order(place, "web")
    control.await_condition(has_announced, START_TIMEOUT_S, f"mgmtd listens; see {_log(place)}")
    return _announcement(place).read_text().splitlines()[0].split()[-1]
