# SPDX-License-Identifier: GPL-2.0-or-later
"""A node's copy. Backups and invitations store it, so fields are only ever added, with a default."""

from __future__ import annotations

import os
from collections.abc import Iterable
from ipaddress import ip_address
from pathlib import PurePosixPath
from typing import Annotated

from msgspec import Meta, Struct

from ha.admin.node_copy.named import is_among, named_files
from ha.admin.node_copy.places import kind_of
from ha.admin.services import Unit
from ha.admin.setup.placing import Entry as Entry


class PathError(ValueError):
    """A copy cannot hold a file with this path."""


class Endpoint(Struct, frozen=True):
    address: str
    port: Annotated[int, Meta(ge=1, le=65535)]
    is_required: bool = False
    """The node's settings have this very address, so a new machine needs it."""
    group: str = ""
    """The multicast group to which the node sends."""


class NodeCopy(Struct, frozen=True, omit_defaults=True):
    """What belongs to one node. Raises PathError for a file outside the places that no setting names."""

    entries: tuple[Entry, ...]
    """Each folder comes before its content."""
    endpoints: tuple[Endpoint, ...] = ()
    """Where the node receives the cluster's packets. Only a backup has them."""
    enabled_units: tuple[Unit, ...] = ()
    commands_switched: bool = False
    """The node has run `ha commands switch`."""
    web_names: tuple[str, ...] = ()
    """The names in mgmtd's certificate, other than the node's. Empty if mgmtd has no certificate."""
    is_lent: bool = False
    """It comes from `for_another_node`."""

    def __post_init__(self) -> None:
        _check_paths(self.entries)
        for endpoint in self.endpoints:
            ip_address(endpoint.address)


def files_in(entries: Iterable[Entry]) -> dict[str, bytes]:
    """Return the content of the files by path."""
    return {each.path: each.data for each in entries if each.data is not None}


def _check_paths(entries: tuple[Entry, ...]) -> None:
    files = files_in(entries)
    for each in entries:
        is_plain = each.path == "/" + os.path.normpath(f"/{each.path}").lstrip("/") and each.path.isprintable()
        if not is_plain or any(str(parent) in files for parent in PurePosixPath(each.path).parents):
            raise PathError(f"invalid path {each.path!r}")
    elsewhere = [each for each in entries if kind_of(each.path) is None]
    names = named_files(files) if elsewhere else []
    for each in elsewhere:
        if each.data is None or not is_among(each.path, names):
            raise PathError(f"{each.path!r} is not a file of the cluster")
