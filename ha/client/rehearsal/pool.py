# SPDX-License-Identifier: GPL-2.0-or-later
"""The worker processes of a rehearsal. They run at the lowest priority, and end with their parent.

They are spawned, not forked, because the caller may have threads.
"""

from __future__ import annotations

import atexit
import contextlib
import functools
import gc
import multiprocessing
import os
import pickle
import signal
import threading
import zlib
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from multiprocessing.shared_memory import SharedMemory

from ha.client.forecast.baseline import Baseline, settle
from ha.client.rehearsal.cases import Fault, Stage
from ha.client.rehearsal.model import Case
from ha.client.rehearsal.source import Source

MAX_WORKERS = 4
"""The default limit on worker processes. Each holds its own copies of the CIB."""
_LOWEST_PRIORITY = 19


class Pool:
    """Plays cases in worker processes. The methods raise CibError, and BrokenProcessPool if a worker dies."""

    def __init__(self, workers: int | None) -> None:
        count = workers or min(MAX_WORKERS, len(os.sched_getaffinity(0)))
        self._executor = ProcessPoolExecutor(count, multiprocessing.get_context("spawn"), _start_worker)
        self._cleanup = contextlib.ExitStack()

    def close(self) -> None:
        """Drop the cases that have not begun, and wait for the workers to exit."""
        with self._cleanup:
            self._executor.shutdown(cancel_futures=True)

    def settle(self, source: Source, now_s: int) -> Baseline:
        """Return the idle cluster."""
        with _interrupts_deferred():
            future = self._executor.submit(settle, source.cib, source.settings, now_s)
        return future.result()

    def play(self, baseline: Baseline, faults: Sequence[Fault]) -> Iterator[Case]:
        """Yield the cases in the order of `faults`. Each worker reads the baseline once, from shared memory."""
        packed = zlib.compress(pickle.dumps(baseline), 1)
        with _interrupts_deferred():
            shared = SharedMemory(create=True, size=len(packed))
            self._cleanup.callback(shared.unlink)
            with contextlib.closing(shared):
                _buffer(shared)[:] = packed
            futures = [self._executor.submit(_play, shared.name, fault) for fault in faults]
        return (future.result() for future in futures)


@contextlib.contextmanager
def _interrupts_deferred() -> Iterator[None]:
    """Block SIGINT for this context. Workers inherit the mask, so Ctrl-C during their imports prints no traceback."""
    before = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
    try:
        yield
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, before)


def _start_worker() -> None:
    os.setpriority(os.PRIO_PROCESS, 0, _LOWEST_PRIORITY)
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})
    gc.disable()  # `_play` collects between the cases
    atexit.register(gc.freeze)  # or the interpreter would take the whole model apart before it exits
    threading.Thread(target=_exit_with_parent, daemon=True).start()


def _exit_with_parent() -> None:
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    os._exit(1)


def _buffer(shared: SharedMemory) -> memoryview:
    assert shared.buf is not None, "it is open"
    return shared.buf


@functools.lru_cache(maxsize=1)
def _stage(shared_name: str) -> Stage:
    with contextlib.closing(SharedMemory(shared_name)) as shared:
        baseline = pickle.loads(zlib.decompress(_buffer(shared)))
    return Stage(baseline)


def _play(shared_name: str, fault: Fault) -> Case:
    gc.collect(0)  # all that the previous task allocated is still in the youngest generation
    return _stage(shared_name).play(fault)
