# SPDX-License-Identifier: GPL-2.0-or-later
"""On a full disk, rmd drops log lines and keeps running. A file size limit simulates the full disk."""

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
def test_logging_to_a_full_disk_does_not_raise(log: loggers.Logger, tmp_path: Path, max_bytes: int) -> None:
    """This includes rotating the file, and closing it for a reload."""
    loggers.handle_file(log, str(tmp_path / "rmd.log"), "%(message)s\n", rotating=True, maxbytes=max_bytes, backups=2)
    for number in range(5):
        log.info(f"a line {number}")
    log.close()


def test_a_full_disk_is_reported_once_and_without_a_traceback(
    log: loggers.Logger, tmp_path: Path, capfd: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "rmd.log"
    loggers.handle_file(log, str(path), "%(message)s\n", rotating=True, maxbytes=100 * ROOM_BYTES, backups=2)
    for number in range(5):
        log.info(f"a line {number}")
    log.close()
    assert capfd.readouterr().err == f"rmd: cannot write {path}: File too large; its lines are lost meanwhile\n"
