# SPDX-License-Identifier: GPL-2.0-or-later
"""The facts about a machine on which the meaning of its corosync.conf depends. `ha.corosync.io.host` provides them."""

from __future__ import annotations

from ipaddress import IPv4Address, IPv6Address
from typing import Protocol, TypeAlias

Address: TypeAlias = IPv4Address | IPv6Address
Release: TypeAlias = tuple[int, ...]

NEWEST_KNOWN: Release = (3, 1, 10)


class Host(Protocol):
    def release(self) -> Release:
        """Return the installed release of corosync. This runs a program, so call it only where releases differ."""

    def addresses(self) -> list[Address]:
        """Return the addresses of the network interfaces."""

    def resolve(self, word: str) -> list[Address]:
        """Return the addresses that a host name or a written address stands for. A name may need the network."""

    def name_of(self, address: Address) -> str:
        """Return the host name of an address, or "". This may need the network."""

    def has_account(self, kind: str, name: str) -> bool:
        """Return True if the user (`kind` "uid") or the group ("gid") exists."""

    def is_directory(self, path: str) -> bool: ...

    def file_size(self, path: str) -> int | None:
        """Return the size of a file, 0 if it is missing, or None if this user may not know."""
