# SPDX-License-Identifier: GPL-2.0-or-later
"""Collects diagnostics about a worker that is late or hung.

A late worker gets SIGQUIT, on which faulthandler dumps the stacks of its threads even if the interpreter is stuck. A
hung worker is killed at once, so rmd reads only /proc and the worker's page (`ha.apphbd.io.progress`).
"""

from __future__ import annotations

import faulthandler
import os
import signal
from pathlib import Path

from ha.lib import proc
from ha.rmd.io.directories import STACKS
from ha.root import Root

SIGNAL = signal.SIGQUIT

MAX_STACKS_BYTES = 256 * 1024
"""A file of stack dumps that is larger than this is truncated at the worker's next start."""

MAX_PROC_BYTES = 400


def stacks_file(root: Root, worker: str) -> Path:
    return root.run_dir / STACKS / worker


def dump_on_signal(root: Root, worker: str) -> None:
    """In a worker, arrange for SIGQUIT to append the stacks of all threads to the worker's dump file."""
    path = stacks_file(root, worker)
    flags = os.O_WRONLY | os.O_CREAT | os.O_APPEND | os.O_CLOEXEC
    try:
        descriptor = os.open(path, flags, 0o640)
        if os.fstat(descriptor).st_size > MAX_STACKS_BYTES:
            os.ftruncate(descriptor, 0)
    except OSError:
        descriptor = 2  # an unwritable file must not keep a worker from starting: its captured output will do
    faulthandler.register(SIGNAL, file=descriptor, all_threads=True, chain=False)


def ask_for_stacks(pid: int) -> None:
    try:
        os.kill(pid, SIGNAL)
    except ProcessLookupError:
        return  # it has died, and will be reaped


def describe_process(pid: int) -> str:
    """Describe where a process is stuck, such as "state D (disk sleep), in nfs_wait_bit_killable".

    For root, the text includes the kernel stack.
    """
    try:
        state = proc.Process(pid).status().get("State", "unknown")
    except OSError:
        state = "unknown"
    channel = _proc(pid, "wchan").strip()
    stack = " < ".join(line.split()[-1] for line in _proc(pid, "stack").splitlines() if line.strip())
    parts = [f"state {state}"]
    if channel and channel != "0":
        parts.append(f"in {channel}")
    if stack:
        parts.append(f"kernel stack {stack[:MAX_PROC_BYTES]}")
    return ", ".join(parts)


def _proc(pid: int, name: str) -> str:
    try:
        return proc.Process(pid).text(name, 4096)
    except OSError:
        return ""
