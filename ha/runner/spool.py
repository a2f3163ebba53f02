# SPDX-License-Identifier: GPL-2.0-or-later
"""The spool: a directory of jobs, claims, results and records. Every file appears atomically.

ID.job     the job, written by the worker before it asks for a runner
ID.claim   the runner that took the job, or pid 0 if a restarted worker revoked it
ID.result  the job's result
records/   the worker's own state, for its restarts
spares/    the files that are used instead of new ones if the file system is full (`ha.runner.reserve`)
boot       identifies the boot that the other files belong to
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import re
import uuid
from pathlib import Path
from typing import TypeVar
from urllib.parse import quote, unquote

import msgspec
from msgspec.msgpack import Decoder

from ha.lib import proc, system_calls
from ha.root import kernel_boot_id
from ha.runner.model import MAX_JOB_BYTES, MAX_RESULT_BYTES, End, Holder, Job
from ha.runner.reserve import NO_SPACE, SIZES, Reserve, unpacked

MAX_RECORD_BYTES = 4_000_000
MAX_HOLDER_BYTES = 4_096
MAX_FILE_NAME_LENGTH = 200
JOB_SUFFIXES = ("job", "result", "claim")
SPARES_FOR_JOBS = 64
"""The reserve has this many small spares, and one for each record. That is enough for 21 jobs at a time."""
SHORTENED_OUTPUT_BYTES = 2_048
"""What is kept of each output stream if a result fits into no spare."""
REVOKED = Holder(0, 0)
JOB_ID = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,127}")

T = TypeVar("T")

# Built at import, before the fork. Otherwise each runner would spend a quarter of its time building them.
_JOB, _HOLDER, _END, _RECORD = Decoder(Job), Decoder(Holder), Decoder(End), Decoder(tuple[str, bytes])


class SpoolError(Exception):
    """A spool file is too large, malformed or missing. The message names the file and the reason."""


class Spool:
    """The spool in `directory`, which is created if it is missing.

    Jobs hold passwords, so only the owner can read them.
    """

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.records_directory = directory / "records"
        self._prefix = f"{directory}/"  # paths are strings on the way of a job: pathlib would double its cost
        self._reserve = Reserve(self._prefix + "spares")
        self._is_reserve_right = False
        self.records_directory.mkdir(mode=0o700, parents=True, exist_ok=True)

    def boot(self) -> str:
        """Return the id of this boot. If the spool is from another boot, its jobs and records are deleted first."""
        kernel = kernel_boot_id()
        path = self._prefix + "boot"
        known = _read(path, MAX_HOLDER_BYTES)
        if known is not None and known.decode("ascii", "replace").startswith(kernel + " "):
            return known.decode("ascii").strip()
        fresh = f"{kernel} {uuid.uuid4()}"
        of_jobs = [path for path in self.directory.iterdir() if "." in path.name]
        for stale in [*of_jobs, *self.records_directory.iterdir()]:
            stale.unlink(missing_ok=True)
        self._write(path, fresh.encode("ascii"))
        return fresh

    def expire(self) -> None:
        """Make the next call of `boot` delete all jobs and records, as after a reboot."""
        self._remove(self._prefix + "boot")

    # Jobs ------------------------------------------------------------------------------------------------------------

    def write_job(self, job: Job) -> None:
        assert JOB_ID.fullmatch(job.id), job.id
        data = msgspec.msgpack.encode(job)
        if len(data) > MAX_JOB_BYTES:
            raise SpoolError(f"job {job.id}: {len(data)} bytes exceed the limit of {MAX_JOB_BYTES}")
        self._write(self._path(job.id, "job"), data, is_job=True)

    def read_job(self, job_id: str) -> Job:
        job = self._decode(self._path(job_id, "job"), MAX_JOB_BYTES, _JOB)
        if job is None:
            raise SpoolError(f"job {job_id} is not in the spool")
        return job

    def jobs(self) -> list[str]:
        names = (name.rpartition(".") for name in os.listdir(self.directory))
        return sorted(job_id for job_id, _, suffix in names if suffix == "job" and JOB_ID.fullmatch(job_id))

    def claim(self, job_id: str, holder: Holder) -> bool:
        """Claim the job for `holder`, and return False if it is already claimed. The claim is atomic."""
        path = self._path(job_id, "claim")
        scratch = f"{path}-{os.getpid()}"
        self._create(scratch, msgspec.msgpack.encode(holder))
        try:
            _name_exclusively(scratch, path)
        except FileExistsError:
            return False
        finally:
            self._remove(scratch)
        return True

    def update_claim(self, job_id: str, holder: Holder) -> None:
        """Replace the claim of a job. Only the runner that has claimed it may do so."""
        self._write(self._path(job_id, "claim"), msgspec.msgpack.encode(holder))

    def is_claimed(self, job_id: str) -> bool:
        return os.path.exists(self._path(job_id, "claim"))

    def claimant(self, job_id: str) -> Holder | None:
        return self._decode(self._path(job_id, "claim"), MAX_HOLDER_BYTES, _HOLDER)

    def write_result(self, job_id: str, end: End) -> None:
        """Write a job's result. Its output is shortened if the file system has no room for all of it."""
        try:
            self._write(self._path(job_id, "result"), msgspec.msgpack.encode(end))
        except OSError as error:
            if error.errno not in NO_SPACE:
                raise
            self._write(self._path(job_id, "result"), msgspec.msgpack.encode(_shortened(end)))

    def result(self, job_id: str) -> End | None:
        return self._decode(self._path(job_id, "result"), MAX_RESULT_BYTES, _END)

    def drop(self, job_id: str) -> None:
        """Delete a job whose result has been saved.

        The job file goes first, so that `sweep` removes the rest after a crash.
        """
        for suffix in JOB_SUFFIXES:
            self._remove(self._path(job_id, suffix))
        self.hold_reserve()

    def sweep(self) -> None:
        """Delete the files that an interrupted drop or write has left behind."""
        known = set(self.jobs())
        for path in [*self.directory.iterdir(), *self.records_directory.iterdir()]:
            job_id, _, suffix = path.name.rpartition(".")
            writer = path.name.rpartition("-")[2]
            if path.name.startswith(".") or suffix.startswith("claim-"):
                is_leftover = not (writer.isdecimal() and proc.Process(int(writer)).exists())
            else:
                is_leftover = suffix in ("claim", "result") and job_id not in known
            if is_leftover:
                self._remove(str(path))

    # Records ---------------------------------------------------------------------------------------------------------

    def keep(self, name: str, data: bytes | None) -> None:
        """Replace the record `name`, or delete it if `data` is None."""
        path = f"{self._prefix}records/{_file_name(name)}"
        if data is None:
            self._remove(path)
            return
        if len(data) > MAX_RECORD_BYTES:
            raise SpoolError(f"record {name}: {len(data)} bytes exceed the limit of {MAX_RECORD_BYTES}")
        if not os.path.exists(path):
            self._is_reserve_right = False
        self._write(path, msgspec.msgpack.encode((name, data)))

    def records(self) -> tuple[dict[str, bytes], list[str]]:
        """Return all records by name, and an error message for each that could not be read."""
        found: dict[str, bytes] = {}
        complaints: list[str] = []
        for path in sorted(self.records_directory.iterdir()):
            if path.name.startswith("."):
                continue
            try:
                entry = self._decode(str(path), MAX_RECORD_BYTES + MAX_HOLDER_BYTES, _RECORD)
            except SpoolError as error:
                complaints.append(str(error))
                continue
            if entry is not None:
                found[entry[0]] = entry[1]
        return found, complaints

    # Files -----------------------------------------------------------------------------------------------------------

    def _path(self, job_id: str, suffix: str) -> str:
        return f"{self._prefix}{job_id}.{suffix}"

    def _write(self, path: str, data: bytes, *, is_job: bool = False) -> None:
        directory, _, name = path.rpartition("/")
        scratch = f"{directory}/.{name}-{os.getpid()}"
        self._create(scratch, data, is_job=is_job)
        try:
            if _spare_size(path):  # a plain rename would free it
                system_calls.renameat2(scratch, path, system_calls.RENAME_EXCHANGE)
                self._remove(scratch)
            else:
                os.rename(scratch, path)
        except OSError:
            self._remove(scratch)
            raise

    def _create(self, path: str, data: bytes, *, is_job: bool = False) -> None:
        """Create a file, from a spare if the file system is full."""
        try:
            _create(path, data)
        except OSError as error:
            self._remove(path)
            if error.errno not in NO_SPACE or (is_job and not self._has_spares_for_another_job()):
                raise
            self._is_reserve_right = False
            if not self._reserve.take(path, data):
                raise

    def _has_spares_for_another_job(self) -> bool:
        """Return True if a new job leaves spares for the claims and results of all jobs, and to replace a record."""
        suffixes = [name.rpartition(".")[2] for name in os.listdir(self.directory)]
        written = sum(suffix in JOB_SUFFIXES for suffix in suffixes)
        return self._reserve.count() > len(JOB_SUFFIXES) * (suffixes.count("job") + 1) - written

    def _remove(self, path: str) -> None:
        with contextlib.suppress(FileNotFoundError):
            if size := _spare_size(path):
                self._is_reserve_right = False
                self._reserve.give_back(path, size)
            else:
                os.unlink(path)

    def hold_reserve(self) -> None:
        """Allocate the spares that are missing. If the file system is full, a later call tries again."""
        if self._is_reserve_right:
            return
        with contextlib.suppress(OSError):
            self._remove(self._prefix + "reserve")  # of releases before 0.5.0
            self._reserve.fill(SPARES_FOR_JOBS + len(os.listdir(self.records_directory)))
            self._is_reserve_right = True

    def _decode(self, path: str, limit: int, decoder: Decoder[T]) -> T | None:
        data = _read(path, limit)
        if data is None:
            return None
        try:
            return decoder.decode(data)
        except (msgspec.MsgspecError, RecursionError, UnicodeDecodeError) as error:
            raise SpoolError(f"{path}: {error}") from error


