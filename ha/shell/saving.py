# SPDX-License-Identifier: GPL-2.0-or-later
"""The rule for Persist and Keep on a disk that may fail, hang or be slow. The simulator runs it too.

Problem. Later effects wait for a Persist. If they waited for a failed disk, the worker would fall silent while its node
still runs resources.

Rule. Later effects wait for the disk for at most FALLBACK_MS, and not at all after an error. The data is then kept in
the run directory, where the worker's next run finds it, and is written to the disk as soon as that works. So it always
survives a crash of the worker, but may be lost with the power. A core that must know asks for a confirmation.

Only if the run directory cannot be written either do the effects wait.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Protocol

from ha.ipc.disks import HANGS, WRITE_TIMEOUT_MS, failure_note, recovery_note
from ha.ipc.log_limits import Trouble
from ha.lib.machine import Finished, Instant, Keep, Note, Persist

FALLBACK_MS = 100
"""Well below every deadtime, so that a restarted heartbeat sends its first packet in time."""
RETRY_MS = 500
"""The delay before a failed write is retried."""


class Storage(Protocol):
    """The files of one worker."""

    def begin_write(self, record: Persist) -> None:
        """Start a write to the disk, which ends in a call of `Saver.on_written`."""

    def stash(self, record: Persist) -> None:
        """Write to the run directory, whose files take precedence at the worker's start. Raises OSError."""

    def unstash(self, record: Persist) -> None:
        """Remove the file of this name from the run directory."""


class Saver:
    """Writes one worker's records, one at a time and each with its newest data.

    After each call, the caller takes the `news`, goes on with its effects unless `is_holding`, and arranges a call of
    `on_deadline`. `stashed` is what an earlier run has left in the run directory.
    """

    def __init__(self, storage: Storage, node: str, folder: str, stashed: Iterable[Persist] = ()) -> None:
        self._storage = storage
        self._node = node
        self._folder = folder
        self._stashed = {record.name: record for record in stashed}
        self._unsaved = dict(self._stashed)
        """The newest records that the disk lacks, in the order in which they are written."""
        self._awaited: Persist | None = None
        self._in_flight: Persist | None = None
        self._confirmations: dict[str, list[str]] = {}
        self._failed: set[str] = set()
        self._fallback_at: Instant | None = None
        self._hung_at: Instant | None = None
        self._retry_at: Instant | None = 0 if self._unsaved else None
        self._trouble, self._stash_trouble = Trouble(), Trouble()
        self._news: list[Note | Finished] = []

    @property
    def is_holding(self) -> bool:
        """True while later effects must wait."""
        return self._awaited is not None

    @property
    def is_writing(self) -> bool:
        """True while the disk lacks a record, and may soon have it."""
        return self.is_holding or (bool(self._unsaved) and not self._failed)

    @property
    def deadline(self) -> Instant | None:
        return min((at for at in (self._fallback_at, self._hung_at, self._retry_at) if at is not None), default=None)

    def take_news(self) -> list[Note | Finished]:
        """Return the lines for the log and the confirmations for the core."""
        news, self._news = self._news, []
        return news

    def save(self, effect: Persist | Keep, now: Instant) -> None:
        assert not self.is_holding
        record = effect if isinstance(effect, Persist) else Persist(effect.name, effect.data, plain=True)
        self._unsaved[record.name] = record
        if record.confirm:
            self._confirmations.setdefault(record.name, []).append(record.confirm)
        if isinstance(effect, Persist):
            self._awaited = record
        if self._stashed:
            self._fall_back(now)
        elif self._fallback_at is None:
            self._fallback_at = now + FALLBACK_MS
        self._write_next(now)

    def on_written(self, error: OSError | None, now: Instant) -> None:
        record, self._in_flight, self._hung_at = self._in_flight, None, None
        assert record is not None, "only a write that has begun can end"
        if error is None:
            self._on_saved(record)
            self._write_next(now)
            return
        self._unsaved[record.name] = self._unsaved.pop(record.name)  # on a full disk, the other files may still work
        self._retry_at = now + RETRY_MS
        self._report(record, error.strerror or str(error), now)
        self._fall_back(now)

    def on_deadline(self, now: Instant) -> None:
        if self._fallback_at is not None and now >= self._fallback_at:
            self._fall_back(now)
        if self._in_flight is not None and self._hung_at is not None and now >= self._hung_at:
            self._hung_at = None
            self._report(self._in_flight, HANGS, now)
        if self._retry_at is not None and now >= self._retry_at:
            self._retry_at = None
            self._write_next(now)

    def _write_next(self, now: Instant) -> None:
        if self._unsaved and self._in_flight is None and self._retry_at is None:
            self._in_flight, self._hung_at = next(iter(self._unsaved.values())), now + WRITE_TIMEOUT_MS
            self._storage.begin_write(self._in_flight)

    def _on_saved(self, record: Persist) -> None:
        name = record.name
        self._failed.discard(name)
        if self._unsaved[name] is record:
            del self._unsaved[name]
            if name in self._stashed:
                self._storage.unstash(self._stashed.pop(name))
            self._news += (Finished(operation, None) for operation in self._confirmations.pop(name, ()))
        if self._awaited is record:
            self._awaited = None
        if not self._unsaved:
            self._fallback_at = None
        if not self._failed and self._trouble.is_over():
            self._news.append(recovery_note(self._node, self._folder))

    def _fall_back(self, now: Instant) -> None:
        """Put all unsaved records into the run directory, and let the later effects go on."""
        self._fallback_at = None
        try:
            for name, record in self._unsaved.items():
                if self._stashed.get(name) is not record:
                    self._storage.stash(record)
                    self._stashed[name] = record
        except OSError as error:
            self._fallback_at = now + RETRY_MS
            if self._stash_trouble.goes_on(now):
                text = f"cannot keep the state in the run directory: {error}; this worker waits for {self._folder}"
                self._news.append(Note("critical", text))
            return
        self._stash_trouble.is_over()
        self._awaited = None

    def _report(self, record: Persist, reason: str, now: Instant) -> None:
        self._failed.add(record.name)
        if self._trouble.goes_on(now):
            consequence = f"{record.name} is kept in memory, and would be lost in a reboot"
            self._news.append(failure_note(self._node, self._folder, reason, consequence))
