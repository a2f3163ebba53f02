# SPDX-License-Identifier: GPL-2.0-or-later
"""I/O threads: calls that may block run beside the loop, which is told what came of each.

A plain queue, and not concurrent.futures: a future costs 20 futex calls, more than most of these calls themselves.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from queue import SimpleQueue
from threading import Thread
from typing import TypeAlias

Call: TypeAlias = Callable[[], object]
Done: TypeAlias = Callable[[object], None]


class Threads:
    """Up to `limit` threads, each begun when all others are busy; with one, calls run in their order.

    Used from the loop's thread alone. `on_loop` has that thread make a call, and may be called from any.
    """

    def __init__(self, name: str, limit: int, on_loop: Callable[[Callable[[], None]], None]) -> None:
        self._name = name
        self._limit = limit
        self._on_loop = on_loop
        self._calls: SimpleQueue[tuple[Call, Done] | None] = SimpleQueue()
        self._threads: list[Thread] = []
        self._under_way = 0

    def run(self, call: Call, done: Done) -> None:
        """`done` gets, on the loop, what the call returns or the OSError that it raises. Any other exception is a
        broken invariant: it is raised on the loop, and ends the worker."""
        self._under_way += 1
        self._calls.put((call, done))
        if len(self._threads) < min(self._under_way, self._limit):
            thread = Thread(target=self._serve, name=self._name, daemon=True)
            thread.start()
            self._threads.append(thread)

    def close(self, patience_s: float = 0) -> None:
        """The threads end after the calls that they were given; each is waited for so long."""
        for _ in self._threads:
            self._calls.put(None)
        for thread in self._threads:
            thread.join(patience_s)

    def _serve(self) -> None:
        while (work := self._calls.get()) is not None:
            self._on_loop(self._attempt(*work))
            del work  # it may hold a whole CIB

    def _attempt(self, call: Call, done: Done) -> Callable[[], None]:
        try:
            return partial(self._ended, done, call())
        except OSError as error:
            return partial(self._ended, done, error)
        except BaseException as error:
            return partial(_raise, error)

    def _ended(self, done: Done, outcome: object) -> None:
        self._under_way -= 1
        done(outcome)


def _raise(error: BaseException) -> None:
    raise error