def _shortened(end: End) -> End:
    stdout, stderr = end.stdout[:SHORTENED_OUTPUT_BYTES], end.stderr[-SHORTENED_OUTPUT_BYTES:]
    dropped = len(end.stdout) + len(end.stderr) - len(stdout) - len(stderr)
    return msgspec.structs.replace(end, stdout=stdout, stderr=stderr, dropped_bytes=end.dropped_bytes + dropped)


# These avoid Python's file objects, which are slower, and each page that a runner touches is copied.


def _spare_size(path: str) -> int:
    """Return the file's size if it is a spare, or can serve as one. Otherwise return 0."""
    try:
        size = os.stat(path).st_size
    except FileNotFoundError:
        return 0
    return size if size in SIZES else 0


def _name_exclusively(scratch: str, path: str) -> None:
    """Give a file the name `path`, or raise FileExistsError.

    Not every file system can rename like that. But a spare must have only one name, and a link may need a free inode.
    """
    if not _spare_size(scratch):
        try:
            os.link(scratch, path)
            return
        except OSError as error:
            if error.errno not in NO_SPACE:
                raise
    system_calls.renameat2(scratch, path, system_calls.RENAME_NOREPLACE)


def _create(path: str, data: bytes) -> None:
    descriptor = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    try:
        view = memoryview(data)
        while view:
            view = view[os.write(descriptor, view) :]
    finally:
        os.close(descriptor)


