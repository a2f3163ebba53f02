# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads msgwait from the headers of sbd's disks: the time for which a fence agent waits after writing its message."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Sequence

from ha.root import Root
from ha.sbd.settings import PROGRAM

DUMP_TIMEOUT_S = 15
"""sbd gives up on a disk after 3 s by default, and reads up to three in turn."""
_MSGWAIT = re.compile(rb"^Timeout \(msgwait\) *: *([0-9]{1,9})$", re.MULTILINE)


def read_msgwait_s(root: Root, disks: Sequence[str]) -> int:
    """Return the longest msgwait of those disks that `sbd dump` can read. Blocks. Raises OSError if it reads none."""
    command = [str(root.path(PROGRAM)), *(word for disk in disks for word in ("-d", disk)), "dump"]
    # subprocess.run would wait for the killed process, which does not end while its disk hangs.
    process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    try:
        output, _ = process.communicate(timeout=DUMP_TIMEOUT_S)
    except subprocess.TimeoutExpired:
        process.kill()
        raise OSError(f"`{' '.join(command)}` did not end within {DUMP_TIMEOUT_S} s") from None
    if waits := _MSGWAIT.findall(output):
        return max(map(int, waits))
    raise OSError(f"`{' '.join(command)}` shows no header (exit code {process.returncode})")
