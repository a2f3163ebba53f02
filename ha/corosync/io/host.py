# SPDX-License-Identifier: GPL-2.0-or-later
"""This machine as corosync sees it: its interfaces, name service, accounts and files. See `ha.corosync.model.host`."""

from __future__ import annotations

import grp
import os
import pwd
import re
import shutil
import socket
import stat
import subprocess
from ipaddress import ip_address

from ha.corosync.model.host import NEWEST_KNOWN, Address, Release
from ha.lib.network_interfaces import interface_entries

VERSION_TIMEOUT_S = 10


class ThisHost:
    def __init__(self, prefix: str = "") -> None:
        """`prefix` is the node's root directory. A path counts as present under it or on the machine itself."""
        self._prefix = prefix
        self._release: Release | None = None

    def release(self) -> Release:
        if self._release is None:
            self._release = _installed_release()
        return self._release

    def addresses(self) -> list[Address]:
        return [entry.address for entry in interface_entries() if entry.address is not None]

    def resolve(self, word: str) -> list[Address]:
        try:
            found = socket.getaddrinfo(word.encode(), None, type=socket.SOCK_DGRAM)
        except socket.gaierror:
            return []
        return [ip_address(str(address[0]).partition("%")[0]) for *_, address in found]

    def name_of(self, address: Address) -> str:
        try:
            return socket.getnameinfo((str(address), 0), socket.NI_NAMEREQD)[0]
        except socket.gaierror:
            return ""

    def has_account(self, kind: str, name: str) -> bool:
        try:
            pwd.getpwnam(name) if kind == "uid" else grp.getgrnam(name)
        except (KeyError, ValueError):
            return False
        return True

    def is_directory(self, path: str) -> bool:
        return any(map(os.path.isdir, self._places(path)))

    def file_size(self, path: str) -> int | None:
        for place in self._places(path):
            try:
                found = os.stat(place)
            except PermissionError:
                return None
            except (OSError, ValueError):
                continue
            return 0 if stat.S_ISDIR(found.st_mode) else found.st_size
        return 0

    def _places(self, path: str) -> tuple[str, str]:
        absolute = os.path.join("/", path)  # systemd starts corosync in /
        return self._prefix + absolute, absolute


def _installed_release() -> Release:
    """Return the release that `corosync -v` prints. Without a corosync that answers, assume the newest known."""
    program = shutil.which("corosync") or shutil.which("corosync", path="/usr/sbin:/usr/local/sbin")
    if program is None:
        return NEWEST_KNOWN
    try:
        output = subprocess.run([program, "-v"], capture_output=True, timeout=VERSION_TIMEOUT_S, check=False).stdout
    except (OSError, subprocess.TimeoutExpired):
        return NEWEST_KNOWN
    match = re.search(rb"version '([0-9]+)\.([0-9]+)\.([0-9]+)", output)
    return NEWEST_KNOWN if match is None else tuple(map(int, match.groups()))
