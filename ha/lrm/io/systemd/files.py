# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds the system bus's socket, and writes and removes the units' drop-in files."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from ha.lrm.model.units import DROP_IN_NAME, OLD_DROP_IN_NAME, PACEMAKER_DROP_IN_NAME, drop_ins, ordering_drop_ins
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


def write_drop_in(directory: Path, unit: str) -> None:
    """Write the drop-ins of a unit that is about to start, in place of one that release 0.1.0 left. Raises OSError."""
    folder = directory / f"{unit}.d"
    for name, text in drop_ins(unit).items():
        _write(folder / name, text)
    (folder / OLD_DROP_IN_NAME).unlink(missing_ok=True)


def ensure_drop_in(directory: Path, unit: str) -> bool:
    """Write the ordering drop-ins that a running unit lacks, and return True if it lacked any. Raises OSError."""
    folder = directory / f"{unit}.d"
    missing = {name: text for name, text in ordering_drop_ins(unit).items() if not (folder / name).exists()}
    for name, text in missing.items():
        _write(folder / name, text)
    return bool(missing)


def remove_drop_in(directory: Path, unit: str) -> bool:
    """Remove the unit's drop-ins, also old ones and Pacemaker's. Return True if it had any. Raises OSError."""
    folder = directory / f"{unit}.d"
    names = (DROP_IN_NAME, OLD_DROP_IN_NAME, PACEMAKER_DROP_IN_NAME)
    present = [folder / name for name in names if (folder / name).exists()]
    for path in present:
        path.unlink()
    if present and not any(folder.iterdir()):
        folder.rmdir()
    return bool(present)


def _write(path: Path, text: str) -> None:
    path.parent.mkdir(mode=0o755, parents=True, exist_ok=True)
    scratch = path.with_name(f".{path.name}-{os.getpid()}")
    scratch.write_text(text, encoding="utf-8")
    scratch.chmod(0o644)
    scratch.rename(path)
