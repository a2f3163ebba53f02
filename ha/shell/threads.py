# SPDX-License-Identifier: GPL-2.0-or-later
"""A thread pool that runs blocking calls, and delivers their results on the loop's thread.

It uses a plain queue, because a future of concurrent.futures costs 20 futex calls, more than most of these calls do.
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
    """A pool of up to `limit` threads, each started when all others are busy. With one thread, calls run in order.

    Only the loop's thread may use it. `on_loop` must be thread-safe, and run its argument on the loop's thread.
    """

    def __init__(self, name: str, limit: int, on_loop: Callable[[Callable[[], None]], None]) -> None:
        self._name = name
        self._limit = limit
        self._on_loop = on_loop
        self._calls: SimpleQueue[tuple[Call, Done] | None] = SimpleQueue()
        self._threads: list[Thread] = []
        self._pending = 0

    def run(self, call: Call, done: Done) -> None:
        """Run `call` in a thread, then call `done` on the loop with its result or with the OSError that it raised.

        Any other exception is a bug: it is raised again on the loop, and ends the worker.
        """
        self._pending += 1
        self._calls.put((call, done))
        if len(self._threads) < min(self._pending, self._limit):
            thread = Thread(target=self._serve, name=self._name, daemon=True)
            thread.start()
            self._threads.append(thread)

    def close(self, timeout_s: float = 0) -> None:
        """Let the threads exit after their pending calls, and wait up to `timeout_s` for each."""
        for _ in self._threads:
            self._calls.put(None)
        for thread in self._threads:
            thread.join(timeout_s)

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
        self._pending -= 1
        done(outcome)


def _raise(error: BaseException) -> None:
    raise error
