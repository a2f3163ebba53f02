# SPDX-License-Identifier: GPL-2.0-or-later
"""Look up the names under which the CIB's ACLs know a local user. Source: getpwuid(3), getgrouplist(3)."""

from __future__ import annotations

import contextlib
import grp
import os
import pwd


def name_of(uid: int) -> str:
    """Return a user's name, or the number if the system knows no name."""
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError:
        return str(uid)


def groups_of(name: str, gid: int | None) -> tuple[str, ...]:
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
