# SPDX-License-Identifier: GPL-2.0-or-later
"""The beats of a worker after its first: one word in a page of shared memory, so that nobody has to be woken for them.

rmd makes a page for each worker that it forks, hands it down, and gives it to apphbd together with its word that the
worker is expected. So apphbd knows from rmd whose page it is, a worker can speak for nobody else, and a new apphbd
finds the last beats of all. The page is sealed: nobody can cut it short under the other's feet.

Source: memfd_create(2).
"""

from __future__ import annotations

import fcntl
import mmap
import os
from collections.abc import Callable

from ha import system_calls
from ha.apphbd.msg import PULSE_VARIABLE, Beat, Expect, Gone
from ha.machine import Instant

AT, INTERVAL, WARNTIME, DEADLINE = range(4)
"""The words of a page, each of them of 8 bytes and aligned, so that it is read whole. The last three are written before
the first beat, and never again. What follows them is ha.apphbd.io.progress's."""

TOGETHER_MS = 120
"""Who would be called late so soon after another is looked at together with it: apphbd wakes up once for both."""


def make_page(name: str) -> int:
    """The descriptor of a new page, in rmd. Raises OSError."""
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
    """Taken out of the environment, as `inherited_line` is."""
    descriptor = os.environ.pop(PULSE_VARIABLE, None)
    return None if descriptor is None else int(descriptor)


def last_beat(descriptor: int) -> Instant:
    """Of the worker whose page it is, in rmd; 0 before the first."""
    return memoryview(os.pread(descriptor, mmap.PAGESIZE, 0)).cast("Q")[AT]


class Pulse:
    """A worker's side. The descriptor is this object's."""

    def __init__(self, descriptor: int, interval_ms: int, warntime_ms: int, deadline_ms: int) -> None:
        self.page = mmap.mmap(descriptor, mmap.PAGESIZE)
        self._words = memoryview(self.page).cast("Q")
        os.close(descriptor)
        self._words[INTERVAL], self._words[WARNTIME], self._words[DEADLINE] = interval_ms, warntime_ms, deadline_ms

    def beat(self, now: Instant) -> None:
        self._words[AT] = now


class Page:
    """apphbd's side of one."""

    def __init__(self, module: str, pid: int, descriptor: int) -> None:
        self.module = module
        self.pid = pid
        self.words = memoryview(mmap.mmap(descriptor, mmap.PAGESIZE, prot=mmap.PROT_READ)).cast("Q")
        self.told_at: Instant = 0
        """The last beat that the core knows of."""

    def news(self, by: Instant) -> Beat | None:
        """The last beat, if the core would miss one until `by`."""
        words = self.words
        at_ms = words[AT]
        if at_ms == self.told_at or self.told_at + words[WARNTIME] > by:
            return None
        self.told_at = at_ms
        interval_ms, warntime_ms, deadline_ms = words[INTERVAL], words[WARNTIME], words[DEADLINE]
        if not 0 < warntime_ms <= deadline_ms:
            return None  # what is no promise is no beat either
        return Beat(
            module=self.module, pid=self.pid, at_ms=at_ms,
            interval_ms=interval_ms, warntime_ms=warntime_ms, deadline_ms=deadline_ms,
        )  # fmt: skip


class Pulses:
    def __init__(self, heard: Callable[[Beat], None]) -> None:
        self._heard = heard
        self._pages: dict[tuple[str, int], Page] = {}

    def ordered(self, expect: Expect, descriptor: int) -> None:
        """rmd expects a worker. Its page's descriptor is closed here. Who beats already is heard at once."""
        try:
            page = self._pages[expect.module, expect.pid] = Page(expect.module, expect.pid, descriptor)
        finally:
            os.close(descriptor)
        self._hear(page, page.words[AT])

    def gone(self, message: Gone) -> None:
        self._pages.pop((message.module, message.pid), None)

    def read(self, until: Instant) -> None:
        """Hear everybody who would be missed until then."""
        for page in self._pages.values():
            self._hear(page, until)

    def read_all(self) -> None:
        """For who asks how long each has been silent."""
        for page in self._pages.values():
            self._hear(page, page.told_at + page.words[WARNTIME])

    def _hear(self, page: Page, by: Instant) -> None:
        beat = page.news(by)
        if beat is not None:
            self._heard(beat)
