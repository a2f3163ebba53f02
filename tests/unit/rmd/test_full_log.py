# SPDX-License-Identifier: GPL-2.0-or-later
"""rmd's log on a full disk: lines are lost, and rmd goes on. A limit on file sizes stands for the disk."""

from __future__ import annotations

import resource
from collections.abc import Iterator
from pathlib import Path

import pytest
from supervisor import loggers

import ha.rmd.io.options  # noqa: F401  (it replaces the log handler of supervisor)

ROOM_BYTES = 10_000


@pytest.fixture
def log(tmp_path: Path) -> Iterator[loggers.Logger]:
    path = tmp_path / "rmd.log"
    path.write_bytes(b"x" * ROOM_BYTES)
    before = resource.getrlimit(resource.RLIMIT_FSIZE)
    log = loggers.getLogger(loggers.LevelsByName.INFO)
    resource.setrlimit(resource.RLIMIT_FSIZE, (ROOM_BYTES, before[1]))
    yield log
    resource.setrlimit(resource.RLIMIT_FSIZE, before)


@pytest.mark.parametrize("max_bytes", [ROOM_BYTES + 5, 100 * ROOM_BYTES])
def test_a_full_disk_ends_neither_a_line_nor_the_log(log: loggers.Logger, tmp_path: Path, max_bytes: int) -> None:
    """Also where the file is about to be rotated, and when it is closed for a reload."""
    loggers.handle_file(log, str(tmp_path / "rmd.log"), "%(message)s\n", rotating=True, maxbytes=max_bytes, backups=2)
    for number in range(5):
        log.info(f"a line {number}")
    log.close()
