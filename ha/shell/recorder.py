# SPDX-License-Identifier: GPL-2.0-or-later
"""Records the events and effects of a core (`ha.lib.recording`), when HA_RECORD names a directory."""

from __future__ import annotations

import os
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ha.lib import recording
from ha.lib.machine import Effect, Event, Instant

MAX_RECORDING_BYTES = 1024 * 1024 * 1024
"""Recording stops at this size. It is meant for a test or an incident, not for permanent use."""


class Recorder:
    """Writes one file per worker process: NODE-WORKER-PID.recording."""

    def __init__(self, folder: Path, worker: str, node: str, settings: Mapping[str, Any]) -> None:
        folder.mkdir(parents=True, exist_ok=True)
        # The settings include the cluster's keys, so only the owner may read the file.
        path = folder / f"{node}-{worker}-{os.getpid()}.recording"
        self._file = open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600), "wb", buffering=0)  # noqa: SIM115
        self._left = MAX_RECORDING_BYTES
        self._write(recording.frame(recording.Header(worker, node, dict(settings))))

    @classmethod
    def if_wanted(cls, worker: str, node: str, settings: Mapping[str, Any]) -> Recorder | None:
        folder = os.environ.get("HA_RECORD")
        try:
            return cls(Path(folder), worker, node, settings) if folder else None
        except OSError as error:
            print(f"cannot record into {folder}: {error.strerror}", file=sys.stderr)
            return None

    def step(self, now: Instant, event: Event, effects: list[Effect]) -> None:
        self._write(recording.frame(recording.Step(now, event, effects)))

    def _write(self, frame: bytes) -> None:
        self._left -= len(frame)
        if self._left < 0:
            return
        try:
            self._file.write(frame)
        except OSError as error:
            self._left = -1  # a recording that fills the disk must not crash the worker after every restart
            print(f"stopped recording: {error.strerror}", file=sys.stderr)
