# SPDX-License-Identifier: GPL-2.0-or-later
"""On a full or hanging disk, rmd drops log lines and keeps running.

A file size limit simulates the full disk, and a named pipe without a reader the hanging one.
"""

from __future__ import annotations

import os
import resource
from collections.abc import Iterator
from pathlib import Path

import pytest
from supervisor import loggers

import ha.rmd.io.options  # noqa: F401  (it replaces the log handler of supervisor)
from ha.rmd.io.log_files import MAX_QUEUED_BYTES, WRITER, last_output

ROOM_BYTES = 10_000


def problems() -> list[str]:
    WRITER.flush(30)
    return WRITER.take_problems()


@pytest.fixture(autouse=True)
def _idle_writer() -> None:
    problems()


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
def test_a_full_disk_is_reported_once(log: loggers.Logger, tmp_path: Path, max_bytes: int) -> None:
    path = tmp_path / "rmd.log"
    loggers.handle_file(log, str(path), "%(message)s\n", rotating=True, maxbytes=max_bytes, backups=2)
    for number in range(5):
        log.info(f"a line {number}")
    log.close()
    assert problems() == [f"cannot write {path}: File too large; its lines are lost meanwhile"]


@pytest.mark.parametrize(("backups", "expected"), [(2, {"a": "6", "a.1": "45", "a.2": "23"}), (0, {"a": "6"})])
def test_a_log_is_rotated(tmp_path: Path, backups: int, expected: dict[str, str]) -> None:
    log = loggers.getLogger(loggers.LevelsByName.INFO)
    loggers.handle_file(log, str(tmp_path / "a"), "%(message)s", rotating=True, maxbytes=2, backups=backups)
    for number in range(7):
        log.info(b"%d" % number)
    log.close()
    assert not problems()
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == expected


def test_a_hanging_log_blocks_nothing_and_its_queue_is_bounded(tmp_path: Path) -> None:
    path, log = tmp_path / "hanging", loggers.getLogger(loggers.LevelsByName.INFO)
    os.mkfifo(path)
    loggers.handle_file(log, str(path), "%(message)s")
    for data in (b"first\n", b"x" * MAX_QUEUED_BYTES, b"\nlost\n"):
        log.info(data)
        WRITER.flush()
    log.close()
    assert last_output(str(path)).endswith("x\nlost\n")
    assert path.read_bytes() == b"first\n" + b"x" * MAX_QUEUED_BYTES
    assert problems() == ["1 log entries were lost, because a disk did not keep up"]
