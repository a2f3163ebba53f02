# SPDX-License-Identifier: GPL-2.0-or-later
"""The requests that a node serves, and its answers. Each request can be repeated."""

from __future__ import annotations

from typing import Literal, TypeAlias

from msgspec import Struct, field

from ha.admin.backup.archive import Shared
from ha.admin.kit.peers import Peers
from ha.admin.kit.shell import Shell
from ha.admin.node_copy.model import NodeCopy
from ha.client.process.remote_shell import TIMEOUT_S
from ha.rmd.io.mode import ClusterLayer


def peers_of(shell: Shell, wait_s: float = 0) -> Peers:
    """Return the nodes' servers, for requests that themselves wait up to `wait_s`."""
    return Peers(shell, "backup", wait_s + TIMEOUT_S)


class Destruction(Struct, frozen=True):
    """The record of a node whose files are being removed."""

    node: str
    cluster: str
    layer: ClusterLayer
    nodes: tuple[str, ...]
    backups: tuple[str, ...]
    """Each as NODE:PATH."""


class Describe(Struct, frozen=True, tag=True):
    """The answer is a Description."""


class Content(Struct, frozen=True):
    cluster: Shared
    """As this node knows it. The CIB has its status."""
    copy: NodeCopy
    is_running: bool
    has_quorum: bool
    mistake: str
    """Why the node's settings are invalid, or ""."""


class Description(Struct, frozen=True):
    """A node has content, or is being destroyed, or is an empty machine."""

    name: str
    content: Content | None = None
    destruction: Destruction | None = None


class NodeBackup(Struct, frozen=True):
    """One node's part of a backup. The CIB has the restore's maintenance mode."""

    backup_id: str
    node: str
    cluster: Shared
    copy: NodeCopy


class Inspect(Struct, frozen=True, tag=True):
    """Find out whether the node can be restored here. The answer is an Inspection."""

    seeks_original: bool
    backup: NodeBackup = field(name="parcel")


class Inspection(Struct, frozen=True):
    state: Literal["empty", "restored", "running", "occupied"]
    """"restored" is a node of this very restore that is not confirmed yet. A half-written node is "empty"."""
    obstacles: tuple[str, ...] = ()
    signs_of_original: tuple[str, ...] = ()


class Write(Struct, frozen=True, tag=True):
    """The answer is a list of sentences about files that were in the way."""

    backup: NodeBackup = field(name="parcel")


class Start(Struct, frozen=True, tag=True):
    timeout_s: float


class AwaitOnline(Struct, frozen=True, tag=True):
    nodes: tuple[str, ...]
    timeout_s: float


class Probe(Struct, frozen=True, tag=True):
    """The answer is a list of sentences about resources that are not stopped, and would not stop with the node."""


class Stop(Struct, frozen=True, tag=True):
    timeout_s: float
    everywhere: bool = False


class Retire(Struct, frozen=True, tag=True):
    """Store the record, and remove the files without which the node cannot start."""

    destruction: Destruction


class Remove(Struct, frozen=True, tag=True):
    """Remove the other files of a retired node, and then its record."""


Request: TypeAlias = Describe | Inspect | Write | Start | AwaitOnline | Probe | Stop | Retire | Remove
