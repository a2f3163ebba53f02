# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks up the names and groups of the users who send requests. Source: getpwuid(3), getgrouplist(3)."""

from __future__ import annotations

import contextlib
import grp
import os
import pwd

from ha.cib.model.acl import User
from ha.cib.model.store import FindUser
from ha.ipc.credentials import CLUSTER_USER, Peer, trusted_as_worker


def find_user(request: FindUser) -> User:
    """Return the user whose rights apply to a client. A uid without a name is named by its number. Raises OSError."""
    own = _name_of(request.uid)
    privileged = trusted_as_worker(Peer(0, request.uid, request.gid))
    if privileged:
        return User(own, privileged=True) if request.wanted in ("", own) else named_user(request.wanted)
    return User(own, _groups_of(own, request.gid))


def named_user(name: str) -> User:
    """Return the user that a privileged caller acts as. Without a name, the caller stays privileged."""
    return User(name, privileged=True) if name in ("", "root", CLUSTER_USER) else User(name, _groups_of(name, None))


def _name_of(uid: int) -> str:
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return str(uid)


def _groups_of(name: str, gid: int | None) -> tuple[str, ...]:
    """Return the names of a user's groups, including `gid`. A user unknown to the system has only that group."""
    try:
        primary = pwd.getpwnam(name).pw_gid
        gids = os.getgrouplist(name, primary)
    except KeyError:
        gids = []
    found: dict[str, None] = {}
    for number in [*([] if gid is None else [gid]), *gids]:
        with contextlib.suppress(KeyError):
            found[grp.getgrgid(number).gr_name] = None
    return tuple(found)
