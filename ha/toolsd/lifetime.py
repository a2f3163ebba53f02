# SPDX-License-Identifier: GPL-2.0-or-later
"""The beginning and the end of a toolsd process: loading the commands, and exiting when no call has come for long."""

from __future__ import annotations

import signal
from collections import deque
from pathlib import Path

from ha.rmd.io import image
from ha.shell import Loop
from ha.toolsd import preload
from ha.toolsd.idle import IdleTimeout

LAST_CALL = "toolsd.last-call"
"""The file in the run directory that passes the time of the last call to the next toolsd."""


class Lifetime:
    """A shell adapter that takes no requests from the core. Only a toolsd that rmd starts `on_demand` exits."""

    requests: tuple[type, ...] = ()

    def __init__(self, *, on_demand: bool) -> None:
        self._on_demand = on_demand
        self._steps = deque(preload.steps())
        self._is_loaded = False

    def open(self, loop: Loop) -> None:
        self._loop = loop
        self._record = loop.root.run_dir / LAST_CALL
        self._timeout = IdleTimeout(_read_instant(self._record), loop.now())
        loop.call_at(loop.now() + 1, self._load_next)
        if self._on_demand:
            self._exit_if_idle()

    def execute(self, operation: str, request: object) -> None:
        raise AssertionError(f"toolsd was asked for {request!r}")

    def close(self) -> None:
        try:
            self._record.write_text(str(self._timeout.last_call), encoding="ascii")
        except OSError as error:
            self._loop.note("warning", f"cannot write {self._record}: {error.strerror}; toolsd may exit between calls")

    def admit_call(self) -> bool:
        """Record a call, and return True if the commands are loaded, so that it can be served."""
        self._timeout.on_call(self._loop.now())
        return self._is_loaded

    def _load_next(self) -> None:
        if not image.is_current():
            self._loop.note("info", "the installed code has changed: commands run without toolsd until rmd --reload")
        elif self._steps:
            self._steps.popleft()()
            self._loop.call_at(self._loop.now() + 1, self._load_next)
        else:
            self._is_loaded = True

    def _exit_if_idle(self) -> None:
        if self._loop.now() < self._timeout.exit_at:
            self._loop.call_at(self._timeout.exit_at, self._exit_if_idle)
        else:
            signal.raise_signal(signal.SIGTERM)  # the shell's clean shutdown; calls in progress continue


def _read_instant(path: Path) -> int | None:
    """Return the number in the file, or None if the file is missing or damaged."""
    try:
        return int(path.read_bytes())
    except (OSError, ValueError):
        return None
