# SPDX-License-Identifier: GPL-2.0-or-later
"""A clock that begins at the present time, and advances only when somebody sleeps."""

import time


class FakeClock:
    def __init__(self):
        self.elapsed_s, self._began_s, self._due = 0.0, int(time.time()), []

    def time(self):
        return self._began_s + self.elapsed_s

    def monotonic(self):
        return self.elapsed_s

    def sleep(self, seconds):
        self.elapsed_s += seconds
        assert self.elapsed_s < 86_400, "the wait does not end"
        while self._due and self._due[0][0] <= self.elapsed_s:
            self._due.pop(0)[1]()

    def after(self, seconds, event):
        """Call `event` during the sleep in which this time passes."""
        self._due = sorted([*self._due, (self.elapsed_s + seconds, event)], key=lambda each: each[0])
