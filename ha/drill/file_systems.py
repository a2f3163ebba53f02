# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads file systems that may never answer, such as NFS without its server."""

from __future__ import annotations

import os
from collections.abc import Callable
from concurrent.futures import Future
from threading import Thread
from typing import BinaryIO, TypeVar

from ha.drill.model import is_below
from ha.lib import proc

TIMEOUT_S = 10
_OF_THE_SYSTEM = ("/proc", "/sys", "/dev", "/run", "/snap", "/var/lib/docker", "/var/lib/containers")

T = TypeVar("T")


class Silent(Exception):
    """A file system has not answered in time."""


class FileSystems:
    """The node's mounts. One that has not answered is not asked again."""

    def __init__(self, timeout_s: float = TIMEOUT_S) -> None:
        self._timeout_s = timeout_s
        self._points = sorted(set(map(proc.as_text, mount_points())), key=len, reverse=True)
        self._silent: set[str] = set()

    def with_data(self) -> tuple[str, ...]:
        """Return the mount points that may hold a service's data."""
        return tuple(each for each in self._points if each != "/" and not is_below(each, _OF_THE_SYSTEM))

    def mount_of(self, path: str) -> str:
        return next((each for each in self._points if is_below(proc.as_text(path), [each])), "/")

    def read(self, path: str, reader: Callable[[], T]) -> T:
        """Return the result of `reader`, which reads this path. Raises Silent, and then leaves a thread behind."""
        mount = self.mount_of(path)
        if mount in self._silent:
            raise Silent(mount)
        result: Future[T] = Future()

        def work() -> None:
            try:
                result.set_result(reader())
            except BaseException as error:
                result.set_exception(error)

        thread = Thread(target=work, daemon=True)
        thread.start()
        thread.join(self._timeout_s)
        if result.done():
            return result.result()
        if mount != "/":  # otherwise a symbolic link has led to another mount
            self._silent.add(mount)
        raise Silent(mount)


def open_without_waiting(path: str) -> BinaryIO:
    """Open a file for reading. It does not wait for a writer if the file has become a pipe."""
    return open(path, "rb", opener=lambda name, flags: os.open(name, flags | os.O_NONBLOCK))


def mount_points() -> list[str]:
    """Return the exact paths of this process's mount points, without touching them."""
    return [each.point for each in proc.Process().mounts()]
