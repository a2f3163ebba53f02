# SPDX-License-Identifier: GPL-2.0-or-later
"""One rmd per root."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from ha.rmd.io.pidfile import AlreadyRunning, PidFile, holder, read_pid


def test_the_file_contains_our_pid_while_it_is_locked(tmp_path: Path) -> None:
    path = tmp_path / "rmd.pid"
    assert holder(path) is None
    with PidFile(path):
        assert read_pid(path) == os.getpid()
        assert holder(path) == os.getpid()
    assert not path.exists()
    assert holder(path) is None


def test_a_second_instance_reports_the_running_pid(tmp_path: Path) -> None:
    path = tmp_path / "rmd.pid"
    with PidFile(path), pytest.raises(AlreadyRunning, match=f"already running with pid {os.getpid()}"):
        PidFile(path).acquire()


def test_a_stale_file_is_ignored(tmp_path: Path) -> None:
    path = tmp_path / "rmd.pid"
    path.write_text("1\n")
    assert holder(path) is None
    with PidFile(path):
        assert read_pid(path) == os.getpid()


def test_a_malformed_file_is_overwritten(tmp_path: Path) -> None:
    path = tmp_path / "rmd.pid"
    path.write_bytes(b"\xff\x00 no number" * 100)
    with PidFile(path):
        assert read_pid(path) == os.getpid()


def test_waiting_for_the_lock_times_out(tmp_path: Path) -> None:
    path = tmp_path / "rmd.pid"
    with PidFile(path), pytest.raises(AlreadyRunning):
        PidFile(path, wait_ms=50).acquire()


@pytest.mark.parametrize("content", ["", "1\n", "0\n", "4194305\n", "no number"])
def test_the_holder_of_the_lock_counts_whatever_the_file_says(tmp_path: Path, content: str) -> None:
    path = tmp_path / "rmd.pid"
    with PidFile(path):
        path.write_text(content)
        assert holder(path) == os.getpid()


def test_a_test_of_the_lock_is_not_taken_for_rmd(tmp_path: Path) -> None:
    path, found = tmp_path / "rmd.pid", []
    path.write_text("1\n")
    holder(path, if_unlocked=lambda: found.append(holder(path)))
    assert found == [None]


def test_a_locked_file_without_a_known_holder_is_an_error(tmp_path: Path, monkeypatch) -> None:
    path = tmp_path / "rmd.pid"
    monkeypatch.setattr("ha.lib.proc.exclusive_lockers", lambda inode: [])
    with PidFile(path), pytest.raises(OSError, match="locked, but does not name the process"):
        path.write_text("")
        holder(path)
