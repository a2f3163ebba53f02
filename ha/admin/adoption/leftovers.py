# SPDX-License-Identifier: GPL-2.0-or-later
"""Handles the files on a node that one manager leaves for the other. The functions raise OSError."""

from __future__ import annotations

import shutil

from ha.admin.adoption.model import OTHER, Manager
from ha.lib.unit_guards import remove_guards
from ha.lrm.model.units import DROP_IN_NAME, OLD_DROP_IN_NAME, PACEMAKER_DROP_IN_NAME
from ha.root import Root
from ha.runner.secrets import secrets_dir

PACEMAKER_SECRETS = "/var/lib/pacemaker/lrm/secrets"


def copy_secrets(root: Root, source: Manager) -> None:
    """Copy the values of `cibsecret` to where the other manager reads them. Both use the same format."""
    folders = {"Heartbeat": secrets_dir(root), "Pacemaker": root.path(PACEMAKER_SECRETS)}
    if folders[source].is_dir():
        folders[OTHER[source]].parent.mkdir(mode=0o700, exist_ok=True)
        shutil.copytree(folders[source], folders[OTHER[source]], dirs_exist_ok=True)


def leave_units_to_pacemaker(root: Root) -> None:
    """Rewrite Heartbeat's drop-ins of `systemd:` resources, so that Pacemaker removes them when it stops a unit.

    Pacemaker removes only its own file, and 2.1 only that of a service. An ordering that stays would make its shutdown
    wait for that unit until the timeout. The guards go too, because Pacemaker writes no permits.
    """
    remove_guards(root)
    for folder in root.path("/run/systemd/system").glob("*.d"):
        own = [path for name in (OLD_DROP_IN_NAME, DROP_IN_NAME) if (path := folder / name).exists()]
        theirs = folder / PACEMAKER_DROP_IN_NAME
        if own and folder.name.endswith(".service.d"):
            theirs.write_bytes(b"\n".join(path.read_bytes() for path in (theirs, *own) if path.exists()))
        elif own:
            theirs.unlink(missing_ok=True)
        for path in own:
            path.unlink()
