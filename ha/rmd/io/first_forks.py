# SPDX-License-Identifier: GPL-2.0-or-later
"""Forks the workers that start with the node back to back, and gives each its descriptors afterwards.

A page that rmd changes between two forks exists twice from then on. Starting a process changes many: supervisor opens
pipes and logs, and sends events. Forked before all that, the workers share those pages, which saves 4 MB a node.

This is only an optimisation. A worker that has no such fork is forked normally.
"""

from __future__ import annotations

import contextlib
import os
import socket
import traceback
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NoReturn, TypeAlias

from ha.rmd.io import child
from ha.runner.process import keep_only

Become: TypeAlias = Callable[[list[int]], NoReturn]
"""Turns a fork into a worker that has these descriptors."""

MAX_DESCRIPTORS = 8


class FirstForks:
    """The forks that wait for their descriptors, each with rmd's end of a socket to it."""

    def __init__(self) -> None:
        self._waiting: dict[str, tuple[int, socket.socket]] = {}

    @contextlib.contextmanager
    def prepared(self, workers: Mapping[str, Become]) -> Iterator[None]:
        """Fork a process for each of the workers. Those that were not taken exit at the end of the block."""
        with contextlib.suppress(OSError):  # the worker's normal fork will report the same error
            for name, become in workers.items():
                self._waiting[name] = _fork(become)
        try:
            yield
        finally:
            while self._waiting:
                _, (_, link) = self._waiting.popitem()
                link.close()

    def take(self, name: str, descriptors: Sequence[int]) -> int:
        """Let the fork for this worker start, and return its pid. Return 0 if there is none."""
        if name not in self._waiting:
            return 0
        pid, link = self._waiting.pop(name)
        with link:
            try:
                socket.send_fds(link, [b"!"], descriptors, socket.MSG_NOSIGNAL)
            except OSError:  # it was killed, or too many descriptors are in flight
                return 0
        return pid


def _fork(become: Become) -> tuple[int, socket.socket]:
    """Return the pid of a new waiting fork, and the socket to it. Raises OSError."""
    ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    with theirs:
        try:
            pid = child.fork()
        except OSError:
            ours.close()
            raise
        if pid == 0:
            _wait(theirs.detach(), become)
    return pid, ours


def _wait(descriptor: int, become: Become) -> NoReturn:
    """In the fork, wait for the descriptors and become the worker. Exit if rmd closes the socket instead."""
    try:
        child.begin(executes=False)
        with socket.socket(fileno=keep_only(descriptor)) as link:
            _, descriptors, _, _ = socket.recv_fds(link, 1, MAX_DESCRIPTORS)
        if descriptors:
            become(descriptors)
    except BaseException:
        traceback.print_exc()
    finally:
        os._exit(child.EXIT_CRASHED)
