# SPDX-License-Identifier: GPL-2.0-or-later
"""The WAL files of the local server: which it has, which must be kept, and which it may fetch from the archive."""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import re
import shlex
import signal
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from ha.lib import proc, whole_file
from ha.lib.errors import Error
from ha.postgresql.control import Control
from ha.postgresql.positions import Position, parse_lsn
from ha.postgresql.server import Server

ALL_FILES, SEGMENTS, HISTORIES = "*", "*[0-9A-F]", "*.history"
"""Shell patterns for the names of WAL files."""
ARCHIVING = "ha.postgresql.archiving"
SEGMENT_NAME = re.compile(r"[0-9A-F]{24}")
RESTORE_SCRIPT = """# Heartbeat's agent lets the server call its restore_command while this file exists.
case $1 in {withheld}) exit 1 ;; {pattern}) ;; *) exit 1 ;; esac
command=$(printf %s {command} | sed "s|%%|\\x01|g; s|%f|$1|g; s|%p|$2|g; s|%r|$3|g; s|\\x01|%|g")
timeout --kill-after=1 {limit_s} sh -c "$command" || exit 1
"""


def restore_script(command: str, pattern: str, limit_s: int, withheld: str = "") -> str:
    """Return a script that runs a restore_command with a time limit, for the files that match, except `withheld`."""
    quoted = {"command": shlex.quote(command), "withheld": shlex.quote(withheld)}
    return RESTORE_SCRIPT.format(pattern=pattern, limit_s=limit_s, **quoted)


