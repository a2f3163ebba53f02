# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the files, devices and programs that a resource's parameters name, and examines them."""

from __future__ import annotations

import ctypes
import os
import re
import shutil
import stat
import struct
import subprocess
from collections.abc import Collection, Iterator, Mapping

from msgspec.structs import replace

from ha.drill.file_systems import FileSystems, Silent
from ha.drill.model import PROGRAM_NAME, Place, is_below
from ha.drill.starts import Starts
from ha.lib.masking import STORED, mask
from ha.lib.proc import as_text

MAX_PATHS_IN_VALUE = 16
PATH_IN_TEXT = re.compile(r"""(?:^|[\s,;="'])(/[^\s,;"'/][^\s,;"']*)""")
_TAG = re.compile(r"""(?:(UUID|LABEL|PARTUUID|PARTLABEL)=|-(U|L|-uuid|-label)[\s=]*)["']?([^"']+)["']?""")
_TAGS_OF_OPTIONS = {"U": "UUID", "-uuid": "UUID", "L": "LABEL", "-label": "LABEL"}
_AT_FDCWD, _STATX_BTIME, _STATX_BYTES, _BTIME_OFFSET = -100, 0x800, 256, 80


def named_paths(parameters: Mapping[str, str]) -> Iterator[tuple[str, str]]:
    """Yield the key and the text of everything in these values that may be a path, a device's tag or a program."""
    for name, value in parameters.items():
        if value == STORED:
            continue
        if (tag := device_tag(value)) and "dev" in name.lower():
            yield name, tag
        elif PROGRAM_NAME.search(name) and (program := re.match(r"[A-Za-z][\w.+-]*(?=\s|$)", value)):
            yield name, program[0]
        paths = PATH_IN_TEXT.findall(value)[:MAX_PATHS_IN_VALUE]
        if paths and value.startswith(paths[0]):
            yield name, paths.pop(0)
            if " " in value and not paths:
                paths.append(value)  # one path with spaces, or a program with arguments
        yield from ((f"{name} {number}", path) for number, path in enumerate(paths, 1))


def device_tag(value: str) -> str:
    """Return a value such as `-U 1234` or `UUID="1234"` in the form UUID=1234, or "" if it is no tag."""
    tag = _TAG.fullmatch(value)
    return f"{tag[1] or _TAGS_OF_OPTIONS[tag[2]]}={tag[3]}" if tag else ""


class Places:
    """Examines each path once."""

    def __init__(self, file_systems: FileSystems, search_path: str) -> None:
        self._file_systems, self._search_path = file_systems, search_path
        self._known: dict[tuple[str, tuple[str, ...]], tuple[Place, int, int]] = {}
        """With the times at which each was created and written."""

    def examine(self, path: str, mounts: tuple[str, ...], starts: Starts, secrets: Collection[str]) -> Place:
        """Return the state of a result of `named_paths`."""
        if (path, mounts) not in self._known:
            try:
                self._known[path, mounts] = self._file_systems.read(path, lambda: self._look(path, mounts))
            except Silent:
                self._known[path, mounts] = Place(path, "supplied" if is_below(path, mounts) else "silent"), 0, 0
        place, born_ms, written_ms = self._known[path, mounts]
        place = replace(place, path=mask(path, secrets), real=mask(place.real, secrets))
        is_new = starts.first_ms is not None and born_ms >= starts.first_ms
        return replace(place, is_new=is_new, is_from_start=starts.covers(written_ms))

    def _look(self, path: str, mounts: tuple[str, ...]) -> tuple[Place, int, int]:
        if is_below(path, mounts):
            return Place(path, "supplied"), 0, 0
        if (found := self._resolve(path)) is None:
            return Place(path, "missing", kind="device" if "=" in path else "program"), 0, 0
        real = os.path.realpath(found)
        if is_below(real, map(real_mount, mounts)):
            return Place(path, "supplied"), 0, 0
        try:
            status = os.stat(real)
            mode, written_ms = status.st_mode, status.st_mtime_ns // 1_000_000
        except (FileNotFoundError, NotADirectoryError):
            return Place(path, "missing", as_text(real)), 0, 0
        except PermissionError:  # NFS squashes root, and the service's own user may have access
            mode, written_ms = stat.S_IFREG, 0
        except OSError:
            return Place(path, "silent" if len(path) < 256 else "missing"), 0, 0
        place = Place(path, "present", as_text(real), self._file_systems.mount_of(real))
        if stat.S_ISREG(mode):
            place = replace(place, kind="program" if mode & 0o111 else "file")
        elif stat.S_ISBLK(mode) or stat.S_ISCHR(mode):
            place = replace(place, kind="device")
        else:
            place = replace(place, kind="folder" if stat.S_ISDIR(mode) else "channel")
        born_ms = birth_ms(real)
        return place, born_ms, written_ms if stat.S_ISREG(mode) else born_ms

    def _resolve(self, path: str) -> str | None:
        if path.startswith("/"):
            return path
        tag, equals, value = path.partition("=")
        if not equals:
            return shutil.which(path, path=self._search_path)
        if os.path.exists(link := f"/dev/disk/by-{tag.lower()}/{value}"):
            return link
        # udev has no link for a file system that another node has created since this one read the disk.
        findfs = shutil.which("findfs", path=self._search_path)
        done = findfs and subprocess.run([findfs, path], capture_output=True, check=False)
        return os.fsdecode(done.stdout.strip()) if done and done.returncode == 0 else None


def real_mount(point: str) -> str:
    """Return a mount point without the symbolic links that lead to it. It does not touch what is mounted there."""
    parent, name = os.path.split(point)
    return os.path.join(os.path.realpath(parent), name)


def birth_ms(path: str) -> int:
    """Return when a file was created, or 0 if that is not known. Source: statx(2)."""
    statx = getattr(ctypes.CDLL(None), "statx", None)
    buffer = ctypes.create_string_buffer(_STATX_BYTES)
    if statx is None or statx(_AT_FDCWD, os.fsencode(path), 0, _STATX_BTIME, buffer) != 0:
        return 0
    seconds, nanoseconds = struct.unpack_from("qI", buffer, _BTIME_OFFSET)
    return int(seconds * 1000 + nanoseconds // 1_000_000) if struct.unpack_from("I", buffer)[0] & _STATX_BTIME else 0
