# SPDX-License-Identifier: GPL-2.0-or-later
"""Ends a node whose root disk or state directory has not responded for the stall timeout.

Problem. Neither rmd nor a worker waits for a disk in its loop, and their code is in memory. A node with a dead disk
would thus stay a member for ever, although it can run no new program.

Rule. A thread probes both disks. If one probe lasts for the stall timeout, rmd resets the node, and the peers fence it.
An error is a response: a node with a full or read-only disk keeps running. The probe neither writes nor syncs,
because an rmd that dies is replaced only after its thread has returned from the kernel.

If all nodes share the storage, no peer is left to fence them. So rmd outlasts the stall, and the node starts again.
"""

from __future__ import annotations

import contextlib
import mmap
import os
import sys
import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path

from ha.lib.machine import Instant
from ha.rmd.io.log import Log
from ha.root import Root

INTERVAL_MS = 9_000
"""The least time between two probes. An idle rmd takes a turn every 5 s, so it probes at every second one."""

MAX_STEP_MS = 6_000
"""No more of the time between two turns counts against a probe, because the whole machine may have been paused."""

WAIT_STEP_S = 1.0
"""How often `await_response` lets its caller show that it is alive."""


def await_folder(folder: Path) -> None:
    """Return when the folder's file system is not frozen, and its disk has answered a read."""
    with contextlib.suppress(OSError):
        (folder / "no-such-file").unlink()  # the kernel waits for a thaw before it looks for the name
    with contextlib.suppress(OSError):
        if file := next((path for path in folder.rglob("*") if path.is_file() and path.stat().st_size), None):
            await_readable(file)


def await_readable(file: Path) -> None:
    """Return when the file's disk has answered a read that bypasses the cache."""
    with contextlib.suppress(OSError), mmap.mmap(-1, mmap.PAGESIZE) as aligned:
        descriptor = os.open(file, os.O_RDONLY | os.O_DIRECT)
        try:
            os.readv(descriptor, [aligned])
        finally:
            os.close(descriptor)


def probes_of(root: Root) -> dict[Path, Callable[[], None]]:
    """Return the probe for each path. The interpreter stands for the disk with the machine's programs."""
    state, interpreter = root.state_dir, Path(sys.executable)
    return {state: partial(await_folder, state), interpreter: partial(await_readable, interpreter)}


class DiskProbe:
    """Runs the `probes` in turn, and calls `reset(reason)` if one hangs. With a timeout of 0, it does nothing."""

    def __init__(
        self, probes: dict[Path, Callable[[], None]], timeout_ms: int, log: Log, reset: Callable[[str], None]
    ) -> None:
        self._probes = probes
        self._timeout_ms = timeout_ms
        self._log = log
        self._reset = reset
        self._thread: threading.Thread | None = None
        self._path: Path | None = None
        """The path that the thread is probing."""
        self._due: Instant | None = None
        self._turn_at: Instant = 0
        self._waited_ms = 0
        self._has_warned = False

    def turn(self, now: Instant) -> None:
        step_ms, self._turn_at = min(now - self._turn_at, MAX_STEP_MS), now
        if self._thread is not None and self._thread.is_alive():
            self._on_waited(step_ms)
            return
        if self._has_warned:
            self._has_warned = False
            self._log.info(f"the disk responds again after {self._waited_ms // 1000} s")
        if self._due is None:
            self._due = now + INTERVAL_MS  # not during the start, which the peers may be timing
        elif self._timeout_ms and now >= self._due:
            self._due, self._waited_ms = now + INTERVAL_MS, 0
            self._thread = threading.Thread(target=self._probe, name="disk-probe", daemon=True)
            with contextlib.suppress(RuntimeError):  # out of memory or processes: the next probe is due soon
                self._thread.start()

    @property
    def is_stalled(self) -> bool:
        """True if a disk has kept the probe waiting for so long that this is logged."""
        is_probing = self._thread is not None and self._thread.is_alive()
        return is_probing and self._waited_ms >= min(INTERVAL_MS, self._timeout_ms)

    def await_response(self, keep_alive: Callable[[], None]) -> None:
        """Block until the stalled disk responds, and call `keep_alive` meanwhile."""
        assert self._thread is not None
        while self._thread.is_alive():
            keep_alive()
            self._thread.join(WAIT_STEP_S)

    def _probe(self) -> None:
        for path, probe in self._probes.items():
            self._path = path
            probe()

    def _on_waited(self, step_ms: int) -> None:
        self._waited_ms += step_ms
        text = f"the disk of {self._path} has not responded for {self._waited_ms // 1000} s"
        if self._waited_ms >= self._timeout_ms:
            self._reset(f"{text} (stall_timeout_ms)")
        elif self._waited_ms >= INTERVAL_MS and not self._has_warned:
            self._has_warned = True
            self._log.warn(f"{text}; rmd resets this node after {self._timeout_ms // 1000} s")
