# SPDX-License-Identifier: GPL-2.0-or-later
"""Looks up the names and groups of the users who send requests."""

from __future__ import annotations

from lxml import etree

from ha.cib.model.acl import User, entries_that_deny, entries_that_read_the_root
from ha.cib.model.store import FindUser
from ha.ipc.accounts import groups_of, name_of
from ha.ipc.credentials import CLUSTER_USER, Peer, trusted_as_worker
from ha.ipc.restrictions import Readers


def find_user(request: FindUser) -> User:
    """Return the user whose rights apply to a client. A uid without a name is named by its number. Raises OSError."""
    own = name_of(request.uid)
    privileged = trusted_as_worker(Peer(0, request.uid, request.gid))
    if privileged:
        return User(own, privileged=True) if request.wanted in ("", own) else named_user(request.wanted)
    return User(own, groups_of(own, request.gid))


def named_user(name: str) -> User:
    """Return the user that a privileged caller acts as. Without a name, the caller stays privileged."""
    return User(name, privileged=True) if name in ("", "root", CLUSTER_USER) else User(name, groups_of(name, None))


def whole_cib_readers(cib: etree._Element) -> Readers:
    """Return who may read all of this CIB while its ACLs are enabled."""
    return Readers(*entries_that_read_the_root(cib), *entries_that_deny(cib))
