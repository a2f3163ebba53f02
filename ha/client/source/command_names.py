# SPDX-License-Identifier: GPL-2.0-or-later
"""Reads who provides the system's command names, such as /usr/sbin/crm_mon. `ha.admin.command_names` switches them."""

from __future__ import annotations

import os
from pathlib import Path
from typing import Literal

from ha.root import COMMANDS_ANCHOR, Root

ANCHOR = COMMANDS_ANCHOR
"""A symbolic link to the installation that currently provides the commands. init/uninstall reads it too."""
TOOLS = (
    "attrd_updater", "cibadmin", "cibsecret", "cl_status", "crm_attribute", "crm_diff", "crm_error", "crm_failcount",
    "crm_master", "crm_mon", "crm_node", "crm_report", "crm_resource", "crm_rule", "crm_shadow", "crm_simulate",
    "crm_standby", "crm_ticket", "crm_verify", "crmadmin", "haresources2cib", "hb_standby", "hb_takeover", "iso8601",
    "pacemakerd", "stonith_admin",
)  # fmt: skip
DAEMONS = ("pacemaker-based", "pacemaker-controld", "pacemaker-fenced", "pacemaker-schedulerd")
"""pcs and crmsh run these for the metadata of the cluster options."""

SBIN = "/usr/sbin"
DAEMON_FOLDER = "/usr/lib/pacemaker"
OTHER_FOLDERS = ("/usr/bin", "/usr/share/heartbeat", "/usr/libexec/pacemaker")
"""Where Heartbeat 3, and Pacemaker on other distributions, have commands. Only existing names are switched there."""
SWITCH_MARK = b"# Installed by `ha commands switch`"
"""The beginning of a pacemaker.service that starts Heartbeat."""

Provider = Literal["heartbeat", "other", "none"]


def is_switched(root: Root) -> bool:
    """Return True if the system's names were switched to an installation of Heartbeat."""
    return root.path(ANCHOR).is_symlink()


def command_paths(root: Root) -> dict[str, str]:
    """Return the path of each command that a switch concerns, with the command's name."""
    is_merged = root.path(SBIN).is_symlink()  # with /usr/bin
    folders = [each for each in OTHER_FOLDERS if not (is_merged and each == "/usr/bin")]
    others = {f"{folder}/{name}": name for folder in folders for name in (*TOOLS, *DAEMONS)}
    return (
        {f"{SBIN}/{name}": name for name in TOOLS}
        | {f"{DAEMON_FOLDER}/{name}": name for name in DAEMONS}
        | {path: name for path, name in others.items() if os.path.lexists(root.path(path))}
    )


def undone_paths(root: Root) -> list[str]:
    """Return the commands that have been replaced or removed since the switch."""
    return [path for path in command_paths(root) if provider(root, path) != "heartbeat"] if is_switched(root) else []


def provider(root: Root, path: str) -> Provider:
    if link_text(root.path(path)).startswith(f"{ANCHOR}/"):
        return "heartbeat"
    return "other" if os.path.lexists(root.path(path)) else "none"


def link_text(path: Path) -> str:
    """Return where a symbolic link points, or "" if the path is not one."""
    return os.readlink(path) if os.path.islink(path) else ""
