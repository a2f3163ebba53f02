# SPDX-License-Identifier: GPL-2.0-or-later
"""Runs blocking calls, such as those of `ha.client`, outside the event loop."""

from __future__ import annotations

import asyncio
import functools
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import ParamSpec, TypeVar

from ha.mgmtd.errors import ApiError

P = ParamSpec("P")
T = TypeVar("T")


class Threads:
    """A fixed number of threads with a bounded queue. It limits the load that clients can put on the workers."""

    def __init__(self, name: str, count: int, max_waiting: int) -> None:
        self._name = name
        self._pool = ThreadPoolExecutor(count, name)
        self._capacity = count + max_waiting
        self._pending: set[asyncio.Future[object]] = set()

    async def run(self, function: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> T:
        """Return the function's result. The call completes even if the request is cancelled.

        Raises ApiError (503) if the queue is full.
        """
        if len(self._pending) >= self._capacity:
            cause = f"{self._capacity} {self._name} are already pending; try again"
            raise ApiError(503, "busy", cause, {"Retry-After": "1"})
        future = asyncio.get_running_loop().run_in_executor(self._pool, functools.partial(function, *args, **kwargs))
        self._pending.add(future)  # type: ignore[arg-type]
        future.add_done_callback(self._pending.discard)  # type: ignore[arg-type]
        return await asyncio.shield(future)
