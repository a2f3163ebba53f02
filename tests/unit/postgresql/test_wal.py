# SPDX-License-Identifier: GPL-2.0-or-later
"""The WAL files and the script for the archive, in a temporary folder."""

import contextlib
import subprocess
import sys

import pytest

from ha.lib.errors import Error
from ha.postgresql.control import Control
from ha.postgresql.server import Server
from ha.postgresql.wal import ALL_FILES, HISTORIES, SEGMENTS, Wal, restore_script

SEGMENT_BYTES = 1 << 24
FIRST, SECOND, THIRD, HISTORY = (*(f"0000000100000000{number:08X}" for number in (9, 10, 11)), "00000002.history")


class Folder(Server):
    """A server's files, which the user of the tests owns. `records` has the LSNs that pg_waldump finds."""

    def __init__(self, folder):
        self.data, self.config, self.restore_script = folder / "main", folder, folder / "restore"
        self.unarchived, self.wal = self.beside_data("unarchived"), self.data / "pg_wal"
        self.restore_command, self.records = "", set()
        (self.wal / "archive_status").mkdir(parents=True)

    def as_owner(self):
        return contextlib.nullcontext()

    def run(self, program, *arguments):
        if program == "postgres" and self.restore_command is not None:
            return self.restore_command
        if program == "pg_waldump" and arguments[arguments.index("--start") + 1] in self.records:
            return ""
        raise Error(f"{program} has failed")

    def add(self, name, status=None, page_of=None):
        """Write a file. A segment's first page has its own address, or that of the segment that it was before."""
        address = int((page_of or name)[-8:], 16) * SEGMENT_BYTES if len(name) == 24 else 0
        (self.wal / name).write_bytes(bytes(8) + address.to_bytes(8, sys.byteorder) + name.encode())
        if status:
            (self.wal / f"archive_status/{name}.{status}").touch()

    def statuses(self):
        return names(self.wal / "archive_status")


def names(folder):
    return {each.name for each in folder.glob("*")}


@pytest.fixture
def server(tmp_path):
    return Folder(tmp_path)


def test_unarchived_files_outlive_the_replica_and_return_to_the_archiver(server):
    server.add(FIRST, "done")
    server.add(SECOND, "ready")
    server.add(HISTORY, "ready")
    server.add(THIRD)
    content = (server.wal / SECOND).read_bytes()
    Wal(server).keep_unarchived()
    assert names(server.unarchived) == {SECOND, HISTORY} and server.has_unarchived()
    assert server.statuses() == {f"{name}.done" for name in (FIRST, SECOND, HISTORY)}
    (server.wal / SECOND).unlink()
    Wal(server).return_unarchived()
    assert (server.wal / SECOND).read_bytes() == content and not server.has_unarchived()
    assert server.statuses() == {f"{FIRST}.done", f"{SECOND}.ready", f"{HISTORY}.ready"}


def test_nothing_is_kept_or_returned_if_all_is_archived(server):
    server.add(FIRST, "done")
    (server.wal / f"archive_status/{SECOND}.ready").touch()  # A crash can leave a status without its file.
    Wal(server).keep_unarchived()
    Wal(server).return_unarchived()
    assert not server.unarchived.exists()


def test_an_interrupted_keeping_is_completed_and_earlier_files_stay(server):
    server.add(SECOND, "ready")
    server.unarchived.mkdir()
    for name in (FIRST, SECOND):
        (server.unarchived / name).write_text("earlier")
    Wal(server).keep_unarchived()
    assert (server.unarchived / FIRST).read_text() == "earlier"
    assert (server.unarchived / SECOND).read_bytes() == (server.wal / SECOND).read_bytes()


def test_a_file_that_cannot_be_kept_still_waits_for_the_archiver(server):
    server.add(FIRST, "ready")
    server.unarchived.touch()
    with pytest.raises(OSError):
        Wal(server).keep_unarchived()
    assert server.statuses() == {f"{FIRST}.ready"}


def test_a_rewind_keeps_the_histories_and_the_written_segments_from_the_fork_on(server, tmp_path):
    for name in (FIRST, SECOND, HISTORY):
        server.add(name)
    server.add(THIRD, page_of=FIRST)
    Wal(server).keep_from(10 * SEGMENT_BYTES + 40, SEGMENT_BYTES, tmp_path / "kept")
    assert names(tmp_path / "kept") == {SECOND, HISTORY}


def test_a_rewind_does_not_lose_the_segments_that_the_replay_begins_with(server):
    for name in (FIRST, SECOND, THIRD):
        server.add(name)
    content = (server.wal / SECOND).read_bytes()
    with Wal(server).kept_for_replay(11 * SEGMENT_BYTES + 40, SEGMENT_BYTES):
        for name in (FIRST, SECOND, THIRD):
            (server.wal / name).unlink()
        (server.data / "backup_label").write_text(f"START WAL LOCATION: 0/A000028 (file {SECOND})\n")
    assert names(server.wal) == {SECOND, "archive_status"} and server.statuses() == {f"{SECOND}.done"}
    assert (server.wal / SECOND).read_bytes() == content


