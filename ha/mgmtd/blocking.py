# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs blocking calls, such as those of `ha.client`, outside the event loop."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Callable, Coroutine, Hashable
from concurrent.futures import ThreadPoolExecutor
from typing import Any, Generic, ParamSpec, TypeVar

from ha.mgmtd.errors import ApiError

P = ParamSpec("P")
T = TypeVar("T")


class Threads:
    """A fixed number of threads with a bounded queue. It limits the load that clients can put on the workers."""

    def __init__(self, name: str, count: int, max_waiting: int) -> None:
        self._name = name
        self._pool = ThreadPoolExecutor(count, name)
        self._capacity = count + max_waiting
        self._pending: set[asyncio.Future[Any]] = set()

    async def run(self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Return the function's result. The call completes even if the request is cancelled.

        Raises ApiError (503) if the queue is full.
        """
        if len(self._pending) >= self._capacity:
            cause = f"{self._capacity} {self._name} are already pending; try again"
            raise ApiError(503, "busy", cause, {"Retry-After": "1"})
        future = asyncio.get_running_loop().run_in_executor(self._pool, functools.partial(function, *args, **kwargs))
        self._pending.add(future)
        future.add_done_callback(self._pending.discard)
        return await asyncio.shield(future)


class SharedCall(Generic[T]):
    """Runs a coroutine once for all who ask while it runs."""

    def __init__(self, function: Callable[[], Coroutine[object, object, T]]) -> None:
        self._function = function
        self._task: asyncio.Task[T] | None = None

    def start(self) -> asyncio.Task[T]:
        """Return the call in progress, or start one."""
        if self._task is None or self._task.done():
            self._task = asyncio.create_task(self._function())
        return self._task

    async def result(self) -> T:
        """Return the result of the call in progress, or of a new one. Cancelling one caller does not affect others."""
        return await asyncio.shield(self.start())


class RecentResults:
    """Shares the result of a blocking read among the requests that arrive while it runs or just afterwards."""

    def __init__(self, threads: Threads, keep_s: float) -> None:
        self._threads = threads
        self._keep_s = keep_s
        self._results: dict[Hashable, asyncio.Task[bytes]] = {}

    async def get(self, key: Hashable, read: Callable[[], bytes]) -> bytes:
        """Return the recent result for `key`, or that of `read`. An exception is shared in the same way."""
        if key not in self._results:
            loop = asyncio.get_running_loop()
            self._results[key] = loop.create_task(self._threads.run(read))
            self._results[key].add_done_callback(lambda _: loop.call_later(self._keep_s, self._results.pop, key))
        return await asyncio.shield(self._results[key])
