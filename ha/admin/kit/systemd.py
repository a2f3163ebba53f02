# SPDX-License-Identifier: GPL-2.0-or-later
"""The units of this machine."""

from __future__ import annotations

from ha.admin.kit.programs import TIMEOUT_S, execute, run
from ha.root import Root

HEARTBEAT, PACEMAKER = "heartbeat.service", "pacemaker.service"


def is_booted(root: Root) -> bool:
    """Return True if the system below this root directory runs systemd. Source: sd_booted(3)."""
    return root.path("/run/systemd/system").is_dir()


def has_units(root: Root) -> bool:
    """Return True if the machine's units belong to this node. A node with a root directory of its own has none."""
    return not root.prefix and is_booted(root)


def systemctl(*arguments: str, timeout_s: float | None = TIMEOUT_S) -> str:
    return run("systemctl", *arguments, timeout_s=timeout_s)


def show(unit: str, name: str) -> str:
    """Return a property of a unit, such as UnitFileState or ActiveState."""
    return systemctl("show", f"--property={name}", "--value", "--", unit).strip()


def system_state() -> str:
    """Return the state of the whole system, such as starting or running."""
    return execute("systemctl", "is-system-running").stdout.strip()