def test_the_operators_files_come_back_after_a_rewind(server):
    own, others = ("postgresql.auto.conf", "server.key"), ("PG_VERSION", "standby.signal", "backup_label")
    for name in (*own, *others):
        (server.data / name).write_text("own")
    (server.data / "server.key").chmod(0o400)
    (server.data / "server.crt").symlink_to(server.data / "PG_VERSION")
    server.set_own_files_aside()
    assert names(server.data) == {*others, "pg_wal"} and not server.find_unwritable_file()
    for name in (*own, "server.crt"):
        (server.data / name).write_text("the primary's")
    server.put_own_files_back()
    assert {(server.data / name).read_text() for name in own} == {"own"} and (server.data / "server.crt").is_symlink()
    assert not server.beside_data("own-files").exists()


def test_the_newest_timeline_is_that_of_the_last_history_file(server):
    assert Wal(server).newest_timeline() == 1
    for name in (HISTORY, "0000001A.history", "0000001B.history.77.new"):
        server.add(name)
    assert Wal(server).newest_timeline() == 26


def test_a_record_is_absent_only_if_pg_waldump_works(server):
    def has_record(segment):
        control = Control("1", "shut down", 1, 9 * SEGMENT_BYTES, SEGMENT_BYTES, {})
        return Wal(server).has_record(1, segment * SEGMENT_BYTES + 0x28, control)

    server.add(SECOND)
    server.add(THIRD, page_of=FIRST)
    assert not has_record(11) and not has_record(12)
    with pytest.raises(Error, match="pg_waldump"):
        has_record(10)
    server.records.add("0/9000000")
    assert not has_record(10)
    server.records.add("0/A000028")
    assert has_record(10)


def restore(folder, command, file=FIRST, pattern=ALL_FILES, limit_s=60, withheld=""):
    (folder / "restore").write_text(restore_script(command, pattern, limit_s, withheld))
    arguments = ["sh", "restore", file, "pg_wal/RECOVERYXLOG", SECOND]
    done = subprocess.run(arguments, cwd=folder, capture_output=True, text=True, check=False)
    return done.returncode, done.stdout


@pytest.mark.parametrize(
    ("command", "output"),
    [
        ("echo %f %p %r %f", f"{FIRST} pg_wal/RECOVERYXLOG {SECOND} {FIRST}\n"),
        ("echo 100%% %%f %%%f %x", f"100% %f %{FIRST} %x\n"),
        ("""echo "it's" '"%f"' '$1 `id` {a}'""", f"""it's "{FIRST}" $1 `id` {{a}}\n"""),
        (r"printf '%%s\n' 'a\1&|b' | cat && echo ü # note", "a\\1&|b\nü\n"),
        ("x=%f\necho $x", f"{FIRST}\n"),
    ],
)
def test_the_script_runs_the_command_as_postgresql_would(tmp_path, command, output):
    assert restore(tmp_path, command) == (0, output)


@pytest.mark.parametrize("command", ["exit 2", "exit 127", "kill -TERM $$", "echo 'open"])
def test_every_failure_is_a_missing_file_because_other_codes_end_the_server(tmp_path, command):
    assert restore(tmp_path, command) == (1, "")


def test_a_command_that_hangs_is_ended(tmp_path):
    assert restore(tmp_path, "sleep 600; echo late", limit_s=0.05) == (1, "")


@pytest.mark.parametrize(
    ("pattern", "fetched"), [(ALL_FILES, [SECOND, HISTORY]), (SEGMENTS, [SECOND]), (HISTORIES, [HISTORY])]
)
def test_only_the_chosen_files_are_fetched(tmp_path, pattern, fetched):
    assert [file for file in (SECOND, HISTORY) if restore(tmp_path, "true", file, pattern)[0] == 0] == fetched


def test_a_withheld_file_is_not_fetched(tmp_path):
    assert restore(tmp_path, "true", HISTORY, withheld=HISTORY)[0] == 1
    assert restore(tmp_path, "true", "00000003.history", withheld=HISTORY)[0] == 0


@pytest.mark.parametrize(("command", "is_opened"), [("cp /archive/%f %p", True), ("", False), (None, False)])
def test_the_archive_opens_only_with_a_readable_restore_command(server, command, is_opened):
    server.restore_command = command
    Wal(server).open_archive(SEGMENTS, 30)
    assert server.restore_script.exists() == is_opened
    Wal(server).close_archive()
    assert not server.restore_script.exists()
