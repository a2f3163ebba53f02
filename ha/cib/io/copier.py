# SPDX-License-Identifier: GPL-2.0-or-later
"""Copies each published configuration to Pacemaker's folder, in a thread that no write of the cluster waits for."""

from __future__ import annotations

from collections import deque

from ha.cib.io.pacemaker_folder import PacemakerFolder
from ha.cib.model.document import Snapshot
from ha.cib.model.store import PublishCib
from ha.shell.loop import Loop
from ha.shell.threads import Threads

RETRY_MS = 5_000


class Copier:
    """While a copy is being written, only the newest of the following configurations is kept."""

    def __init__(self, folder: PacemakerFolder, loop: Loop) -> None:
        self._folder, self._loop = folder, loop
        self._thread = Threads("cib-copy", 1, loop.call_threadsafe)
        self._newest: Snapshot | None = None
        self._waiting: deque[Snapshot] = deque(maxlen=1)
        self._is_failing = False

    def on_published(self, request: PublishCib) -> None:
        version, last = request.version, self._newest.version if self._newest is not None else None
        if last is None or (last.admin_epoch, last.epoch) != (version.admin_epoch, version.epoch):
            self._newest = Snapshot(version, request.digest, request.parts)
            self._request_copy()

    def _request_copy(self) -> None:
        assert self._newest is not None, "a configuration was published"
        self._waiting.append(self._newest)
        self._thread.run(self._write, self._on_written)

    def _write(self) -> bool:
        """Write the waiting configuration. Return False if an earlier call has taken it."""
        if not self._waiting:
            return False
        self._folder.write(self._waiting.pop().without_status())
        return True

    def _on_written(self, outcome: object) -> None:
        if outcome is True:
            self._is_failing = False
        elif isinstance(outcome, OSError):
            if not self._is_failing:
                text = f"cannot copy the CIB to {self._folder.path}: {outcome}; Pacemaker would start with an old one"
                self._loop.note("warning", text)
            self._is_failing = True
            failed = self._newest
            self._loop.call_at(self._loop.now() + RETRY_MS, lambda: self._retry(failed))

    def _retry(self, failed: Snapshot | None) -> None:
        if self._is_failing and failed is self._newest:
            self._request_copy()

    def close(self, timeout_s: float) -> None:
        self._thread.close(timeout_s)
