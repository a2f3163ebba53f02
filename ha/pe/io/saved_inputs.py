# SPDX-License-Identifier: GPL-2.0-or-later
"""Saves the CIB of each scheduler run as pe-input-NUMBER.xml, for crm_simulate and reports, and removes the oldest."""

from __future__ import annotations

import contextlib
import os
import re
from collections import deque
from collections.abc import Callable
from itertools import islice
from pathlib import Path
from threading import Thread

from ha.lib import whole_file
from ha.pe.model.requests import Decide
from ha.root import Root

MAX_KEPT = 4000
"""The most inputs that are kept, even if the configuration sets no limit."""

MAX_BYTES = 200_000_000
"""The most disk space that all saved inputs may use, so that a large CIB cannot fill the disk."""

MIN_KEPT = 10
"""The number of inputs that are kept regardless of size, since the cause of an incident lies a few runs back."""

SIZES_READ_PER_SAVE = 50
"""How many older files have their size read per save. A new DC has no time to stat thousands of files at once."""

SAVE_TIMEOUT_S = 1.0
"""How long a decision waits for the disk, which only a frozen or dying one needs."""

_NAME = re.compile(r"^pe-input-(\d+)\.xml$")


def folder_of(root: Root) -> Path:
    return root.state("pengine") / "inputs"


def newest_first(folder: Path) -> list[Path]:
    """Return the paths of the saved inputs, highest number first. Raise OSError if the folder cannot be read.

    Numbers are used because the clock can be set back. A file may be removed before the caller reads it.
    """
    return [_path(folder, number) for number in reversed(_numbers(folder))] if folder.exists() else []


def _numbers(folder: Path) -> list[int]:
    return sorted(int(match[1]) for match in map(_NAME.match, os.listdir(folder)) if match)


def _path(folder: Path, number: int) -> Path:
    return folder / f"pe-input-{number}.xml"


class SavedInputs:
    """The folder of saved scheduler inputs. Call `open` first. Not thread-safe."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._saved: deque[int] = deque()
        """The numbers of the saved inputs, oldest first."""
        self._sizes: dict[int, int] = {}
        """The file sizes that are known so far, by number. They are read from the newest file backwards."""
        self._bytes = 0
        self._next = 0
        self._wanted = MAX_KEPT

    def open(self) -> None:
        self.folder.mkdir(mode=0o750, parents=True, exist_ok=True)
        self._saved = deque(_numbers(self.folder))
        self._next = self._saved[-1] + 1 if self._saved else 0

    def _read_some_sizes(self) -> None:
        known = len(self._sizes)
        for number in islice(reversed(self._saved), known, known + SIZES_READ_PER_SAVE):
            try:
                self._sizes[number] = _path(self.folder, number).stat().st_size
            except FileNotFoundError:
                self._sizes[number] = 0  # the file was removed by someone else
            self._bytes += self._sizes[number]

    def save(self, request: Decide) -> str:
        """Write the request's CIB atomically, with its execution-date added, and return the path. May raise OSError."""
        text = request.cib_xml
        start = text.find(b"<cib")
        if start >= 0 and b"execution-date=" not in text[start : text.find(b">", start)]:
            at = start + len(b"<cib")
            text = text[:at] + f' execution-date="{request.now_s}"'.encode() + text[at:]
        path = _path(self.folder, self._next)
        whole_file.replace(path, text, mode=0o640, durable=False)
        self._saved.append(self._next)
        self._sizes[self._next] = len(text)
        self._bytes += len(text)
        self._next += 1
        self._read_some_sizes()
        self._drop_oldest()
        return str(path)

    def set_limit(self, number: int) -> None:
        """Apply pe-input-series-max, and remove surplus inputs: 0 keeps none, and -1 keeps up to MAX_KEPT."""
        self._wanted = MAX_KEPT if number < 0 else min(number, MAX_KEPT)
        self._drop_oldest()

    def _drop_oldest(self) -> None:
        while len(self._saved) > self._wanted or (self._bytes > MAX_BYTES and len(self._saved) > MIN_KEPT):
            number = self._saved.popleft()
            self._bytes -= self._sizes.pop(number, 0)
            _path(self.folder, number).unlink(missing_ok=True)


class InputWriter:
    """Uses SavedInputs from a thread of its own, so that a failing or hanging disk does not hold up a decision."""

    def __init__(self, inputs: SavedInputs) -> None:
        self._inputs = inputs
        self._is_open = False
        self._thread: Thread | None = None

    def save(self, request: Decide) -> str:
        """Return the path of the saved input, or "" if it could not be saved in time."""
        paths: list[str] = []
        self._attempt(lambda: paths.append(self._inputs.save(request)))
        return "".join(paths)

    def set_limit(self, number: int) -> None:
        self._attempt(lambda: self._inputs.set_limit(number))

    def _attempt(self, work: Callable[[], None]) -> None:
        """Wait for `work` for at most SAVE_TIMEOUT_S. While earlier work still hangs, leave it out."""
        if self._thread is None or not self._thread.is_alive():
            self._thread = Thread(target=self._run, args=(work,), name="pengine-inputs", daemon=True)
            self._thread.start()
            self._thread.join(SAVE_TIMEOUT_S)

    def _run(self, work: Callable[[], None]) -> None:
        with contextlib.suppress(OSError):  # the decision names no input then, and the cib reports the disk
            if not self._is_open:
                self._inputs.open()
                self._is_open = True
            work()
