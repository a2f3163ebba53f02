# SPDX-License-Identifier: GPL-2.0-or-later
"""After its first heartbeat, a worker writes a timestamp to a page of shared memory, which wakes no other process.

rmd creates one page for each worker, and passes it to apphbd with the Expect message. So a worker cannot forge
another's heartbeats, and a restarted apphbd finds the latest ones. The page is sealed, so neither side can truncate it.

Source: memfd_create(2).
"""

from __future__ import annotations

import fcntl
import mmap
import os
from collections.abc import Callable

from ha.apphbd.msg import PULSE_VARIABLE, Beat, Expect, Gone
from ha.lib import system_calls
from ha.lib.machine import Instant

AT, INTERVAL, WARNTIME, DEADLINE = range(4)
"""The indices of the page's aligned 8-byte words. Only AT changes after the first heartbeat."""

TOGETHER_MS = 250
"""Workers that become due within this time of each other are checked in one wake-up of apphbd."""


def make_page(name: str) -> int:
    """Create a sealed heartbeat page for the worker `name`, and return its descriptor. Raises OSError."""
    descriptor = system_calls.memfd_create(
        f"ha-pulse-{name}", system_calls.MFD_CLOEXEC | system_calls.MFD_ALLOW_SEALING
    )
    os.ftruncate(descriptor, mmap.PAGESIZE)
    fcntl.fcntl(
        descriptor,
        system_calls.F_ADD_SEALS,
        system_calls.F_SEAL_SHRINK | system_calls.F_SEAL_GROW | system_calls.F_SEAL_SEAL,
    )
    return descriptor


def inherited_page() -> int | None:
    """Return the descriptor of this worker's heartbeat page, or None, and remove it from the environment."""
    descriptor = os.environ.pop(PULSE_VARIABLE, None)
    return None if descriptor is None else int(descriptor)


def last_beat(descriptor: int) -> Instant:
    """Return the time of the last heartbeat in a worker's page, or 0 if there was none."""
    return memoryview(os.pread(descriptor, mmap.PAGESIZE, 0)).cast("Q")[AT]


class Pulse:
    """The worker's writer of its heartbeat page. It maps the page and closes `descriptor`."""

    def __init__(self, descriptor: int, interval_ms: int, warntime_ms: int, deadline_ms: int) -> None:
        self.page = mmap.mmap(descriptor, mmap.PAGESIZE)
        self._words = memoryview(self.page).cast("Q")
        os.close(descriptor)
        self._words[INTERVAL], self._words[WARNTIME], self._words[DEADLINE] = interval_ms, warntime_ms, deadline_ms

    def beat(self, now: Instant) -> None:
        self._words[AT] = now


class Page:
    """apphbd's read-only view of one worker's heartbeat page."""

    def __init__(self, module: str, pid: int, descriptor: int) -> None:
        self.module = module
        self.pid = pid
        self.words = memoryview(mmap.mmap(descriptor, mmap.PAGESIZE, prot=mmap.PROT_READ)).cast("Q")
        self.reported_at: Instant = 0
        """The time of the last heartbeat that was passed to the core."""

    def needed_beat(self, by: Instant) -> Beat | None:
        """Return the latest heartbeat if it is new and, without it, the worker would be late by the time `by`."""
        words = self.words
        at_ms = words[AT]
        if at_ms == self.reported_at or self.reported_at + words[WARNTIME] > by:
            return None
        self.reported_at = at_ms
        interval_ms, warntime_ms, deadline_ms = words[INTERVAL], words[WARNTIME], words[DEADLINE]
        if not 0 < warntime_ms <= deadline_ms:
            return None  # a heartbeat with invalid deadlines does not count
        return Beat(
            module=self.module, pid=self.pid, at_ms=at_ms,
            interval_ms=interval_ms, warntime_ms=warntime_ms, deadline_ms=deadline_ms,
        )  # fmt: skip


class Pulses:
    def __init__(self, heard: Callable[[Beat], None]) -> None:
        self._heard = heard
        self._pages: dict[tuple[str, int], Page] = {}

    def on_expect(self, expect: Expect, descriptor: int) -> None:
        """Map the page of a worker that rmd has announced, close `descriptor`, and pass on a heartbeat that is already
        there.
        """
        try:
            page = self._pages[expect.module, expect.pid] = Page(expect.module, expect.pid, descriptor)
        finally:
            os.close(descriptor)
        self._pass_on(page, page.words[AT])

    def gone(self, message: Gone) -> None:
        self._pages.pop((message.module, message.pid), None)

    def read(self, until: Instant) -> None:
        """Pass on the new heartbeats of all workers that would otherwise be late by the time `until`."""
        for page in self._pages.values():
            if page.reported_at + page.words[WARNTIME] <= until:
                self._pass_on(page, until)

    def read_all(self) -> None:
        """Pass on every new heartbeat, so that the core's answer to GetClients is current."""
        for page in self._pages.values():
            self._pass_on(page, page.reported_at + page.words[WARNTIME])

    def _pass_on(self, page: Page, by: Instant) -> None:
        beat = page.needed_beat(by)
        if beat is not None:
            self._heard(beat)
