# SPDX-License-Identifier: GPL-2.0-or-later
"""A worker process of a rehearsal. It runs at the lowest priority, and ends with its parent.

Its standard input is a socket to the parent, which carries pickled requests and answers.
"""

from __future__ import annotations

import contextlib
import gc
import os
import pickle
import select
import socket
import sys
import threading
import traceback

from msgspec import Struct

from ha.client.forecast.baseline import Baseline, settle
from ha.client.forecast.settings import Settings
from ha.client.rehearsal.cases import Fault, Stage
from ha.client.rehearsal.model import Case

_LOWEST_PRIORITY = 19


class Settle(Struct, frozen=True):
    cib: bytes
    settings: Settings
    now_s: int


Request = Settle | Baseline | Fault
"""Settle is answered by a Baseline, and a Fault by a Case, or either by an exception. A Baseline gets no answer: the
faults after it are played on it."""


def send(connection: socket.socket, message: object) -> None:
    """Send a request or an answer. Raises ConnectionError, also in a program that SIGPIPE would end."""
    connection.sendall(pickle.dumps(message), socket.MSG_NOSIGNAL)


def serve() -> None:
    """Answer requests until the parent has ended."""
    os.setpriority(os.PRIO_PROCESS, 0, _LOWEST_PRIORITY)
    gc.disable()  # the loop collects between the cases
    connection, player = socket.socket(fileno=sys.stdin.fileno()), _Player()
    connection.setblocking(True)
    threading.Thread(target=_exit_with_parent, args=(connection,), daemon=True).start()
    with contextlib.suppress(ConnectionError, EOFError, pickle.UnpicklingError):  # the parent has ended
        while True:
            if (answer := player.answer(pickle.load(sys.stdin.buffer))) is not None:
                send(connection, answer)
            gc.collect(0)  # all that the request has allocated is still in the youngest generation


class _Player:
    def __init__(self) -> None:
        self._baseline: Baseline | None = None
        self._stage: Stage | None = None

    def answer(self, request: Request) -> Baseline | Case | Exception | None:
        if isinstance(request, Baseline):
            self._baseline, self._stage = request, None
            return None
        try:
            if isinstance(request, Settle):
                return settle(request.cib, request.settings, request.now_s)
            assert self._baseline is not None
            self._stage = self._stage or Stage(self._baseline)
            return self._stage.play(request)
        except Exception as error:  # the parent raises it
            error.add_note(f"In the worker: {traceback.format_exc()}")
            return error


def _exit_with_parent(connection: socket.socket) -> None:
    """End this process as soon as the parent's socket closes, which may be in the middle of a long case."""
    poller = select.poll()
    poller.register(connection, select.POLLHUP)
    poller.poll()
    os._exit(1)
