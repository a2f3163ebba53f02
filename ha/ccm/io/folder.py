# SPDX-License-Identifier: GPL-2.0-or-later
"""A register in a folder that all nodes mount: a cluster file system, or NFS version 3 or later.

Each grant is a file `grant.NUMBER`, and the highest number is current. The compare-and-swap is a hard link, which all
these file systems refuse for an existing name; advisory locks and O_EXCL are not reliable on all of them. A writer
checks again afterwards, and has lost if it was delayed for so long that its number had already been cleaned up.

An operator creates the file MARK once. Without it, an unmounted share would look like an empty register on the local
disk, and a claim there would cause split brain.
"""

from __future__ import annotations

import os
import re
import shutil
import tempfile
from pathlib import Path

from ha.ccm.io.register import Ready, Register, at_once
from ha.ccm.model.register import GRANT_LIMIT_BYTES, Contents, Failed, Outdated, ReadOutcome, WriteOutcome, Written
from ha.lib.whole_file import sync_folder

MARK = "tie-breaker"
KEPT = 16
"""How many of the latest grants are kept, which also serve as a history for operators."""

_GRANT = re.compile(r"grant\.(\d{1,15})", re.ASCII)
READ_ATTEMPTS = 10


class FolderRegister:
    def __init__(self, folder: str) -> None:
        self._folder = Path(folder)
        self.name = f"lease in {folder}"

    def read(self) -> ReadOutcome:
        for _ in range(READ_ATTEMPTS):
            numbers = self._numbers()
            if not numbers:
                if not (self._folder / MARK).exists():
                    return Failed(f"{self.name}: there is no file {MARK}: is the shared file system mounted?")
                return Contents("", b"")
            try:
                with self._path(numbers[-1]).open("rb") as file:
                    return Contents(str(numbers[-1]), file.read(GRANT_LIMIT_BYTES + 1))
            except FileNotFoundError:
                continue  # later writers have cleaned it up
        raise OSError("the grants change faster than they can be read")

    def write(self, version: str, data: bytes, ready: Ready = at_once) -> WriteOutcome:
        number = int(version or 0) + 1
        handle, name = tempfile.mkstemp(prefix="claim.", dir=self._folder)
        written = Path(name)
        try:
            self._put(handle, data)
            ready()
            try:
                os.link(written, self._path(number))
            except FileExistsError:
                return Outdated()
            except OSError as error:
                return Failed(f"{self.name}: cannot create a hard link: {error.strerror}")
        finally:
            written.unlink(missing_ok=True)
        sync_folder(self._folder)
        numbers = self._numbers()
        if numbers[-1:] != [number]:
            return Outdated()
        for old in numbers[:-KEPT]:
            self._path(old).unlink(missing_ok=True)
        return Written()

    def trial_writers(self, suffix: str, count: int) -> list[Register]:
        return [_TrialFolder(str(self._folder / suffix))] * count

    def remove(self) -> None:
        shutil.rmtree(self._folder)

    def _path(self, number: int) -> Path:
        return self._folder / f"grant.{number}"

    def _numbers(self) -> list[int]:
        return sorted(int(match[1]) for name in os.listdir(self._folder) if (match := _GRANT.fullmatch(name)))

    @staticmethod
    def _put(handle: int, data: bytes) -> None:
        with os.fdopen(handle, "wb") as file:
            os.fchmod(file.fileno(), 0o644)  # the cluster's user need not have the same number on every node
            file.write(data)
            file.flush()
            os.fsync(file.fileno())


class _TrialFolder(FolderRegister):
    """A subfolder for a race, which is created and marked when it is read."""

    def read(self) -> ReadOutcome:
        self._folder.mkdir(exist_ok=True)
        (self._folder / MARK).touch()
        return super().read()
