# SPDX-License-Identifier: GPL-2.0-or-later
"""Atomic replacement of files, and reading of whole configuration files.

A reader sees either the old contents or the new, even after a power cut. rename(2) is atomic, but the new name is
durable only when the directory has been synced too (fsync(2)).
"""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

from ha.lib.saved_text import HASH_COMMENT, MAX_CONFIG_BYTES, ConfigError, decoded

SUFFIX = ".new"
"""The suffix of the temporary file that is written next to the target."""


def replace(
    target: Path, data: bytes, *, mode: int = 0o600, durable: bool = True, owner: tuple[int, int] | None = None
) -> None:
    """Atomically replace the target with a file that contains `data`.

    With `durable`, the file is on stable storage on return; without it, a power cut may bring the old file back. Of two
    concurrent writers, the last one wins. The former owner and mode are not kept. Raises OSError, and then leaves the
    target unchanged.
    """
    temporary = target.with_name(f"{target.name}.{os.getpid()}{SUFFIX}")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW | os.O_CLOEXEC, mode)
    try:
        try:
            if owner is not None:
                os.fchown(descriptor, *owner)
            os.fchmod(descriptor, mode)  # regardless of the umask
            write_all(descriptor, data)
            if durable:
                os.fsync(descriptor)
        finally:
            os.close(descriptor)
        os.replace(temporary, target)
    except BaseException:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(temporary)
        raise
    if durable:
        sync_folder(target.parent)


def exists(path: Path) -> bool:
    """Return True if the path exists. Raises OSError if that cannot be determined.

    Since Python 3.14, `Path.exists` returns False in that case, so a file on a failing disk would count as never
    written.
    """
    try:
        path.stat()
    except (FileNotFoundError, NotADirectoryError):
        return False
    return True


def write_all(descriptor: int, data: bytes) -> None:
    view = memoryview(data)
    while view:
        view = view[os.write(descriptor, view) :]


def sync_folder(folder: Path) -> None:
    """Flush the entries of a directory to stable storage. Raises OSError."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def drop_oldest(newest: Path, pattern: str, kept: int) -> None:
    """Delete all but the `kept` newest files that match `pattern` in the directory of `newest`. Raises OSError.

    `newest` has just been written. Files with a later date were written before the clock was set back, and count as the
    oldest.
    """
    now_ns, dated = newest.stat().st_mtime_ns, []
    for path in newest.parent.glob(pattern):
        with contextlib.suppress(FileNotFoundError):  # another thread is deleting files too
            written_ns = path.stat().st_mtime_ns
            dated.append((written_ns <= now_ns, written_ns, path == newest, path))
    for *_, path in sorted(dated)[:-kept]:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)


def read_text(
    path: str | os.PathLike[str], max_bytes: int = MAX_CONFIG_BYTES, *, comment: str | None = HASH_COMMENT
) -> str:
    """Return the text of a user's file or pipe, as `ha.lib.saved_text.decoded` reads it. Stops past `max_bytes`.

    Raises OSError, and ConfigError for a file that is too long or not text.
    """
    with open(path, "rb") as file:
        return decoded(file.read(max_bytes + 1), os.fspath(path), max_bytes, comment=comment)


def config_text(path: Path, *, comment: str | None = HASH_COMMENT) -> str:
    """Return the text of an optional configuration file, or "" if it is absent. Raises ConfigError."""
    try:
        return read_text(path, comment=comment)
    except FileNotFoundError:
        return ""
    except OSError as error:
        raise ConfigError(f"{path}: cannot be read: {error}") from error
