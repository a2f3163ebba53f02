# SPDX-License-Identifier: GPL-2.0-or-later
"""The page of shared memory in which rmd and apphbd write their heartbeats, so that neither wakes the other.

rmd creates one page for each apphbd, and attaches it to a Beat. The page holds only times: rmd's deadlines are those of
its latest Beat message.
"""

from __future__ import annotations

import mmap
import os

from msgspec.structs import replace

from ha.apphbd.msg import Beat
from ha.lib.machine import Instant

RMD_AT, APPHBD_AT = range(2)
"""The indices of the 8-byte words with the Instant of each side's last heartbeat, which is 0 before the first."""


def map_page(descriptor: int) -> memoryview:
    """Return the words of the page. Forks do not inherit the mapping, so no worker can write to it. Raises OSError."""
    page = mmap.mmap(descriptor, mmap.PAGESIZE)
    page.madvise(mmap.MADV_DONTFORK)
    return memoryview(page).cast("Q")


class PairPage:
    """apphbd's side of the page, which came attached to `beat`. It maps the page and closes `descriptor`."""

    def __init__(self, beat: Beat, descriptor: int) -> None:
        try:
            self._words = map_page(descriptor)
        finally:
            os.close(descriptor)
        self.latest_message = beat
        self._reported_at: Instant = 0

    def pulse(self, now: Instant) -> Instant:
        """Write apphbd's heartbeat, and return when the next one is due."""
        self._words[APPHBD_AT] = now
        return now + self.latest_message.deadline_ms // 3

    def new_beat_of_rmd(self) -> Beat | None:
        """Return rmd's heartbeat if it has written one since the last call."""
        at_ms = self._words[RMD_AT]
        if at_ms == self._reported_at:
            return None
        self._reported_at = at_ms
        return replace(self.latest_message, at_ms=at_ms)
