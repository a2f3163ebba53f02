# SPDX-License-Identifier: GPL-2.0-or-later
"""The spool: a directory of jobs, claims, results and records. Every file appears atomically.

ID.job     the job, written by the worker before it asks for a runner
ID.claim   the runner that took the job, or pid 0 if a restarted worker revoked it
ID.result  the job's result
records/   the worker's own state, for its restarts
reserve    disk space that is released if the file system is full
boot       identifies the boot that the other files belong to
"""

from __future__ import annotations

import contextlib
import errno
import hashlib
import os
import re
import uuid
from pathlib import Path
from typing import TypeVar
from urllib.parse import quote, unquote

import msgspec
from msgspec.msgpack import Decoder

from ha.lib import proc
from ha.root import kernel_boot_id
from ha.runner.model import MAX_JOB_BYTES, MAX_RESULT_BYTES, End, Holder, Job

MAX_RECORD_BYTES = 4_000_000
MAX_HOLDER_BYTES = 4_096
MAX_FILE_NAME_LENGTH = 200
RESERVE = "reserve"
RESERVE_BYTES = 1 << 18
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
        _remove(self._prefix + "boot")

    # Jobs ------------------------------------------------------------------------------------------------------------

    def write_job(self, job: Job) -> None:
        assert JOB_ID.fullmatch(job.id), job.id
        data = msgspec.msgpack.encode(job)
        if len(data) > MAX_JOB_BYTES:
            raise SpoolError(f"job {job.id}: {len(data)} bytes exceed the limit of {MAX_JOB_BYTES}")
        self._write(self._path(job.id, "job"), data)

    def read_job(self, job_id: str) -> Job:
        job = self._decode(self._path(job_id, "job"), MAX_JOB_BYTES, _JOB)
        if job is None:
            raise SpoolError(f"job {job_id} is not in the spool")
        return job

    def jobs(self) -> list[str]:
        names = (name.rpartition(".") for name in os.listdir(self.directory))
        return sorted(job_id for job_id, _, suffix in names if suffix == "job" and JOB_ID.fullmatch(job_id))

    def claim(self, job_id: str, holder: Holder) -> bool:
        """Claim the job for `holder`, and return False if it is already claimed. link(2) makes this atomic."""
        path = self._path(job_id, "claim")
        scratch = f"{path}-{os.getpid()}"
        self._create(scratch, msgspec.msgpack.encode(holder))
        try:
            os.link(scratch, path)
        except FileExistsError:
            return False
        finally:
            os.unlink(scratch)
        return True

    def update_claim(self, job_id: str, holder: Holder) -> None:
        """Replace the claim of a job. Only the runner that has claimed it may do so."""
        self._write(self._path(job_id, "claim"), msgspec.msgpack.encode(holder))

    def is_claimed(self, job_id: str) -> bool:
        return os.path.exists(self._path(job_id, "claim"))

    def claimant(self, job_id: str) -> Holder | None:
        return self._decode(self._path(job_id, "claim"), MAX_HOLDER_BYTES, _HOLDER)

    def write_result(self, job_id: str, end: End) -> None:
        self._write(self._path(job_id, "result"), msgspec.msgpack.encode(end))

    def result(self, job_id: str) -> End | None:
        return self._decode(self._path(job_id, "result"), MAX_RESULT_BYTES, _END)

    def drop(self, job_id: str) -> None:
        """Delete a job whose result has been saved.

        The job file goes first, so that `sweep` removes the rest after a crash.
        """
        for suffix in ("job", "result", "claim"):
            _remove(self._path(job_id, suffix))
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
                path.unlink(missing_ok=True)

    # Records ---------------------------------------------------------------------------------------------------------

    def keep(self, name: str, data: bytes | None) -> None:
        """Replace the record `name`, or delete it if `data` is None."""
        path = f"{self._prefix}records/{_file_name(name)}"
        if data is None:
            _remove(path)
            return
        if len(data) > MAX_RECORD_BYTES:
            raise SpoolError(f"record {name}: {len(data)} bytes exceed the limit of {MAX_RECORD_BYTES}")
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

    def _write(self, path: str, data: bytes) -> None:
        directory, _, name = path.rpartition("/")
        scratch = f"{directory}/.{name}-{os.getpid()}"
        try:
            self._create(scratch, data)
            os.rename(scratch, path)
        except OSError:
            _remove(scratch)
            raise

    def _create(self, path: str, data: bytes) -> None:
        """Create a file, and release the reserve if the disk is full.

        A stop that failed for lack of space would fence the node.
        """
        try:
            _create(path, data)
        except OSError as error:
            if error.errno != errno.ENOSPC or not (self.directory / RESERVE).exists():
                raise
            (self.directory / RESERVE).unlink()
            _create(path, data)

    def hold_reserve(self) -> None:
        """Allocate the reserve file if it is missing. If the disk is full, a later call tries again."""
        reserve = self._prefix + RESERVE
        if os.path.exists(reserve):
            return
        try:
            descriptor = os.open(reserve, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600)
        except OSError:
            return  # the disk is too full even for an empty file
        try:
            os.posix_fallocate(descriptor, 0, RESERVE_BYTES)
        except OSError:
            os.unlink(reserve)
        finally:
            os.close(descriptor)

    def _decode(self, path: str, limit: int, decoder: Decoder[T]) -> T | None:
        data = _read(path, limit)
        if data is None:
            return None
        try:
            return decoder.decode(data)
        except (msgspec.MsgspecError, RecursionError, UnicodeDecodeError) as error:
            raise SpoolError(f"{path}: {error}") from error


# These avoid Python's file objects, which are slower, and each page that a runner touches is copied.


def _remove(path: str) -> None:
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)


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
        size = os.fstat(descriptor).st_size
        if size > limit:
            raise SpoolError(f"{path}: more than {limit} bytes")
        parts: list[bytes] = []
        while part := os.read(descriptor, size + 1):  # a spool file never changes
            parts.append(part)
        return b"".join(parts)
    finally:
        os.close(descriptor)


def _file_name(name: str) -> str:
    """Return the file name for a record: its name URL-quoted, and if that is too long, truncated and with a hash."""
    quoted = "=" + quote(name, safe=":@ ")
    assert unquote(quoted[1:]) == name
    if len(quoted) <= MAX_FILE_NAME_LENGTH:
        return quoted
    return quoted[: MAX_FILE_NAME_LENGTH - 65] + "=" + hashlib.sha256(name.encode()).hexdigest()
