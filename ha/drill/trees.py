# SPDX-License-Identifier: GPL-2.0-or-later
"""Makes the keyed digests (`ha.drill.keys`) by which `preflight.same` is compared."""

from __future__ import annotations

import hmac
import os
import stat
from collections.abc import Iterator

from ha.drill.file_systems import FileSystems, Silent, open_without_waiting
from ha.drill.keys import DIGEST_LENGTH
from ha.drill.model import Tree, is_below
from ha.drill.places import real_mount
from ha.lib.proc import as_text

MAX_FILES = 5_000
MAX_BYTES = 64 * 1024 * 1024
_READ_BYTES = 1024 * 1024


class _TooLarge(Exception):
    pass


def read_tree(file_systems: FileSystems, top: str, mounts: tuple[str, ...], key: bytes) -> Tree:
    """Return the digests of a file or of all in a folder, without what is below these mount points."""
    try:
        return Tree(file_systems.read(top, lambda: dict(_Walk(mounts, key).digests(top, is_top=True))))
    except Silent:
        return Tree(failure="its file system does not answer")
    except _TooLarge:
        return Tree(failure=f"it has more than {MAX_FILES} files or {MAX_BYTES >> 20} MiB")
    except OSError as error:
        return Tree(failure=f"{as_text(error.filename or top)}: {error.strerror}")


class _Walk:
    """A link to a file counts as that file, and any other link as its text. Of the modes, only x counts."""

    def __init__(self, mounts: tuple[str, ...], key: bytes) -> None:
        self._mounts, self._key = (*mounts, *map(real_mount, mounts)), key
        self._files = self._bytes = 0

    def digests(self, path: str, *, is_top: bool = False) -> Iterator[tuple[str, str]]:
        self._files += 1
        if self._files > MAX_FILES:
            raise _TooLarge
        if is_below(path, self._mounts) or is_below(os.path.realpath(path), self._mounts):
            yield as_text(path), "supplied"
        elif os.path.isfile(path):
            yield as_text(path), self._of_file(path)
        elif os.path.islink(path) and not (is_top and os.path.isdir(path)):
            yield as_text(path), self._keyed(b"link " + os.fsencode(os.readlink(path))).hexdigest()[:DIGEST_LENGTH]
        elif os.path.isdir(path):
            yield as_text(path), "folder"
            for name in sorted(os.listdir(path)):
                yield from self.digests(os.path.join(path, name))
        elif os.path.exists(path):
            yield as_text(path), "special"

    def _of_file(self, path: str) -> str:
        with open_without_waiting(path) as file:
            is_program = os.fstat(file.fileno()).st_mode & stat.S_IXUSR
            digest = self._keyed(os.fsencode(path) + (b"\0program " if is_program else b"\0file "))
            while data := file.read(_READ_BYTES):
                self._bytes += len(data)
                if self._bytes > MAX_BYTES:
                    raise _TooLarge
                digest.update(data)
        return digest.hexdigest()[:DIGEST_LENGTH]

    def _keyed(self, start: bytes) -> hmac.HMAC:
        return hmac.new(self._key, start, "sha256")
