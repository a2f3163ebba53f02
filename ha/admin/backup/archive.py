# SPDX-License-Identifier: GPL-2.0-or-later
"""The file of a backup. Later releases must read it, so fields are only ever added, with a default.

The first line is `ha-cluster-backup FORMAT SHA256`. The rest is a `Backup` in JSON, of which that is the checksum.
"""

from __future__ import annotations

import hashlib
import os
import re
from pathlib import Path
from typing import Annotated

import msgspec
from msgspec import Meta, Struct

from ha import __version__
from ha.admin.node_copy.model import NodeCopy
from ha.admin.setup.placing import NewFile, PlacingError, place
from ha.ccm.msg import NodeList
from ha.client.errors import ClientError
from ha.client.exit_codes import Exit
from ha.lib import whole_file
from ha.lib.saved_text import decoded_with_raw_bytes
from ha.rmd.io.mode import ClusterLayer

MAGIC = "ha-cluster-backup"
FORMAT = 1
MAX_BACKUP_BYTES = 256 * 1024 * 1024
_HEADER = re.compile(rf"{MAGIC} ([0-9]{{1,9}}) (\S*)\s*".encode())
_START_BYTES = 128
"""Enough for a byte-order mark and MAGIC in UTF-32."""

NodeName = Annotated[str, Meta(pattern=r"\A\w[^\s/\x00]*\Z")]


class Shared(Struct, frozen=True):
    """What all nodes have in common."""

    name: str
    layer: ClusterLayer
    nodes: Annotated[tuple[NodeName, ...], Meta(min_length=1)]
    cib: str | None
    """None in haresources mode."""
    node_list: NodeList | None = None
    """The list that has replaced the `node` lines of ha.cf, if any."""
    view_number: Annotated[int, Meta(ge=0)] = 0


class Backup(Struct, frozen=True):
    created: str
    release: str
    cluster: Shared
    copies: Annotated[dict[NodeName, NodeCopy], Meta(min_length=1)]
    """By node. A backup that `ha cluster destroy` has saved may lack the nodes that it did not destroy."""


def encode(backup: Backup) -> bytes:
    body = msgspec.json.encode(backup)
    return f"{MAGIC} {FORMAT} {hashlib.sha256(body).hexdigest()}\n".encode() + body + b"\n"


def identity(backup: Backup) -> str:
    """Return a word that distinguishes this backup from others. It is not derived from any secret."""
    return hashlib.sha256(f"{backup.created} {backup.cluster.name}".encode()).hexdigest()[:12]


def read(path: Path) -> Backup:
    """Read and validate a backup."""
    try:
        with path.open("rb") as file:
            return _decode(path, file.read(MAX_BACKUP_BYTES + 1))
    except OSError as error:
        raise ClientError(Exit.NO_INPUT, f"cannot read {path}: {error.strerror}") from error
    except (ValueError, RecursionError, msgspec.MsgspecError) as error:
        raise ClientError(Exit.DATA_ERROR, f"invalid backup {path}: {error}") from error


def _decode(path: Path, data: bytes) -> Backup:
    if not _HEADER.match(data) and MAGIC.encode() in data[:_START_BYTES].replace(b"\0", b""):
        text = decoded_with_raw_bytes(data, "the file", MAX_BACKUP_BYTES)  # an editor has saved it
        data = text.lstrip().encode(errors="surrogateescape")
    if (header := _HEADER.match(data)) is None:
        text = f"invalid backup {path}: it was not written by `ha cluster backup`. "
        raise ClientError(
            Exit.DATA_ERROR, text, "For YAML or XML, use: ha cluster init NAME --node NAME=ADDRESS --cib FILE"
        )
    if int(header[1]) != FORMAT:
        raise ValueError(f"it has format {int(header[1])}, and release {__version__} reads format {FORMAT}")
    if len(data) > MAX_BACKUP_BYTES:
        raise ValueError(f"it is larger than {MAX_BACKUP_BYTES} bytes")
    body = data[header.end() :].rstrip()
    if hashlib.sha256(body).hexdigest().encode() != header[2]:
        raise ValueError("it is truncated or damaged: the checksum does not match")
    return msgspec.json.decode(body, type=Backup)


def check_target(path: Path, *, replace: bool) -> None:
    """Raise ClientError if a backup must not be written to this path."""
    if os.path.lexists(path) and (os.path.islink(path) or not os.path.isfile(path)):
        raise ClientError(Exit.CANNOT_CREATE, f"{path} is not a regular file: ", "name a new file")
    if os.path.lexists(path) and not replace:
        raise ClientError(Exit.EXISTS, f"{path} exists already: ", "name another file, or add --force to replace it")
    if not os.path.isdir(path.parent):
        raise ClientError(Exit.CANNOT_CREATE, f"cannot write {path}: there is no folder {path.parent}")


def write(path: Path, backup: Backup, *, replace: bool = False) -> None:
    """Write a backup atomically and durably, with mode 0600."""
    data = encode(backup)
    if len(data) > MAX_BACKUP_BYTES:
        text = f"the backup would be larger than {MAX_BACKUP_BYTES} bytes: "
        raise ClientError(Exit.CANNOT_CREATE, text, "move large files out of /etc/ha.d")
    try:
        if replace:
            whole_file.replace(path, data)
        else:
            place([NewFile(path, data, 0o600)])
    except OSError as error:
        reason = error if isinstance(error, PlacingError) else f"{path}: {error.strerror}"
        raise ClientError(Exit.CANNOT_CREATE, f"cannot write the backup {reason}") from error
