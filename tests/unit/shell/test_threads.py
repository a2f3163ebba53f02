# SPDX-License-Identifier: GPL-2.0-or-later
"""The pool of I/O threads. The test acts as the loop."""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import partial
from queue import SimpleQueue
from threading import Barrier

import pytest

from ha.shell.threads import Call, Threads

PATIENCE_S = 20


def outcomes(limit: int, *calls: Call) -> list[object]:
    on_loop: SimpleQueue[Callable[[], None]] = SimpleQueue()
    threads, found = Threads("test", limit, on_loop.put), list[object]()
    for call in calls:
        threads.run(call, found.append)
    threads.close(PATIENCE_S)
    assert found == [], "outcomes must be delivered on the loop"
    while not on_loop.empty():
        on_loop.get()()
    return found


def test_one_thread_keeps_the_order_even_after_an_os_error() -> None:
    failed, *others = outcomes(1, partial(os.stat, "/nonexistent"), *(partial(int, number) for number in range(50)))
    assert isinstance(failed, FileNotFoundError)
    assert others == list(range(50))


def test_a_call_that_blocks_holds_up_no_other() -> None:
    meet = Barrier(3, timeout=PATIENCE_S).wait
    assert set(outcomes(3, meet, meet, meet)) == {0, 1, 2}


def test_an_unexpected_exception_is_raised_on_the_loop() -> None:
    with pytest.raises(ValueError, match="no number"):
        outcomes(1, partial(int, "no number"))
