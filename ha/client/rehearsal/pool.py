# SPDX-License-Identifier: GPL-2.0-or-later
"""Starts the worker processes of a rehearsal, and distributes the cases among them.

Each worker is a new interpreter that runs only `worker.serve`. multiprocessing has no such way to start one: it either
forks, which is unsafe if the caller has threads, or runs the caller's main module again, with all that a script does.
"""

from __future__ import annotations

import contextlib
import os
import pickle
import selectors
import socket
import subprocess
import sys
from collections.abc import Iterator, Sequence
from typing import cast

from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.client.forecast.baseline import Baseline
from ha.client.rehearsal.cases import Fault
from ha.client.rehearsal.model import Case
from ha.client.rehearsal.source import Source
from ha.client.rehearsal.worker import Request, Settle, send, serve

MAX_WORKERS = 4
"""The default limit on worker processes. Each holds its own copies of the CIB."""
_PROGRAM = f"import sys; sys.path[:] = sys.argv[1:]; from {serve.__module__} import serve; serve()"
"""The caller may have extended its search path to find this package."""


class Pool:
    """Plays cases in worker processes. The methods raise CibError, and ClientError if a worker fails."""

    def __init__(self, workers: int | None) -> None:
        self._limit = workers or min(MAX_WORKERS, len(os.sched_getaffinity(0)))
        self._workers: list[_Worker] = []
        self._cleanup = contextlib.ExitStack()

    def close(self) -> None:
        """End the workers, also in the middle of a case."""
        self._cleanup.close()

    def settle(self, source: Source, now_s: int) -> Baseline:
        """Return the idle cluster."""
        (worker,) = self._running(1)
        worker.send(Settle(source.cib, source.settings, now_s))
        return cast("Baseline", worker.receive())

    def play(self, baseline: Baseline, faults: Sequence[Fault]) -> Iterator[Case]:
        """Yield the cases in the order of `faults`. Each worker gets the baseline once, and one fault at a time."""
        waiting = enumerate(faults)
        finished: dict[int, Case] = {}
        busy = self._cleanup.enter_context(selectors.DefaultSelector())

        def assign_next(worker: _Worker) -> None:
            if task := next(waiting, None):
                position, fault = task
                worker.send(fault)
                busy.register(worker.connection, selectors.EVENT_READ, (worker, position))

        for worker in self._running(min(self._limit, len(faults))):
            worker.send(baseline)
            assign_next(worker)
        for wanted in range(len(faults)):
            while wanted not in finished:
                for key, _ in busy.select():
                    worker, position = busy.unregister(key.fileobj).data
                    finished[position] = cast("Case", worker.receive())
                    assign_next(worker)
            yield finished.pop(wanted)

    def _running(self, count: int) -> list[_Worker]:
        """Return that many workers, and start those that are missing."""
        with ClientError.wrapping(OSError, Exit.OS_ERROR, "cannot start a worker of the rehearsal: "):
            while len(self._workers) < count:
                self._workers.append(_Worker(self._cleanup))
        return self._workers[:count]


class _Worker:
    """A worker process, which runs until `cleanup` is closed."""

    def __init__(self, cleanup: contextlib.ExitStack) -> None:
        self.connection, theirs = map(cleanup.enter_context, socket.socketpair())
        self.connection.setblocking(True)  # the caller may have set a default timeout
        self._answers = cleanup.enter_context(self.connection.makefile("rb"))
        with theirs:
            # In a process group of its own, the worker gets no Ctrl-C, and so prints no traceback for it.
            process = cleanup.enter_context(subprocess.Popen(_command_line(), stdin=theirs.fileno(), process_group=0))
        cleanup.callback(process.kill)

    def send(self, request: Request) -> None:
        with _reporting_death():
            send(self.connection, request)

    def receive(self) -> object:
        """Return the answer to the last request, or raise the exception that it has caused."""
        with _reporting_death():
            answer = pickle.load(self._answers)
        if isinstance(answer, Exception):
            raise answer
        return answer


def _command_line() -> list[str]:
    inherited = {"-B": sys.dont_write_bytecode, "-E": sys.flags.ignore_environment, "-s": sys.flags.no_user_site}
    options = [option for option, is_set in inherited.items() if is_set]
    return [sys.executable, *options, "-c", _PROGRAM, *map(str, sys.path)]


@contextlib.contextmanager
def _reporting_death() -> Iterator[None]:
    try:
        yield
    except (ConnectionError, EOFError, pickle.UnpicklingError) as error:
        raise ClientError(Exit.OS_ERROR, "a worker of the rehearsal has died; is memory short?") from error
