# SPDX-License-Identifier: GPL-2.0-or-later
"""An ext4 file system for a lab host, which can turn read-only under open files as it does after an I/O error.

A read-only bind mount does not affect a file that is already open, so it is no test for a daemon that keeps a journal.
"""

from __future__ import annotations

import contextlib
import os
import stat
import subprocess
from collections.abc import Iterator

from tests.lab.hosts import Host, LabError, wait_until

SIZE = "64M"
DEVICE = "/run/lab-disk"


def why_not() -> str:
    """Return why a host cannot have such a disk here, or "" if it can."""
    free = subprocess.run(["losetup", "--find"], capture_output=True, text=True, check=False).stdout.strip()
    return "" if os.path.exists(free) else "the machine has no loop device"


class Disk:
    """A disk for one folder of a running host. It begins with the folder's files, and keeps its own over a reboot."""

    def __init__(self, host: Host, folder: str) -> None:
        self._host, self._folder = host, folder
        self._image = host.dir / f"{folder.replace('/', '-')}.ext4".lstrip("-")
        host.run(["mkdir", "-p", folder])
        subprocess.run(
            ["mke2fs", "-q", "-t", "ext4", "-d", host.path(folder), self._image, SIZE],
            stdout=subprocess.DEVNULL,
            check=True,
        )

    def mount(self) -> None:
        """Mount the disk until the host loses power. The kernel then frees the loop device."""
        attached = ["losetup", "--associated", self._image]
        wait_until(lambda: not subprocess.check_output(attached), 30, what="the previous boot releases the disk")
        loop = subprocess.check_output(["losetup", "--find", "--show", self._image], text=True).strip()
        try:
            self._host.path(DEVICE).unlink(missing_ok=True)  # that of the host's other disk
            os.mknod(self._host.path(DEVICE), stat.S_IFBLK | 0o600, os.stat(loop).st_rdev)
            self._host.run(["mount", "-t", "ext4", "-o", "errors=remount-ro", DEVICE, self._folder])
        finally:
            subprocess.run(["losetup", "--detach", loop], check=True)  # takes effect when the device is unused

    @contextlib.contextmanager
    def frozen(self) -> Iterator[None]:
        """Let every write wait until the block ends, as on storage that pauses."""
        self._host.run(["fsfreeze", "--freeze", self._folder])
        try:
            yield
        finally:
            self._host.run(["fsfreeze", "--unfreeze", self._folder])

    def turn_read_only(self) -> None:
        """Abort the file system's journal. Every write fails from now on, until the host has rebooted."""
        self._host.run(["mount", "-o", "remount,abort", self._folder], check=False)  # it may report the abort itself
        if self._host.run(["touch", self._folder], check=False).returncode == 0:
            raise LabError(f"{self._host}: {self._folder} is still writable")
