# SPDX-License-Identifier: GPL-2.0-or-later
"""The record by which workers that do not read the CIB know that ACLs are enabled.

The cib worker keeps the file in the state directory for as long as ACLs are enabled. It outlasts a reboot, so the other
workers also apply it before the CIB has been loaded.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import Literal

import msgspec

from ha.ipc.accounts import groups_of, name_of
from ha.ipc.credentials import Peer, trusted_as_worker
from ha.root import Root

Reach = Literal["everything", "whole CIB", "part of the CIB"]
"""What a user may read. Only "everything" includes logs and earlier configurations."""


class Readers(msgspec.Struct, frozen=True):
    """The users and groups that may read the whole CIB, and those from which an ACL hides something."""

    users: frozenset[str] = frozenset()
    groups: frozenset[str] = frozenset()
    denied_users: frozenset[str] = frozenset()
    denied_groups: frozenset[str] = frozenset()

    def include(self, user: str, groups: tuple[str, ...]) -> bool:
        """Return True if a user with these groups may read the whole CIB."""
        is_granted = user in self.users or not self.groups.isdisjoint(groups)
        return is_granted and user not in self.denied_users and self.denied_groups.isdisjoint(groups)


class Restrictions(msgspec.Struct, frozen=True):
    readers: Readers = Readers()
    removed_modes: dict[str, int] = {}
    """For each folder and log that was closed: the permission bits to give back when ACLs are disabled."""


def path_of(root: Root) -> Path:
    return root.state_dir / "acl-restrictions.json"


def load(root: Root) -> Restrictions | None:
    """Return the restrictions, or None while ACLs are disabled. A file that cannot be read grants nothing."""
    try:
        return msgspec.json.decode(path_of(root).read_bytes(), type=Restrictions)
    except FileNotFoundError:
        return None
    except (OSError, msgspec.DecodeError):
        return Restrictions()


def reach_of(root: Root, peer: Peer) -> Reach:
    """Return what the user of a connected program may read."""
    if trusted_as_worker(peer) or (restrictions := load(root)) is None:
        return "everything"
    user = name_of(peer.uid)
    return "whole CIB" if restrictions.readers.include(user, groups_of(user, peer.gid)) else "part of the CIB"


def are_files_closed(root: Root) -> bool:
    """Return True if this process may not enter the state directory, as is the case for every user under ACLs."""
    return os.path.isdir(root.state_dir) and not os.access(root.state_dir, os.X_OK)
