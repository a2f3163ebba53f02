# SPDX-License-Identifier: GPL-2.0-or-later
"""The CIBs of past decisions, for crm_simulate and reports: pe-input-NUMBER.xml, of which the oldest go."""

from __future__ import annotations

import os
import re
from collections import deque
from itertools import islice
from pathlib import Path

from ha import whole_file
from ha.cib.language.scores import parse
from ha.pe.model.requests import Decide
from ha.root import Root

MAX_KEPT = 4000
"""Where the configuration sets no limit."""

MAX_BYTES = 200_000_000
"""All together: a large CIB must not fill the disk that the node needs."""

MIN_KEPT = 10
"""However large they are: what led to a mishap is a few decisions back."""

WEIGHED_AT_ONCE = 50
"""Of what earlier workers have left, with each decision: a new DC has no time to look at thousands of files."""

_NAME = re.compile(r"^pe-input-(\d+)\.xml$")


def folder_of(root: Root) -> Path:
    return root.state("pengine") / "inputs"


def newest_first(folder: Path) -> list[Path]:
    """By number, which no clock sets back. Some may be dropped before they are read. Raises OSError."""
    return [_path(folder, number) for number in reversed(_numbers(folder))] if folder.exists() else []


def _numbers(folder: Path) -> list[int]:
    return sorted(int(match[1]) for match in map(_NAME.match, os.listdir(folder)) if match)


def _path(folder: Path, number: int) -> Path:
    return folder / f"pe-input-{number}.xml"


class SavedInputs:
    """`open` comes first. Used by one thread at a time."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self._saved: deque[int] = deque()
        """Their numbers, the oldest first."""
        self._sizes: dict[int, int] = {}
        """Of the newest ones, by number."""
        self._bytes = 0
        self._next = 0
        self._wanted = MAX_KEPT

    def open(self) -> None:
        self.folder.mkdir(mode=0o750, parents=True, exist_ok=True)
        self._saved = deque(_numbers(self.folder))
        self._next = self._saved[-1] + 1 if self._saved else 0

    def _weigh_some(self) -> None:
        known = len(self._sizes)
        for number in islice(reversed(self._saved), known, known + WEIGHED_AT_ONCE):
            try:
                self._sizes[number] = _path(self.folder, number).stat().st_size
            except FileNotFoundError:
                self._sizes[number] = 0  # somebody has made room
            self._bytes += self._sizes[number]

    def save(self, request: Decide) -> str:
        """With the date of the decision in the cib element, in one piece. Returns the path. Raises OSError."""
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
        self._weigh_some()
        self._drop_oldest()
        return str(path)

    def heed(self, wanted: str) -> None:
        """`pe-input-series-max` as the configuration has it, known once it was decided on: 0 keeps none, -1 is no
        limit."""
        number = parse(wanted)
        assert number is not None, f"the option's table lets no {wanted!r} through"
        self._wanted = MAX_KEPT if number < 0 else min(number, MAX_KEPT)
        self._drop_oldest()

    def _drop_oldest(self) -> None:
        while len(self._saved) > self._wanted or (self._bytes > MAX_BYTES and len(self._saved) > MIN_KEPT):
            number = self._saved.popleft()
            self._bytes -= self._sizes.pop(number, 0)
            _path(self.folder, number).unlink(missing_ok=True)