def _read(path: str, limit: int) -> bytes | None:
    """Return the file's content, or None if it does not exist. Raises SpoolError if it is larger than `limit`."""
    try:
        descriptor = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    except FileNotFoundError:
        return None
    try:
        status = os.fstat(descriptor)
        if status.st_size > limit and status.st_size not in SIZES:
            raise SpoolError(f"{path}: more than {limit} bytes")
        parts: list[bytes] = []
        while part := os.read(descriptor, status.st_size + 1):
            parts.append(part)
    finally:
        os.close(descriptor)
    try:
        if status.st_size in SIZES and os.stat(path).st_ino != status.st_ino:
            return _read(path, limit)  # the spare was replaced meanwhile, and may have been used for another file
        return unpacked(b"".join(parts), limit)
    except FileNotFoundError:
        return None
    except ValueError as error:
        raise SpoolError(f"{path}: {error}") from error


def _file_name(name: str) -> str:
    """Return the file name for a record: its name URL-quoted, and if that is too long, truncated and with a hash."""
    quoted = "=" + quote(name, safe=":@ ")
    assert unquote(quoted[1:]) == name
    if len(quoted) <= MAX_FILE_NAME_LENGTH:
        return quoted
    return quoted[: MAX_FILE_NAME_LENGTH - 65] + "=" + hashlib.sha256(name.encode()).hexdigest()
