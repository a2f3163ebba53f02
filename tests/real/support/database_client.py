# SPDX-License-Identifier: GPL-2.0-or-later
"""A database client that writes continuously and records the acknowledged writes, and a way to kill a server."""

from __future__ import annotations

import contextlib
import itertools
import signal
import subprocess
import threading
import time
from collections.abc import Callable
from typing import Any

from tests.polling import is_in_a_test
from tests.real.support.waiting import wait_for

ATTEMPT_TIMEOUT_S = 1.0
PAUSE_S = 0.03
TEST_PAUSE_S = 0.3
"""Each attempt starts a program, and no test asserts the length of a gap."""
PATIENCE_S = 180
WRITTEN = "written"


class Client(threading.Thread):
    """Writes the rows 1, 2, 3 ... through the service address, and records when each was acknowledged.

    `command` writes a row, and prints the word `written` when the server has acknowledged it. It stands on the network
    that joins the hosts, and is none of them."""

    def __init__(self, lab: Any, command: Callable[[int], list[str]]) -> None:
        super().__init__(daemon=True)
        lab.switch_ip("addr replace 10.77.0.250/24 dev br0")  # there may be several clients
        self._network = ["nsenter", "-t", str(lab.switch.pid), "-n"]
        self._command = command
        self._ended = threading.Event()
        self.acknowledged: dict[int, float] = {}
        """Number -> monotonic seconds."""

    def run(self) -> None:
        for number in itertools.count(1):
            if self._ended.wait(TEST_PAUSE_S if is_in_a_test() else PAUSE_S):
                return
            if self._write(number):
                self.acknowledged[number] = time.monotonic()

    def _write(self, number: int) -> bool:
        line = [*self._network, *self._command(number)]
        try:
            done = subprocess.run(line, capture_output=True, text=True, timeout=ATTEMPT_TIMEOUT_S, check=False)
        except subprocess.TimeoutExpired:
            return False
        return done.stdout.strip() == WRITTEN

    def last(self) -> int:
        return max(list(self.acknowledged), default=0)

    def await_rows(self) -> None:
        """Wait until more writes are acknowledged."""
        before = self.last()
        wait_for(lambda: self.last() > before + 2, "the client's rows are acknowledged", PATIENCE_S)

    def longest_gap(self, since: float) -> float:
        """Return the longest gap between two acknowledgements that ended after the given time, in seconds."""
        moments = sorted(self.acknowledged.values())
        return max(after - before for before, after in itertools.pairwise(moments) if after > since)

    def end(self) -> None:
        self._ended.set()
        self.join()


def kill(host: Any, *names: str) -> None:
    """Kill all processes with these names at once. Some exit by themselves when the first is gone."""
    for process in host.processes(*names):
        with contextlib.suppress(ProcessLookupError):
            process.signal(signal.SIGKILL)
