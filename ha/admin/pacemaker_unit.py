# SPDX-License-Identifier: GPL-2.0-or-later
"""Heartbeat's pacemaker.service, by which pcs starts and stops a node. It is part of the switch of command names.

The unit is a copy in /etc, where it hides that of Pacemaker's package. A link would not do, because systemd treats a
linked unit differently when it is enabled or disabled. An operator's own unit there is kept aside, and a mask stays.
While heartbeat.service runs the node, this unit is active only as its follower: see init/pacemaker-follower.
"""

from __future__ import annotations

import os
from pathlib import Path

from ha.admin.kit import systemd
from ha.admin.kit.programs import execute
from ha.client.source.command_names import SWITCH_MARK
from ha.lib import whole_file
from ha.root import Root

UNIT = "/etc/systemd/system/pacemaker.service"
SOURCE = "share/pacemaker.service"
"""Below the program's directory. init/pacemaker-unit writes it."""
FOLLOWER = "share/pacemaker-follower"
PACKAGED = ("/lib/systemd/system/pacemaker.service", "/usr/lib/systemd/system/pacemaker.service")
_KEPT = f"{UNIT}.before-ha"


def is_installed(root: Root) -> bool:
    place = root.path(UNIT)
    return place.is_file() and place.read_bytes().startswith(SWITCH_MARK)


def is_due(root: Root, program: Path) -> bool:
    """Return True if `install` would change the unit."""
    place, source = root.path(UNIT), program / SOURCE
    if not source.exists() or (place.is_symlink() and os.readlink(place) == os.devnull):
        return False
    return not place.is_file() or place.read_bytes() != source.read_bytes()


def install(root: Root, program: Path) -> None:
    """Put the unit in place. Raises OSError."""
    place = root.path(UNIT)
    place.parent.mkdir(parents=True, exist_ok=True)
    if os.path.lexists(place) and not is_installed(root):
        place.replace(root.path(_KEPT))
    whole_file.replace(place, (program / SOURCE).read_bytes(), mode=0o644)
    _reload(root)


def follow_node(root: Root, program: Path) -> None:
    """Make the unit active if heartbeat.service runs the node. Raises OSError."""
    _change_follower(root, program, "begin")


def has_traces(root: Root) -> bool:
    """Return True if `remove` has work to do, also after an interrupted `install`."""
    return is_installed(root) or (os.path.lexists(root.path(_KEPT)) and not os.path.lexists(root.path(UNIT)))


def remove(root: Root, program: Path) -> None:
    """Bring back the previous unit, which stays enabled if this one was. Raises OSError."""
    _change_follower(root, program, "release")
    place = root.path(UNIT)
    if os.path.lexists(root.path(_KEPT)):
        root.path(_KEPT).replace(place)
    else:
        packaged = next((path for path in PACKAGED if root.path(path).exists()), None)
        for link in filter(os.path.lexists, (folder / place.name for folder in place.parent.glob("*.wants"))):
            link.unlink()
            if packaged is not None:
                link.symlink_to(packaged)
        place.unlink()
    _reload(root)


def runs_node(root: Root, program: Path) -> bool:
    """Return True if this unit is active, and not as a follower."""
    if not systemd.has_units(root) or not is_installed(root):
        return False
    is_active = execute("systemctl", "is-active", systemd.PACEMAKER).returncode == 0
    return is_active and execute("sh", program / FOLLOWER, "is-follower").returncode != 0


def _change_follower(root: Root, program: Path, verb: str) -> None:
    script = program / FOLLOWER
    if systemd.has_units(root) and script.exists() and (done := execute("sh", script, verb)).returncode:
        raise OSError(0, done.stderr.strip(), UNIT)


def _reload(root: Root) -> None:
    if systemd.has_units(root) and (done := execute("systemctl", "daemon-reload")).returncode:
        raise OSError(0, f"systemctl daemon-reload failed: {done.stderr.strip()}", UNIT)
