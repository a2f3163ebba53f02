# SPDX-License-Identifier: GPL-2.0-or-later
"""Saves the registrations of applications, and watches adopted processes through pidfds (safe from pid reuse)."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Protocol

from msgspec.structs import replace

from ha.apphbd.model.registrations import (
    MAX_FILE_BYTES,
    AwaitEnd,
    Ended,
    Registration,
    RegistrationsError,
    decode,
    encode,
)
from ha.lib import proc, system_calls, whole_file
from ha.lib.machine import Level
from ha.root import Root, kernel_boot_id

FILE = "applications"
"""The file's name in the run directory. Entries of an earlier boot are ignored, or they could cause a reset loop."""


class Host(Protocol):
    """The callbacks that the file needs from apphbd's loop."""

    def watch(self, fd: int, on_readable: Callable[[], None], /) -> None: ...
    def unwatch(self, fd: int, /) -> None: ...
    def note(self, level: Level, text: str) -> None: ...
    def finished(self, operation: str, outcome: object) -> None: ...


class RegistrationFile:
    def __init__(self, root: Root, host: Host) -> None:
        self.path = root.run_dir / FILE
        self._host = host
        self._begun: dict[int, int] = {}
        self._boot_id = kernel_boot_id()

    def load(self) -> tuple[Registration, ...]:
        """Return the registrations that a previous apphbd saved in this boot. An invalid file is logged and ignored."""
        try:
            with self.path.open("rb") as file:
                found = decode(file.read(MAX_FILE_BYTES + 1))
        except FileNotFoundError:
            return ()
        except (OSError, RegistrationsError) as error:
            self._host.note(
                "error", f"cannot read {self.path}: {error}; applications must register again to be monitored"
            )
            return ()
        found = tuple(one for one in found if one.boot_id in {self._boot_id, ""})
        self._begun = {one.pid: one.begun for one in found}
        return found

    def keep(self, registrations: tuple[Registration, ...]) -> None:
        self._begun = {one.pid: self._begun.get(one.pid) or begun(one.pid) for one in registrations}
        known = tuple(replace(one, begun=self._begun[one.pid], boot_id=self._boot_id) for one in registrations)
        try:
            if known:
                whole_file.replace(self.path, encode(known), durable=False)
            else:
                self.path.unlink(missing_ok=True)
        except OSError as error:
            self._host.note("warning", f"cannot write {self.path}: {error.strerror}")

    def await_end(self, operation: str, request: AwaitEnd) -> None:
        try:
            pidfd = system_calls.pidfd_open(request.pid)
        except OSError:
            self._host.finished(operation, Ended())
            return
        if begun(request.pid) != request.begun:
            os.close(pidfd)
            self._host.finished(operation, Ended())
            return
        self._host.watch(pidfd, lambda: self._ended(operation, pidfd))

    def _ended(self, operation: str, pidfd: int) -> None:
        self._host.unwatch(pidfd)
        os.close(pidfd)
        self._host.finished(operation, Ended())


def begun(pid: int) -> int:
    """Return a process's start time in clock ticks since boot, or 0 if it has exited."""
    try:
        stat = proc.Process(pid).stat()
    except OSError:
        return 0
    return 0 if stat.has_exited else stat.start_ticks
