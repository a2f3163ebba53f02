# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the timeouts from the headers of sbd's disks, and the names of their slots.

A process that reads a hanging disk cannot be killed. So nothing waits for such a process, and no further one is started
while one of sbd hangs on that disk.
"""

from __future__ import annotations

import contextlib
import re
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

from ha.lib.proc import PROC, as_text
from ha.lib.sbd.model import WatchedSlot
from ha.lib.sbd.settings import PROGRAM
from ha.lib.sbd.watchers import hanging_disks
from ha.root import Root

DUMP_TIMEOUT_S = 15
"""For all disks together. sbd gives up on a read after 3 s by default, but cannot exit before the read has ended."""
_LAST_LOOK_S = 0.1
"""The time to collect the output of a command after another has used up the timeout."""


def read_timeouts_s(root: Root, disks: Sequence[str], *names: str, proc: Path = PROC) -> list[int]:
    """Return the longest value of each named timeout on those disks that `sbd dump` can read. Blocks.

    The names are "watchdog", "loop", and "msgwait", for which a fence agent waits after writing its message. Raises
    OSError if no disk can be read.
    """
    outputs, failures = _run_sbd(root, disks, "dump", proc)
    text = "\n".join(done.stdout for done in outputs.values())
    found = [re.findall(rf"^Timeout \({name}\) *: *([0-9]{{1,9}})$", text, re.MULTILINE) for name in names]
    if all(found):
        return [max(map(int, values)) for values in found]
    failures += (_lacks(done, "header") for done in outputs.values())
    raise OSError(as_text("; ".join(failures)))  # a path may come from the title of a process


def read_slot_name(root: Root, slots: Sequence[WatchedSlot]) -> str:
    """Return the name of the slots that one daemon watches. Blocks. Raises OSError if no disk shows it.

    A daemon has the same name on all its disks, so any disk that can be read suffices.
    """
    numbers = dict(slots)
    outputs, failures = _run_sbd(root, list(numbers), "list", PROC)
    for disk, done in outputs.items():
        if found := re.search(rf"^{numbers[disk]}\t([^\t\n]+)\t", done.stdout, re.MULTILINE):
            return found[1]
        failures.append(_lacks(done, f"slot {numbers[disk]}"))
    raise OSError(as_text("; ".join(failures)))


def _lacks(done: subprocess.CompletedProcess[str], what: str) -> str:
    return f"`{' '.join(done.args)}` shows no {what} (exit code {done.returncode})"


def _run_sbd(
    root: Root, disks: Sequence[str], verb: str, proc: Path
) -> tuple[dict[str, subprocess.CompletedProcess[str]], list[str]]:
    """Run a command of sbd for each disk, all at once. Return those that have ended, and why the others have not.

    Raises OSError if sbd cannot be started.
    """
    hanging = hanging_disks(disks, proc)
    outputs, failures = {}, [f"the disk {disk} hangs" for disk in sorted(hanging)]
    commands = {disk: [str(root.path(PROGRAM)), "-d", disk, verb] for disk in disks if disk not in hanging}
    with contextlib.ExitStack() as stack:
        processes = {disk: stack.enter_context(_started(command)) for disk, command in commands.items()}
        end = time.monotonic() + DUMP_TIMEOUT_S
        for disk, process in processes.items():
            try:
                output, _ = process.communicate(timeout=max(end - time.monotonic(), _LAST_LOOK_S))
            except subprocess.TimeoutExpired:
                failures.append(f"`{' '.join(commands[disk])}` did not end within {DUMP_TIMEOUT_S} s")
                continue
            text = output.decode(errors="replace")
            outputs[disk] = subprocess.CompletedProcess(commands[disk], process.returncode, text)
    return outputs, failures


@contextlib.contextmanager
def _started(command: Sequence[str]) -> Iterator[subprocess.Popen[bytes]]:
    """Start a process, and kill it afterwards. Unlike Popen's own context, this does not wait for its end."""
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert process.stdout is not None
    with process.stdout:
        try:
            yield process
        finally:
            process.kill()
