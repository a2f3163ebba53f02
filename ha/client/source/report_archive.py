# SPDX-License-Identifier: GPL-2.0-or-later
"""Writes and reads the archive of `ha report`: a tar file with NAME/manifest.json and a folder NAME/NODE per node."""

from __future__ import annotations

import errno
import hashlib
import io
import json
import re
import tarfile
import zlib
from collections.abc import Iterable, Iterator
from itertools import accumulate
from pathlib import Path, PurePosixPath
from typing import Any, BinaryIO

from msgspec import Struct

from ha import __version__

MANIFEST = "manifest.json"
MAX_MANIFEST_DEPTH = 32
MAX_MEMBERS = 20_000
MAX_UNPACKED_BYTES = 1024 * 1024 * 1024


class Evidence(Struct):
    """The files collected from one node, by name, with remarks that explain missing or truncated files."""

    node: str
    files: dict[str, bytes] = {}
    remarks: list[str] = []

    def add(self, name: str, data: bytes) -> None:
        self.files[name] = data


class ArchiveError(ValueError):
    """The file is not a valid report archive."""


def write_archive(out: BinaryIO, name: str, evidence: Iterable[Evidence], now_s: int) -> None:
    """Write a gzipped tar file. It starts with a manifest that has each file's size and SHA-256, and the remarks."""
    with tarfile.open(fileobj=out, mode="w:gz", compresslevel=3) as tar:
        for file, data in _contents(evidence, now_s):
            _add(tar, f"{name}/{file}", data, now_s)


def write_folder(folder: Path, evidence: Iterable[Evidence], now_s: int) -> None:
    """Write the files of a report into a new folder that only its owner can read. Raises OSError."""
    folder.mkdir(mode=0o700)
    for file, data in _contents(evidence, now_s):
        if ".." in PurePosixPath(file).parts or file.startswith("/"):
            raise OSError(errno.EINVAL, f"{file!r} has no place in a report")
        (folder / file).parent.mkdir(parents=True, exist_ok=True)
        (folder / file).write_bytes(data)


def _contents(evidence: Iterable[Evidence], now_s: int) -> Iterator[tuple[str, bytes]]:
    nodes = sorted(evidence, key=lambda each: each.node)
    manifest = {
        "format": 1, "heartbeat": __version__, "made": now_s,
        "nodes": {each.node: {"remarks": each.remarks, "files": [
            {"name": file, "bytes": len(data), "sha256": hashlib.sha256(data).hexdigest()}
            for file, data in sorted(each.files.items())
        ]} for each in nodes},
    }  # fmt: skip
    yield MANIFEST, json.dumps(manifest, indent=2).encode() + b"\n"
    for each in nodes:
        for file, data in sorted(each.files.items()):
            yield f"{each.node}/{file}", data


def _add(tar: tarfile.TarFile, name: str, data: bytes, now_s: int) -> None:
    entry = tarfile.TarInfo(name)
    entry.size, entry.mtime, entry.mode = len(data), now_s, 0o600
    tar.addfile(entry, io.BytesIO(data))


def read_archive(source: BinaryIO) -> list[Evidence]:
    """Return the files of each node in a report. Raises ArchiveError if it is invalid or differs from its manifest."""
    try:
        with tarfile.open(fileobj=source, mode="r:gz") as tar:
            files = _members(tar)
        manifest = _manifest(files.pop(MANIFEST).decode())
        nodes = []
        for node, known in manifest["nodes"].items():
            found = Evidence(str(node), remarks=[str(remark) for remark in known["remarks"]])
            for file in known["files"]:
                data = files[f"{node}/{file['name']}"]
                if hashlib.sha256(data).hexdigest() != file["sha256"]:
                    raise ArchiveError(f"{file['name']} of {node} is not what the manifest says")
                found.add(str(file["name"]), data)
            nodes.append(found)
    except (tarfile.TarError, zlib.error, OSError, EOFError, KeyError, TypeError, AttributeError, ValueError) as error:
        if isinstance(error, ArchiveError):
            raise
        raise ArchiveError(f"no report of `ha report`: {error}") from error
    return nodes


def _manifest(text: str) -> Any:
    """Parse the manifest's JSON. Raises ArchiveError if it is nested too deeply.

    The scheduler raises Python's recursion limit, so deep nesting would overflow the C stack in `json`.
    """
    marks = re.finditer(r'"(?>(?:[^"\\]|\\.)*)"?|([][{}])', text, re.DOTALL)
    if MAX_MANIFEST_DEPTH + 1 in accumulate(1 if mark[1] in "[{" else -1 for mark in marks if mark[1]):
        raise ArchiveError(f"the manifest is nested deeper than {MAX_MANIFEST_DEPTH}")
    return json.loads(text)


def _members(tar: tarfile.TarFile) -> dict[str, bytes]:
    files: dict[str, bytes] = {}
    total = 0
    for member in tar:
        path = PurePosixPath(member.name)
        total += member.size
        if len(files) >= MAX_MEMBERS or total > MAX_UNPACKED_BYTES:
            raise ArchiveError(f"more than {MAX_MEMBERS} files or {MAX_UNPACKED_BYTES} bytes")
        if not member.isfile() or ".." in path.parts or path.is_absolute() or len(path.parts) < 2:
            raise ArchiveError(f"{member.name!r} has no place in a report")
        opened = tar.extractfile(member)
        assert opened is not None, member.name
        files["/".join(path.parts[1:])] = opened.read()
    return files
