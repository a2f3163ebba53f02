# SPDX-License-Identifier: GPL-2.0-or-later
"""The program that archives what a former primary has left, in a temporary folder."""

import os

import pytest

from ha.postgresql.archiving import archive_kept_files, command_for
from ha.postgresql.control import Control
from ha.postgresql.surroundings import Surroundings
from ha.postgresql.wal import Wal
from tests.unit.postgresql.test_wal import FIRST, HISTORY, SECOND, SEGMENT_BYTES, THIRD, Folder, names


class Archiving(Folder):
    def __init__(self, folder):
        super().__init__(folder)
        self.log, self.archive = folder / "log", folder / "archive"
        self.archive.mkdir()
        self.values = {"archive_mode": "on", "archive_library": "", "archive_command": "cp %p $VAULT/%f"}

    def configured(self, name):
        return self.values[name]

    def surroundings(self):
        return Surroundings({"VAULT": str(self.archive)}, [])

    def control(self):
        return Control("1", "shut down", 1, 0, SEGMENT_BYTES, {})

    def credentials(self):
        return {}


@pytest.fixture
def server(tmp_path):
    server = Archiving(tmp_path)
    for name in (FIRST, SECOND, THIRD):
        server.add(name, "ready")
        os.truncate(server.wal / name, SEGMENT_BYTES)
    server.add(HISTORY, "ready")
    Wal(server).keep_unarchived()
    return server


def test_the_placeholders_are_replaced_as_postgresql_does():
    assert command_for("cp %p %f 100%% %%f %x", "../kept/A") == "cp ../kept/A A 100% %f %x"


@pytest.mark.parametrize(
    "command",
    ["cp %p $VAULT/%f", "cp $PGDATA/%p $VAULT", "test -e $(dirname %p)/archive_status/%f.ready && cp pg_wal/%f $VAULT"],
)
def test_the_kept_files_reach_the_archive_and_are_deleted(server, command):
    server.values["archive_command"] = command
    archive_kept_files(server)
    assert names(server.archive) == {FIRST, SECOND, THIRD, HISTORY} and not names(server.unarchived)
    assert (server.archive / FIRST).read_bytes() == (server.wal / FIRST).read_bytes()


def test_a_refused_file_stays_and_does_not_hold_up_the_others(server):
    server.values["archive_command"] = f"test %f != {FIRST} && cp %p $VAULT"
    archive_kept_files(server)
    assert (
        names(server.unarchived) == {FIRST} and f"has failed for {server.unarchived / FIRST}" in server.log.read_text()
    )


def test_a_hanging_command_is_ended_and_the_run_gives_up(server):
    server.values["archive_command"] = "sleep 600; cp %p $VAULT"
    archive_kept_files(server, limit_s=0.02)
    assert len(names(server.unarchived)) == 4 and server.log.read_text().count("has failed") == 3


def test_a_file_that_was_reused_or_cut_short_is_not_archived(server):
    server.add(FIRST, page_of=THIRD)
    os.truncate(server.wal / FIRST, SEGMENT_BYTES)
    os.truncate(server.wal / SECOND, 100)
    archive_kept_files(server)
    assert names(server.archive) == {THIRD, HISTORY} and server.log.read_text().count("is damaged") == 2


@pytest.mark.parametrize("setting", [{"archive_mode": "off"}, {"archive_library": "other"}, {"archive_command": ""}])
def test_without_a_command_the_files_stay(server, setting):
    server.values |= setting
    archive_kept_files(server)
    assert len(names(server.unarchived)) == 4 and not names(server.archive)


def test_only_one_process_passes_the_files_on(server):
    with Wal(server).lock_unarchived() as is_locked:
        archive_kept_files(server)
        Wal(server).return_unarchived()
    assert is_locked and len(names(server.unarchived)) == 4 and not names(server.archive)
