# SPDX-License-Identifier: GPL-2.0-or-later
"""Finds out whether this machine would start Heartbeat at boot, from the links of systemd or of the init script.

corosync's unit need not be enabled, because rmd starts it.

Source: systemd.unit(5), systemctl(1) `mask`, update-rc.d(8).
"""

from __future__ import annotations

import os

from msgspec import Struct

from ha.client.source.cluster_layer import is_corosync
from ha.client.source.command_names import SWITCH_MARK
from ha.lrm.model.units import UNIT_DIRECTORIES
from ha.root import Root

_LASTING_DIRECTORIES = tuple(each for each in UNIT_DIRECTORIES if not each.startswith("/run/"))


class Boot(Struct, frozen=True):
    """What happens to Heartbeat when a machine boots."""

    obstacle: str = ""
    """Why it would not start, or "" if it would."""
    command: str = ""
    """The command that removes the obstacle."""


def read_boot(root: Root) -> Boot | None:
    """Return None if neither systemd nor an init script knows Heartbeat, as on a playground. Raises OSError."""
    if root.path("/run/systemd/system").is_dir() and _unit_text(root, "heartbeat") is not None:
        return _under_systemd(root)
    if not root.path("/etc/init.d/heartbeat").exists():
        return None
    links = [each.name for each in root.path("/etc").glob("rc[2-5].d/[SK][0-9][0-9]heartbeat")]
    if any(name.startswith("S") for name in links):
        return Boot()
    return Boot("its init script is disabled", f"update-rc.d heartbeat {'enable' if links else 'defaults'}")


def _under_systemd(root: Root) -> Boot:
    if is_corosync(root) and _unit_text(root, "corosync") == b"":
        return Boot("corosync.service is masked", "systemctl unmask corosync")
    pacemaker = _unit_text(root, "pacemaker") or b""
    is_switched = pacemaker.startswith(SWITCH_MARK)
    if pacemaker and _is_enabled(root, "pacemaker"):
        return Boot() if is_switched else Boot("Pacemaker is enabled, and starts first", "systemctl disable pacemaker")
    if not _unit_text(root, "heartbeat"):
        return Boot("heartbeat.service is masked", "systemctl unmask heartbeat && systemctl enable heartbeat")
    if _is_enabled(root, "heartbeat"):
        return Boot()
    if is_switched and is_corosync(root):
        return Boot("neither heartbeat.service nor pacemaker.service is enabled", "systemctl enable pacemaker")
    return Boot("heartbeat.service is disabled", "systemctl enable heartbeat")


def _unit_text(root: Root, service: str) -> bytes | None:
    """Return the unit file that applies after a boot. It is empty if the unit is masked, and None if there is none."""
    paths = (root.path(folder) / f"{service}.service" for folder in _LASTING_DIRECTORIES)
    return next((path.read_bytes() for path in paths if path.exists()), None)


def _is_enabled(root: Root, service: str) -> bool:
    folders = (root.path(each) for each in _LASTING_DIRECTORIES)
    targets = (each for folder in folders for kind in ("wants", "requires") for each in folder.glob(f"*.target.{kind}"))
    return any(os.path.lexists(each / f"{service}.service") for each in targets)
