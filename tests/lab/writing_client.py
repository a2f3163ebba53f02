# SPDX-License-Identifier: GPL-2.0-or-later
"""A client that keeps writing to a service, and reports its longest gap and the acknowledged writes that were lost.

    with writing(machines.network, service) as client:
        with client.waiting("power cut"), client.measuring("power cut"):
            machines["n1"].power_off()
    assert not client.lost()

Each write opens a new connection, and begins on time even if earlier writes still wait. The client's own timeouts are
therefore no part of the gap. `client_protocols` has the services.
"""

from __future__ import annotations

import contextlib
import itertools
import threading
from collections.abc import Callable, Iterator
from typing import Protocol

from tests.lab.hosts import now, wait_until

EVERY_S = 0.1
MOST_WAITING = 40
"""No write begins while this many wait for an answer. The databases admit 100 connections or more."""
TIMEOUT_S = 180
STEADY_WRITES = 5
Network = Callable[[], contextlib.AbstractContextManager[None]]
"""Returns a context in which the calling thread is on the service's network."""


class Service(Protocol):
    errors: tuple[type[Exception], ...]
    """The exceptions of a write that the service has not acknowledged."""

    def write(self, number: int) -> None:
        """Store the number through a new connection, and return when the service has acknowledged it."""

    def stored(self) -> set[int]:
        """Return the numbers that the service has."""

    def await_answer(self, connected: threading.Event) -> None:
        """Connect, set the event, and send a request that takes the service an hour."""


class WritingClient:
    def __init__(self, network: Network, service: Service, every_s: float, most_waiting: int) -> None:
        self.acknowledged: dict[int, tuple[float, float]] = {}
        """For each number, when its write began and when it was acknowledged."""
        self.gaps_s: dict[str, float] = {}
        """The longest gap during each fault that `measuring` has named."""
        self.releases_s: dict[str, float] = {}
        """For each fault that `waiting` has named, the time until the waiting request ended with an error."""
        self.last_error = ""
        self.is_paused = False
        self._network, self._service, self._every_s = network, service, every_s
        self._waiting = threading.Semaphore(most_waiting)

    def write_until(self, ending: threading.Event) -> None:
        with self._network():  # A new thread is in the network namespace of its parent.
            for number in itertools.count(1):
                if ending.wait(self._every_s):
                    return
                if not self.is_paused and self._waiting.acquire(blocking=False):
                    threading.Thread(target=self._write, args=(number,), daemon=True).start()

    def _write(self, number: int) -> None:
        began = now()
        try:
            self._service.write(number)
        except self._service.errors as error:
            self.last_error = repr(error)
        else:
            self.acknowledged[number] = began, now()
        finally:
            self._waiting.release()

    def count_since(self, since: float) -> int:
        """Return how many of the writes that began after this time are acknowledged."""
        return sum(began > since for began, _ in list(self.acknowledged.values()))

    def await_writes(self) -> None:
        """Wait until several new writes are acknowledged."""
        since = now()
        wait_until(lambda: self.count_since(since) >= STEADY_WRITES, TIMEOUT_S, every=EVERY_S, what="new writes")

    def longest_gap_s(self, since: float) -> float:
        """Return the longest time between two acknowledgements, of which the second came after this time."""
        moments = sorted(ended for _, ended in list(self.acknowledged.values()))
        return max(after - before for before, after in itertools.pairwise(moments) if after > since)

    @contextlib.contextmanager
    def measuring(self, fault: str) -> Iterator[None]:
        """Record the longest gap from now until the service takes writes again after the block."""
        self.await_writes()
        since = now()
        yield
        self.await_writes()
        self.gaps_s[fault] = self.longest_gap_s(since)

    @contextlib.contextmanager
    def waiting(self, fault: str) -> Iterator[None]:
        """Have a request wait for its answer during the block, and record when an error releases it."""
        connected = threading.Event()
        released: list[float] = []

        def wait() -> None:
            with self._network():
                try:
                    self._service.await_answer(connected)
                except self._service.errors:
                    released.append(now())

        threading.Thread(target=wait, daemon=True).start()
        assert connected.wait(TIMEOUT_S), "the waiting request has no connection"
        self.await_writes()  # Meanwhile the request arrives, so that TCP has nothing left to repeat.
        since = now()
        assert not released, "the waiting request has ended before the fault"
        yield
        wait_until(lambda: released, TIMEOUT_S, every=EVERY_S, what="the release of the waiting request")
        self.releases_s[fault] = released[0] - since

    def lost(self) -> set[int]:
        """Return the acknowledged writes that the service lacks."""
        acknowledged = set(self.acknowledged)
        with self._network():
            return acknowledged - self._service.stored()


@contextlib.contextmanager
def writing(
    network: Network, service: Service, every_s: float = EVERY_S, most_waiting: int = MOST_WAITING
) -> Iterator[WritingClient]:
    """Keep writing. The service must take writes at the beginning and at the end."""
    client, ending = WritingClient(network, service, every_s, most_waiting), threading.Event()
    thread = threading.Thread(target=client.write_until, args=(ending,))
    thread.start()
    try:
        client.await_writes()
        yield client
        client.await_writes()
    finally:
        ending.set()
        thread.join()
        gaps = {fault: round(gap_s, 2) for fault, gap_s in client.gaps_s.items()}
        print(f"{len(client.acknowledged)} writes, with the gaps {gaps} s. The last error was {client.last_error}")
