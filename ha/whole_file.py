# SPDX-License-Identifier: GPL-2.0-or-later
"""Files that are replaced as a whole: a reader sees the old one or the new one, never a mixture, nor does a power cut.
Configuration files are read as a whole, too.

Source: rename(2) is atomic; the folder itself must be synced for the new name to last (fsync(2)).
"""

from __future__ import annotations

import contextlib
import os
from pathlib import Path

from ha.saved_text import HASH_COMMENT, MAX_CONFIG_BYTES, ConfigError, decoded

SUFFIX = ".new"
"""Of the file beside the target in which the new contents are collected."""


def replace(target: Path, data: bytes, *, mode: int = 0o600, durable: bool = True) -> None:
    """With `durable` data and name are on stable storage on return; without it a power cut may bring the old file back.

    Of two writers at a time the last one wins. The target keeps nothing of its former owner and mode. Raises OSError;
    then the target is as it was.
    """
    temporary = target.with_name(f"{target.name}.{os.getpid()}{SUFFIX}")
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_NOFOLLOW | os.O_CLOEXEC, mode)
    try:
        try:
            os.fchmod(descriptor, mode)  # whatever the umask says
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
    """Raises OSError where that cannot be found out. From Python 3.14 on `Path.exists` says no then, and what lies on
    a failing disk would count as never written."""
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
    """The names in it are on stable storage. Raises OSError."""
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def drop_oldest(newest: Path, pattern: str, kept: int) -> None:
    """Of the files like `pattern` beside `newest`, which was just written, `kept` stay. Raises OSError.

    Those with a later date than it were written before the clock was set back: they are the oldest.
    """
    now_ns, dated = newest.stat().st_mtime_ns, []
    for path in newest.parent.glob(pattern):
        with contextlib.suppress(FileNotFoundError):  # another thread makes room, too
            written_ns = path.stat().st_mtime_ns
            dated.append((written_ns <= now_ns, written_ns, path == newest, path))
    for *_, path in sorted(dated)[:-kept]:
        with contextlib.suppress(FileNotFoundError):
            os.unlink(path)


def read_text(
    path: str | os.PathLike[str], max_bytes: int = MAX_CONFIG_BYTES, *, comment: str | None = HASH_COMMENT
) -> str:
    """Return the text of a user's file or pipe, as `ha.saved_text.decoded` reads it. Stops reading past `max_bytes`.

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
