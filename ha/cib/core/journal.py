# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes the CIB to disk: journal appends, one at a time with all queued records (group commit), and checkpoints.

After a failed write it is unknown which of the earlier writes the disk has kept. So the context's `disk_error` is set,
and a checkpoint of the whole CIB is retried until one succeeds.
"""

from __future__ import annotations

from collections.abc import Callable

from ha.cib.core.context import Context
from ha.cib.model.replica import Replica
from ha.cib.model.store import MAX_JOURNAL_BYTES, AppendRecords, Change, CheckpointCib, Record, encode_record
from ha.cib.msg import Entry
from ha.ipc.disks import HANGS, WRITE_TIMEOUT_MS, failure_note, recovery_note
from ha.ipc.log_limits import Trouble
from ha.lib.machine import Instant

RETRY_MS = 500
MAX_RETRY_MS = 8_000
"""A failed write is retried after RETRY_MS. The delay doubles with each failure, up to this limit."""
CHECKPOINT_DELAY_MS = 2_000
"""cib.xml is updated within this time after a change of the configuration. Until then, only the journal has the change.
"""
MAX_APPEND_BYTES = 8 * 1024 * 1024


class Journal:
    """Encodes records and passes them to the I/O adapter in order.

    `on_progress` is called when more records have become durable, and when a write has failed.
    """

    def __init__(self, context: Context, replica: Replica, on_progress: Callable[[], None]) -> None:
        self._context = context
        self._replica = replica
        self._on_progress = on_progress
        self._waiting: list[tuple[bytes, bool]] = []
        self._in_flight: AppendRecords | CheckpointCib | None = None
        self._began_at: Instant = 0
        self._is_watching = False
        self._is_backing_off = False
        self._retry_ms = RETRY_MS
        self._trouble = Trouble()
        self._serial = 0
        self._checkpoint_wanted = False
        self._backup_wanted = False
        self._size_bytes = 0  # appended since the last checkpoint, not counting that checkpoint's records
        self.queued = 0
        """The number of records queued so far."""
        self.durable = 0
        """The number of records that have been written successfully."""

    def add(self, record: Record, durable: bool) -> int:
        """Queue a record, and return its number. The record is stored once the attribute `durable` reaches that number.

        The argument `durable` requests an fsync. If a checkpoint is pending, that covers the record instead.
        """
        if not self._checkpoint_wanted:
            self._waiting.append((encode_record(record), durable))
        self.queued += 1
        return self.queued

    def add_entry(self, entry: Entry) -> int:
        """Queue a log entry, and return its record number.

        A change of the configuration also schedules a checkpoint.
        """
        if entry.configuration and not self._backup_wanted:
            self._backup_wanted = True
            self._context.arm_in("settle", CHECKPOINT_DELAY_MS)
        return self.add(Change(entry=entry), durable=entry.configuration or entry.durable)

    def request_checkpoint(self) -> int:
        """Replace the queued records by a checkpoint, after a whole CIB was installed. Return the record number to wait
        for.
        """
        self._waiting.clear()
        self._checkpoint_wanted = True
        self.queued += 1
        return self.queued

    def on_checkpoint_timer(self) -> None:
        """Write a checkpoint if the configuration has changed since cib.xml was last written."""
        if self._backup_wanted:
            self._checkpoint_wanted = True
            self.queued += 1
            self.flush()

    def flush(self) -> None:
        """Start writing the pending checkpoint or the queued records, unless a write is in flight or waits for its
        retry.
        """
        if self._in_flight is not None or self._is_backing_off:
            return
        if self._checkpoint_wanted:
            self._begin(self._checkpoint())
        elif self._waiting:
            size, count = 0, 0
            while count < len(self._waiting) and size < MAX_APPEND_BYTES:
                size += len(self._waiting[count][0])
                count += 1
            batch, self._waiting = self._waiting[:count], self._waiting[count:]
            self._size_bytes += size
            durable = any(wanted for _, wanted in batch)
            self._begin(AppendRecords(tuple(data for data, _ in batch), durable))

    def _checkpoint(self) -> CheckpointCib:
        """Return the request that writes the committed CIB to cib.xml, and starts a new journal with the uncommitted
        entries.

        If those entries are not available one by one, as after a whole CIB was installed, the head is written instead.
        """
        replica = self._replica
        entries = [pending.entry for pending in replica.pending if pending.entry is not None]
        has_all_entries = len(entries) == len(replica.pending) and (
            not entries or entries[0].before == replica.published.digest or bool(entries[0].whole)
        )
        snapshot = replica.published if has_all_entries else replica.head
        records: list[Record] = [replica.base(snapshot)]
        if has_all_entries:
            records += [Change(entry=entry) for entry in entries]
        self._checkpoint_wanted = False
        backup, self._backup_wanted = self._backup_wanted, False
        self._waiting.clear()
        encoded = tuple(map(encode_record, records))
        self._size_bytes = 0
        return CheckpointCib(snapshot.to_bytes(), encoded, snapshot.version, backup)

    def _begin(self, request: AppendRecords | CheckpointCib) -> None:
        self._in_flight, self._began_at = request, self._context.now
        self._serial += 1
        self._covers = self.queued - len(self._waiting)
        self._context.execute(f"store:{self._serial}", request)
        self._watch_for_hang()

    def on_finished(self, operation: str, outcome: object) -> None:
        """Record the outcome of an append or checkpoint, and start the next write, or a retry if it failed."""
        assert operation == f"store:{self._serial}", f"{operation} ended, store:{self._serial} is pending"
        assert self._in_flight is not None, "only what was begun can end"
        ended, self._in_flight = self._in_flight, None
        if isinstance(outcome, OSError):
            self._backup_wanted |= isinstance(ended, CheckpointCib) and ended.backup
            self._is_backing_off = True
            self._context.arm_in("store-again", self._retry_ms)
            self._retry_ms = min(2 * self._retry_ms, MAX_RETRY_MS)
            self._fail(outcome.strerror or str(outcome))
            return
        self.durable = self._covers
        if self._context.disk_error and not self._checkpoint_wanted:
            self._recover()
        limit = max(MAX_JOURNAL_BYTES, 2 * sum(map(len, self._replica.head.parts)))
        if self._size_bytes > limit and not self._checkpoint_wanted:
            self._checkpoint_wanted = True
            self.queued += 1
        self._on_progress()
        self.flush()

    def on_retry_timer(self) -> None:
        """Retry after a failed write, with a checkpoint of the whole CIB."""
        self._is_backing_off = False
        self.flush()

    def _watch_for_hang(self) -> None:
        """Arm the timer for the write in flight, unless it is still armed for an earlier one."""
        if self._in_flight is not None and not self._is_watching:
            self._is_watching = True
            self._context.arm_at("store-hangs", self._began_at + WRITE_TIMEOUT_MS)

    def on_hang_timer(self) -> None:
        """Treat the disk as failing if the write in flight has exceeded WRITE_TIMEOUT_MS."""
        self._is_watching = False
        if self._context.now < self._began_at + WRITE_TIMEOUT_MS:
            self._watch_for_hang()
        elif self._in_flight is not None and not self._context.disk_error:
            self._fail(HANGS)

    def _fail(self, reason: str) -> None:
        self._context.disk_error = reason
        self._waiting.clear()
        self._checkpoint_wanted = True
        if self._trouble.goes_on(self._context.now):
            consequence = "it keeps the CIB in memory only, and does not count towards storing changes"
            self._context.emit(failure_note(self._context.node, self._context.folder, reason, consequence))
        self._on_progress()

    def _recover(self) -> None:
        self._context.disk_error, self._retry_ms = "", RETRY_MS
        if self._trouble.is_over():
            self._context.emit(recovery_note(self._context.node, self._context.folder))
