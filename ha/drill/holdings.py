# SPDX-License-Identifier: GPL-2.0-or-later
"""Reports what this node has of the things that a service uses. The active node and the standbys all run this."""

from __future__ import annotations

import grp
import os
import pwd
import re
import stat
from collections.abc import Iterator, Mapping
from functools import cache, partial

from msgspec.structs import replace

from ha.drill import ports, settings
from ha.drill.file_systems import FileSystems, Silent
from ha.drill.keys import Keys
from ha.drill.model import HeldFile, Holdings, Listener, Plan, Use
from ha.drill.packages import PackageError, Packages
from ha.drill.processes import members_by_service
from ha.drill.uses import head_of


def read_holdings(plan: Plan, keys: Keys | None, file_systems: FileSystems, packages: Packages) -> dict[str, Holdings]:
    """Return the holdings for each of the plan's uses."""
    if not plan.uses:
        return {}
    names = {name for use in plan.uses.values() for name in use.packages}
    try:
        versions, manager, gap = packages.versions(names), packages.manager if names else "", ""
    except PackageError as error:
        versions, manager, gap = {}, "", str(error)
    words, sockets = settings.pattern_of(plan.node_words), _sockets_on_ports_of(plan.uses)
    found = {}
    for name, use in plan.uses.items():
        wanted = {(each.protocol, each.port) for each in use.listeners}
        found[name] = Holdings(
            ids=dict(_ids(use)),
            versions={each: versions[each] for each in use.packages if each in versions},
            package_manager=manager,
            listeners=tuple(each for each in sockets if (each.protocol, each.port) in wanted),
            gap=gap if use.packages else "",
        )
        found[name] = _with_files(found[name], use, file_systems, keys, words)
    return found


def _ids(use: Use) -> Iterator[tuple[str, int]]:
    for account in use.accounts:
        kind, _, name = account.partition(" ")
        try:
            yield account, pwd.getpwnam(name).pw_uid if kind == "user" else grp.getgrnam(name).gr_gid
        except KeyError:  # the missing entry is the answer
            continue


def _sockets_on_ports_of(uses: Mapping[str, Use]) -> list[Listener]:
    """Return this node's sockets on the services' ports, with their programs. On a healthy standby there are none."""
    wanted = {(each.protocol, each.port) for use in uses.values() for each in use.listeners}
    found = {inode: each for inode, each in ports.listeners().items() if (each.protocol, each.port) in wanted}
    for service, members in members_by_service().items() if found else ():
        for member in members:
            for inode in member.sockets() & found.keys():
                found[inode] = replace(found[inode], program=member.name, service=service)
    return list(dict.fromkeys(found.values()))


def _with_files(
    holdings: Holdings, use: Use, file_systems: FileSystems, keys: Keys | None, words: re.Pattern[str] | None
) -> Holdings:
    files = {}
    for path in dict.fromkeys((*use.inputs, *use.settings, *use.named)):
        try:
            files[path] = file_systems.read(path, partial(_held, path, use, keys, words))
        except (FileNotFoundError, NotADirectoryError):
            continue
        except PermissionError:  # NFS squashes root, and the service's own user may have access
            files[path] = HeldFile()
        except (Silent, OSError):
            return replace(holdings, gap=f"{path} cannot be read")
    return replace(holdings, files=files)


def _held(path: str, use: Use, keys: Keys | None, words: re.Pattern[str] | None) -> HeldFile:
    status = os.stat(path)
    if not stat.S_ISREG(status.st_mode):
        return HeldFile()
    content, digest = head_of(path), ""
    if keys is not None and path in use.settings:
        # Two builds of one archive differ in their time stamps, and hardly in their sizes.
        meaning = settings.meaning(content, path, words) if settings.is_text(content) else f"{status.st_size} bytes"
        digest = keys.digest(f"{path}\0{meaning}".encode())
    is_closed = path not in use.read_by_root and _is_closed(path, status, use.user)
    return HeldFile(digest, is_closed, settings.expiry_s(content))


def _is_closed(path: str, status: os.stat_result, user: str) -> bool:
    """Return True if the mode of a file without an ACL keeps a user from reading it."""
    if not user or status.st_mode & stat.S_IROTH or (ids := _ids_of_user(user)) is None:
        return False
    uid, groups = ids
    is_open = status.st_uid == uid or (status.st_gid in groups and bool(status.st_mode & stat.S_IRGRP))
    return not is_open and "system.posix_acl_access" not in os.listxattr(path)


@cache
def _ids_of_user(name: str) -> tuple[int, list[int]] | None:
    try:
        entry = pwd.getpwnam(name)
    except KeyError:
        return None
    return entry.pw_uid, os.getgrouplist(name, entry.pw_gid)