class Wal:
    def __init__(self, server: Server) -> None:
        self._server = server
        self._folder = server.data / "pg_wal"

    def newest_timeline(self) -> int:
        with self._server.as_owner():
            return max((int(file.stem, 16) for file in self._folder.glob("[0-9A-F]" * 8 + ".history")), default=1)

    def has_record(self, timeline: int, lsn: int, control: Control) -> bool:
        """Return True if the files have a complete record of the timeline at this LSN, where one may begin."""
        high, low = divmod(lsn, 1 << 32)
        segment = self._folder / f"{timeline:08X}{high:08X}{low // control.segment_bytes:08X}"
        with self._server.as_owner():
            if not (segment.exists() and _is_written_since(segment, 0, control.segment_bytes)):
                return False
        try:
            self._read_record(timeline, lsn)
        except Error:
            # pg_waldump has one exit code for all failures. A record that must exist shows that it works.
            self._read_record(control.checkpoint_timeline, control.checkpoint_lsn)
            return False
        return True

    def _read_record(self, timeline: int, lsn: int) -> None:
        start = f"{lsn >> 32:X}/{lsn & 0xFFFFFFFF:X}"
        self._server.run(
            "pg_waldump", "-p", self._folder, "--timeline", str(timeline), "--start", start, "--limit", "1"
        )

    # The archive -----------------------------------------------------------------------------------------------------

    def open_archive(self, pattern: str, limit_s: int, withheld: str = "") -> None:
        """Let the server fetch these files with its restore_command. A failure is only logged, as the archive's is."""
        try:
            if command := self._server.configured("restore_command"):
                self._server.write(self._server.restore_script, restore_script(command, pattern, limit_s, withheld))
        except (Error, OSError) as error:
            print(f"the server cannot use its restore_command: {error}", file=sys.stderr)

    def close_archive(self) -> None:
        with self._server.as_owner():
            self._server.restore_script.unlink(missing_ok=True)

    def keep_unarchived(self) -> None:
        """Take over the files that a stopped primary has not archived. As a replica, it would delete them."""
        kept = self._server.unarchived
        with self._server.as_owner():
            statuses = [each for each in self._folder.glob("archive_status/*.ready") if self._file_of(each).exists()]
            if not statuses:
                return
            print(f"{len(statuses)} WAL files are not archived, and are kept in {kept}", file=sys.stderr)
            kept.mkdir(mode=0o700, exist_ok=True)
            for status in statuses:
                _link_or_copy(self._file_of(status), kept / status.stem)
            whole_file.sync_folder(kept)
            whole_file.sync_folder(kept.parent)
            for status in statuses:  # An archive_command may refuse a file that the operator has archived since.
                status.rename(status.with_suffix(".done"))

    def withhold_undone(self, own: Position, aside: Path) -> None:
        """Move the kept segments to `aside` that reach beyond the end of their timeline in the server's history.

        A restore would replay them until the next timeline's first segment is archived. That has their earlier part.
        """
        server, segment_bytes = self._server, self._server.control().segment_bytes
        ends = {each.timeline: each.lsn for each in own.history} | {own.timeline: own.lsn}
        for file in (each for each in server.unarchived_files() if SEGMENT_NAME.fullmatch(each.name)):
            if _start_of(file, segment_bytes) + segment_bytes > ends.get(int(file.name[:8], 16), 0):
                print(f"{file.name} has undone writes, and is kept in {aside} instead of archived", file=sys.stderr)
                with server.as_owner():
                    aside.mkdir(mode=0o700, exist_ok=True)
                    file.rename(aside / file.name)

    def archive_command(self) -> str:
        """Return the command with which the server would archive as a primary, or "" if it uses none."""
        server = self._server
        if server.configured("archive_mode") == "off" or server.configured("archive_library"):
            return ""
        return server.configured("archive_command")

    def archive_in_background(self) -> None:
        """Start `ha.postgresql.archiving` for the kept files, unless it runs already. It outlasts this action."""
        if not self._server.has_unarchived():
            return
        with self.lock_unarchived() as is_idle:
            if not is_idle:
                return
        command = [sys.executable, "-I", "-m", ARCHIVING, self._server.name]
        nowhere = subprocess.DEVNULL
        subprocess.Popen(
            command, stdin=nowhere, stdout=nowhere, stderr=nowhere, cwd="/", env={}, start_new_session=True
        )

    def end_archiving(self) -> None:
        """Kill that program and its command, while the server is stopped."""
        sessions = set()
        for pid in proc.pids():
            with contextlib.suppress(*proc.GONE):
                if list(proc.Process(pid).arguments()[-3:]) == ["-m", ARCHIVING, self._server.name]:
                    sessions.add(pid)
        for pid in self._server.processes(sessions) if sessions else ():
            self._server.send(pid, signal.SIGKILL)

    def is_intact(self, kept_file: Path, segment_bytes: int) -> bool:
        """Return False for a kept segment that was changed through its other name, in pg_wal.

        A server that is started by hand reuses its old segments, and an interrupted rewind can leave one incomplete.
        """
        if not SEGMENT_NAME.fullmatch(kept_file.name):
            return True
        with self._server.as_owner():
            return kept_file.stat().st_size == segment_bytes and _is_written_since(kept_file, 0, segment_bytes)

    @contextlib.contextmanager
    def lock_unarchived(self) -> Iterator[bool]:
        """Yield True with the exclusive right to pass the kept files on, or False if another process has that."""
        with self._server.as_owner():
            descriptor = os.open(self._server.unarchived, os.O_RDONLY | os.O_DIRECTORY)
        try:
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                is_locked = False
            else:
                is_locked = True
            yield is_locked
        finally:
            os.close(descriptor)

    def return_unarchived(self) -> None:
        """Give the kept files to the archiver of the server, which is the primary again."""
        if not self._server.has_unarchived():
            return
        with self.lock_unarchived() as is_locked:
            for file in self._server.unarchived_files() if is_locked else ():
                self._return_file(file)

    def _return_file(self, file: Path) -> None:
        with self._server.as_owner():
            if not (self._folder / file.name).exists():
                _link_or_copy(file, self._folder / file.name)
            status = self._folder / "archive_status" / file.name
            Path(f"{status}.ready").touch(0o600)
            Path(f"{status}.done").unlink(missing_ok=True)
            whole_file.sync_folder(self._folder)
            whole_file.sync_folder(status.parent)
            file.unlink()

    def _file_of(self, status: Path) -> Path:
        return self._folder / status.stem

    # Rewinds ---------------------------------------------------------------------------------------------------------

    def keep_from(self, lsn: int, segment_bytes: int, kept: Path) -> None:
        """Copy the WAL from this LSN on. Empty segments that only await their use are left out."""
        with self._server.as_owner():
            kept.mkdir(mode=0o700)
            for file in self._folder.iterdir():
                if file.suffix == ".history" or _is_written_since(file, lsn // segment_bytes, segment_bytes):
                    whole_file.replace(kept / file.name, file.read_bytes())
            whole_file.sync_folder(kept.parent)

    @contextlib.contextmanager
    def kept_for_replay(self, fork_lsn: int, segment_bytes: int) -> Iterator[None]:
        """Put back the segments that pg_rewind deletes meanwhile, although the rewound server must replay them.

        It deletes what the primary no longer has, and the replay begins at the start of the last common checkpoint.
        Open files keep their content, and need neither room nor a second name on the same file system.
        """
        with contextlib.ExitStack() as stack:
            with self._server.as_owner():
                segments = {
                    file: stack.enter_context(file.open("rb"))
                    for file in self._folder.iterdir()
                    if SEGMENT_NAME.fullmatch(file.name) and _start_of(file, segment_bytes) + segment_bytes <= fork_lsn
                }
            yield
            label = re.match(r"START WAL LOCATION: (\S+)", self._server.read(self._server.data / "backup_label"))
            if not label:  # pg_rewind has found nothing to do.
                return
            with self._server.as_owner():
                for file, content in segments.items():
                    if _start_of(file, segment_bytes) + segment_bytes > parse_lsn(label[1]) and not file.exists():
                        whole_file.replace(file, content.read())
                        (self._folder / "archive_status" / f"{file.name}.done").touch(0o600)
                    content.close()


def _link_or_copy(file: Path, copy: Path) -> None:
    """A link takes neither time nor room, but pg_wal may be on another file system."""
    copy.unlink(missing_ok=True)
    try:
        copy.hardlink_to(file)
    except OSError as error:
        if error.errno != errno.EXDEV:
            raise
        whole_file.replace(copy, file.read_bytes())


def _start_of(segment: Path, segment_bytes: int) -> int:
    return (int(segment.name[8:16], 16) << 32) + int(segment.name[16:], 16) * segment_bytes


def _is_written_since(file: Path, first_segment: int, segment_bytes: int) -> bool:
    """Return True for a WAL segment from `first_segment` on. A recycled one still has the address of its former use."""
    if not SEGMENT_NAME.fullmatch(file.name):
        return False
    with file.open("rb") as segment:
        page_address = int.from_bytes(os.pread(segment.fileno(), 8, 8), sys.byteorder)
    return page_address == _start_of(file, segment_bytes) >= first_segment * segment_bytes
