# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads the timeouts from the headers of sbd's disks, and the names of their slots."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Sequence

from ha.lib.proc import as_text
from ha.lib.sbd.model import WatchedSlot
from ha.lib.sbd.settings import PROGRAM
from ha.root import Root

DUMP_TIMEOUT_S = 15
"""sbd gives up on a disk after 3 s by default, and reads up to three in turn."""


def read_timeouts_s(root: Root, disks: Sequence[str], *names: str) -> list[int]:
    """Return the longest value of each named timeout on those disks that `sbd dump` can read. Blocks.

    The names are "watchdog", "loop", and "msgwait", for which a fence agent waits after writing its message. Raises
    OSError if no disk can be read.
    """
    done = _run_sbd(root, disks, "dump")
    found = [re.findall(rf"^Timeout \({name}\) *: *([0-9]{{1,9}})$", done.stdout, re.MULTILINE) for name in names]
    if all(found):
        return [max(map(int, values)) for values in found]
    raise OSError(f"`{' '.join(done.args)}` shows no header (exit code {done.returncode})")


def read_slot_name(root: Root, slots: Sequence[WatchedSlot]) -> str:
    """Return the name of the slots that one daemon watches. Blocks. Raises OSError if no disk shows it.

    A daemon has the same name on all its disks, so the first disk that can be read suffices.
    """
    failures = []
    for disk, number in slots:
        try:
            return _read_name(root, disk, number)
        except OSError as error:
            failures.append(as_text(str(error)))  # the path comes from the title of a process
    raise OSError("; ".join(failures))


def _read_name(root: Root, disk: str, number: int) -> str:
    done = _run_sbd(root, [disk], "list")
    if found := re.search(rf"^{number}\t([^\t\n]+)\t", done.stdout, re.MULTILINE):
        return found[1]
    raise OSError(f"`{' '.join(done.args)}` shows no slot {number} (exit code {done.returncode})")


def _run_sbd(root: Root, disks: Sequence[str], verb: str) -> subprocess.CompletedProcess[str]:
    """Run a command of sbd that reads these disks. Raises OSError if it cannot be started or does not end."""
    command = [str(root.path(PROGRAM)), *(word for disk in disks for word in ("-d", disk)), verb]
    # subprocess.run would wait for the killed process, which does not end while its disk hangs.
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    try:
        output, _ = process.communicate(timeout=DUMP_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        process.kill()
        raise OSError(f"`{' '.join(command)}` did not end within {DUMP_TIMEOUT_S} s") from None
    return subprocess.CompletedProcess(command, process.returncode, output.decode(errors="replace"))
