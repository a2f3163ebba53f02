# SPDX-License-Identifier: GPL-2.0-or-later
"""When a Persist lets later effects go on, and where its data is, on a disk that fails or hangs."""

from __future__ import annotations

import errno
import os
from pathlib import Path

import pytest

from ha.ipc import disk_files
from ha.ipc.disks import WRITE_TIMEOUT_MS, DiskFault, failure_note, recovery_note
from ha.lib.log_events import DiskFailed, DiskRecovered
from ha.lib.machine import Finished, Keep, Note, Persist
from ha.root import Root
from ha.shell.durable import Store, WorkerFiles
from ha.shell.loop import Loop
from ha.shell.saving import FALLBACK_MS, RETRY_MS, Saver

FULL = OSError(errno.ENOSPC, "No space")


class Files:
    """A Storage whose writes end when the test says so."""

    def __init__(self, *stashed):
        self.disk, self.memory = {}, {each.name: each.data for each in stashed}
        self.writing, self.is_memory_full = None, False
        self.saver = Saver(self, "n1", "/state", stashed)

    def begin_write(self, record):
        assert self.writing is None
        self.writing = record

    def stash(self, record):
        if self.is_memory_full:
            raise FULL
        self.memory[record.name] = record.data

    def unstash(self, record):
        del self.memory[record.name]

    def end_write(self, now, error=None):
        record, self.writing = self.writing, None
        self.disk |= {} if error else {record.name: record.data}
        self.saver.on_written(error, now)

    def news(self):
        return [each.event if isinstance(each, Note) else each for each in self.saver.take_news()]


def test_a_working_disk_is_waited_for_and_leaves_no_timer():
    files = Files()
    files.saver.save(Persist("a", b"1"), 0)
    assert files.saver.is_holding
    files.end_write(2)
    assert not files.saver.is_holding and files.saver.deadline is None
    assert (files.disk, files.memory, files.news()) == ({"a": b"1"}, {}, [])


def test_a_hanging_write_holds_effects_only_once_and_is_reported_later():
    files = Files()
    files.saver.save(Persist("a", b"1", confirm="stored"), 0)
    files.saver.on_deadline(FALLBACK_MS)
    files.saver.save(Persist("a", b"2"), 200)
    assert not files.saver.is_holding and (files.memory, files.news()) == ({"a": b"2"}, [])
    assert files.saver.deadline == WRITE_TIMEOUT_MS
    files.saver.on_deadline(WRITE_TIMEOUT_MS)
    assert files.news() == [DiskFailed("/state", "a write has not finished within 5 s")]
    files.end_write(9_000)
    assert files.memory == {"a": b"2"}, "the disk has only the older data"
    files.end_write(9_001)
    assert (files.disk, files.memory) == ({"a": b"2"}, {})
    assert files.news() == [DiskRecovered("/state"), Finished("stored", None)]


def test_one_failing_file_neither_starves_another_nor_is_hidden_by_it():
    files = Files()
    files.saver.save(Keep("new", b"1"), 0)
    files.end_write(1, FULL)
    files.saver.save(Persist("pair", b"2"), 2)
    files.saver.on_deadline(1 + RETRY_MS)
    files.end_write(502, FULL)
    files.saver.on_deadline(502 + RETRY_MS)
    files.end_write(1_003)
    assert (files.disk, files.memory) == ({"pair": b"2"}, {"new": b"1"})
    assert files.news() == [DiskFailed("/state", "No space")]


def test_effects_wait_if_the_run_directory_is_full_too():
    files = Files()
    files.is_memory_full = True
    files.saver.save(Persist("a", b"1"), 0)
    files.end_write(1, FULL)
    assert files.saver.is_holding
    files.is_memory_full = False
    files.saver.on_deadline(files.saver.deadline)
    assert not files.saver.is_holding


def test_the_next_run_writes_what_was_left():
    files = Files(Persist("a", b"1"))
    files.saver.on_deadline(0)
    files.end_write(1)
    assert (files.disk, files.memory) == ({"a": b"1"}, {})


@pytest.fixture
def loop(tmp_path_factory):
    root = Root(str(tmp_path_factory.mktemp("n")))
    root.run_dir.mkdir(parents=True)
    made = Loop("ccm", root)
    yield made
    made.close()


def test_unsaved_state_overrides_the_disk_unless_that_was_replaced(loop):
    files, records = WorkerFiles(loop, print), [Persist("kept", b"new", plain=True), Persist("restored", b"new")]
    for record in records:
        Store(files.folder).save(Persist(record.name, b"old", record.plain))
        files.stash(record)
    assert files.stashed() == records and files.load() == {"kept": b"new", "restored": b"new"}
    os.utime(files.folder / "kept", (1, 1))
    os.utime(files.folder / "restored.pair", (2**32, 2**32))
    disk_files.discard_outdated(loop.root)
    assert files.load() == {"kept": b"new", "restored": b"old"}
    files.folder.rename(files.folder.with_name("removed"))
    disk_files.discard_outdated(loop.root)
    assert files.load() == {}


def test_a_logged_fault_is_recorded_until_it_ends(loop):
    note = failure_note("n1", "/state", "No space", "it goes on")
    loop.note(note.level, note.text, note.event)
    assert disk_files.read_faults(loop.root) == (DiskFault("/state", "No space", "ccm"),)
    note = recovery_note("n1", "/state")
    loop.note(note.level, note.text, note.event)
    assert disk_files.read_faults(loop.root) == ()


def test_a_read_only_disk_is_found_without_a_write(tmp_path: Path, monkeypatch):
    monkeypatch.setattr(os, "statvfs", lambda path: os.statvfs_result((1, 1, 9, 9, 9, 9, 9, 9, os.ST_RDONLY, 255)))
    root = Root(str(tmp_path))
    assert disk_files.read_faults(root) == (DiskFault(str(root.state_dir), "Read-only file system"),)
