# SPDX-License-Identifier: GPL-2.0-or-later
"""The program that archives what a former primary has left, in a temporary folder."""

import os

import pytest

from ha.postgresql.archiving import archive_kept_files, command_for
from ha.postgresql.control import Control
from ha.postgresql.positions import Position, Switch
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


@pytest.mark.parametrize(
    ("history", "archived"),
    [
        ((Switch(1, 12 * SEGMENT_BYTES + 160, ""),), {FIRST, SECOND, THIRD}),
        ((Switch(1, 11 * SEGMENT_BYTES, ""),), {FIRST, SECOND}),
        ((Switch(1, 10 * SEGMENT_BYTES + 160, ""),), {FIRST}),
    ],
    ids=["switchover", "fork between segments", "fork in a segment"],
)
def test_writes_that_a_failover_has_undone_do_not_reach_the_archive(server, tmp_path, history, archived):
    own = Position("1", history, 2, 20 * SEGMENT_BYTES, 20 * SEGMENT_BYTES, is_primary=False)
    Wal(server).withhold_undone(own, tmp_path / "diverged")
    archive_kept_files(server)
    assert names(server.archive) == {*archived, HISTORY}
    assert names(tmp_path / "diverged") == {FIRST, SECOND, THIRD} - archived


def test_only_one_process_passes_the_files_on(server):
    with Wal(server).lock_unarchived() as is_locked:
        archive_kept_files(server)
        Wal(server).return_unarchived()
    assert is_locked and len(names(server.unarchived)) == 4 and not names(server.archive)
