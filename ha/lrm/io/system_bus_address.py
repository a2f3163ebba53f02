# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the system bus's socket, for lrmd and for the commands."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from ha.root import Root

ADDRESS_VARIABLE = "DBUS_SYSTEM_BUS_ADDRESS"
STANDARD_SOCKET = "/run/dbus/system_bus_socket"
SYSTEMD_BOOTED = "/run/systemd/system"


def bus_address(root: Root, environment: Mapping[str, str] = os.environ) -> str | None:
    """Return the path of the system bus's socket ("\\0name" if abstract), or None if this node must not use systemd.

    DBUS_SYSTEM_BUS_ADDRESS decides if it is set. Otherwise there is no bus if systemd is not init (sd_booted(3)), or if
    the node has its own root directory and so must not touch the machine's units. Raises ValueError for an address that
    is not a Unix socket.
    """
    address = environment.get(ADDRESS_VARIABLE, "")
    if not address:
        return STANDARD_SOCKET if not root.prefix and Path(SYSTEMD_BOOTED).is_dir() else None
    for entry in address.split(";"):
        kind, _, rest = entry.partition(":")
        fields = dict(field.partition("=")[::2] for field in rest.split(","))
        if kind == "unix" and fields.get("path"):
            return fields["path"]
        if kind == "unix" and fields.get("abstract"):
            return "\0" + fields["abstract"]
    raise ValueError(f"invalid {ADDRESS_VARIABLE}={address!r}: expected unix:path=... or unix:abstract=...")
