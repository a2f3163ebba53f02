# SPDX-License-Identifier: GPL-2.0-or-later
"""The files that heartbeat keeps from one run to the next: its generation, its UUID, and how the last run ended."""

from __future__ import annotations

import hashlib

from ha.heartbeat.core.context import Context
from ha.heartbeat.model.wire import Nonces
from ha.heartbeat.model.wire.sealed import SALT_BYTES
from ha.lib.machine import Persist, Started

GENERATION_FILE = "hb_generation"  # decimal, right-aligned in 15 characters, and a newline, as in Heartbeat 3.0.6
UUID_FILE = "hb_uuid"  # 16 bytes, as in Heartbeat 3.0.6
RUN_FILE = "hb_run"  # the last run's boot id and rmd pair id, and whether it stopped cleanly
RETURN_FILE = "hb_return"  # the latest generation that began after a clean shutdown in the same boot


class RunRecords:
    def __init__(self, context: Context, pair_id: str) -> None:
        self.context = context
        self.pair_id = pair_id
        self.returned_in = 0
        """The latest generation that began after a clean shutdown in the same boot, or 0."""
        self.has_restarted = False
        """This run `is_restart`."""

    def is_restart(self, started: Started) -> bool:
        """Return True if this worker replaces one that ran under the same rmd and did not leave the cluster."""
        return started.persisted.get(RUN_FILE) == self._run_record(clean=False)

    def was_running(self, started: Started) -> bool:
        """Return True if heartbeat ran earlier in this boot and did not leave the cluster."""
        return self._last_run(started) == b"running"

    def start_generation(self, started: Started) -> None:
        """Choose this run's generation and save it, before any packet is sent."""
        context = self.context
        generation = self._next_generation(started)
        context.emit(Persist(GENERATION_FILE, b"%15d\n" % generation, plain=True))
        uuid = started.persisted.get(UUID_FILE, b"")
        if len(uuid) != 16:
            uuid = context.random.randbytes(16)
            context.emit(Persist(UUID_FILE, uuid, plain=True))
        start = f"{started.incarnation} {context.boot_id} {generation} {started.seed}"
        context.transmitter.begin(generation, uuid, Nonces(hashlib.sha256(start.encode()).digest()[:SALT_BYTES]))
        self._record_return(started)
        self.has_restarted = self.is_restart(started)
        if not self.has_restarted:  # on a restart the file is up to date, and each write delays our first packet
            context.emit(Persist(RUN_FILE, self._run_record(clean=False)))

    def record_clean_shutdown(self) -> None:
        self.context.emit(Persist(RUN_FILE, self._run_record(clean=True)))

    def _record_return(self, started: Started) -> None:
        """Save that this node is back after a clean shutdown.

        ccm exits before the leave message is sent, so it learns of the leave from this worker or a later one.
        """
        record = started.persisted.get(RETURN_FILE, b"")
        if self._last_run(started) == b"clean":
            record = b"%d" % self.context.generation
            self.context.emit(Persist(RETURN_FILE, record))
        self.returned_in = int(record) if record.isdigit() else 0

    def _run_record(self, clean: bool) -> bytes:
        return f"{self.context.boot_id} {self.pair_id} {'clean' if clean else 'running'}\n".encode()

    def _last_run(self, started: Started) -> bytes:
        """Return how the previous run in this boot ended: b"clean", b"running", or b"" if there was none."""
        words = started.persisted.get(RUN_FILE, b"").split()
        return words[-1] if len(words) > 1 and words[0] == self.context.boot_id.encode() else b""

    def _next_generation(self, started: Started) -> int:
        """Return a generation above all earlier ones: the Unix time, or the saved one plus one if that is greater.

        The saved value alone is not enough. After restoring a snapshot it is old, and peers would reject all packets as
        replays.
        """
        by_clock = (self.context.now + self.context.transmitter.wall_offset_ms) // 1000 + 1
        record = started.persisted.get(GENERATION_FILE, b"").strip()
        if record.isdigit() and 0 < len(record) <= 12:
            return max(int(record) + 1, by_clock)
        if record:
            self.context.log("error", f"cannot read {GENERATION_FILE}; deriving the generation from the clock")
        return by_clock
