# SPDX-License-Identifier: GPL-2.0-or-later
"""Creates a set of files, either all or none, without overwriting existing ones."""

from __future__ import annotations

import hashlib
import os
from collections.abc import Sequence
from itertools import count
from pathlib import Path
from typing import Annotated

from msgspec import Meta, Struct

from ha.lib.whole_file import sync_folder
from ha.rmd.io.directories import cluster_owner
from ha.root import Root


class NewFile(Struct, frozen=True):
    """A file to be created."""

    path: Path
    data: bytes
    mode: int
    owner: tuple[int, int] | None = None
    """(uid, gid), or None for the calling user."""
    is_secret: bool = False
    """True if the content must never be displayed."""


class Entry(Struct, frozen=True):
    """A file or folder as a backup or an invitation holds it. Its path is without the root directory."""

    path: str
    data: bytes | None
    """None for a folder."""
    mode: Annotated[int, Meta(ge=0, le=0o777)] = 0o644
    user: str = "root"
    group: str = "root"


class PlacingError(OSError):
    """A file could not be created, and none was left behind. The message names the file and the cause."""


def cib_files(root: Root, cib: bytes) -> list[NewFile]:
    """Return the files of a node's first CIB."""
    owner, data = cluster_owner(root), cib + b"\n"
    signature = hashlib.sha256(data).hexdigest() + "\n"
    return [
        NewFile(root.cib_dir / "cib.xml.sig", signature.encode(), 0o600, owner),
        NewFile(root.cib_dir / "cib.xml", data, 0o600, owner),
    ]


def in_the_way(files: Sequence[NewFile]) -> list[Path]:
    """Return the paths of those files that exist already."""
    return [file.path for file in files if file.path.exists() or file.path.is_symlink()]


def place(files: Sequence[NewFile]) -> None:
    """Create the files in order, each atomically. Raises PlacingError if one exists or cannot be written.

    On failure, the files created so far are removed.
    """
    written: list[Path] = []
    try:
        for file in files:
            file.path.parent.mkdir(mode=0o755, parents=True, exist_ok=True)
            _write(file)
            written.append(file.path)
        for folder in {file.path.parent for file in files}:
            sync_folder(folder)
    except OSError as error:
        for path in written:
            path.unlink(missing_ok=True)
        where = files[len(written)].path if len(written) < len(files) else files[-1].path
        raise PlacingError(f"{where}: {error.strerror}; nothing was written") from error


def place_instead(files: Sequence[NewFile], replaced: Sequence[Path]) -> dict[Path, Path]:
    """Like `place`, but first rename the `replaced` files to NAME.old, or NAME.old.N. Returns their new paths.

    On failure they get their names back.
    """
    kept: dict[Path, Path] = {}
    try:
        for path in replaced:
            names = (path.with_name(f"{path.name}.old{f'.{number}' if number else ''}") for number in count())
            kept[path] = path.rename(next(name for name in names if not os.path.lexists(name)))
        place(files)
    except OSError:
        for path, old in kept.items():
            old.rename(path)
        raise
    return kept


def _write(file: NewFile) -> None:
    new = file.path.with_name(f".{file.path.name}.{os.getpid()}")
    descriptor = os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC | os.O_NOFOLLOW, 0o600)
    try:
        with open(descriptor, "wb") as opened:
            opened.write(file.data)
            opened.flush()
            if file.owner is not None:
                os.fchown(descriptor, *file.owner)
            os.fchmod(descriptor, file.mode)
            os.fsync(descriptor)
        os.link(new, file.path)  # unlike rename, link fails if the name exists
    finally:
        new.unlink()
