# SPDX-License-Identifier: GPL-2.0-or-later
"""Chooses a tool's CIB: that of the running cluster, a file (CIB_file), or a shadow copy (CIB_shadow).

All of Pacemaker's tools honour these two variables, and `pcs -f FILE` works by setting CIB_file.
"""

from __future__ import annotations

import os
from pathlib import Path

from ha.client.errors import SourceError
from ha.client.exit_codes import Exit
from ha.ipc.other_cluster import other_cluster_refusal

PACEMAKER_CIB_FOLDER = "/var/lib/pacemaker/cib"
"""The folder in which crmsh looks for root's shadow copies."""


def shadow_file(name: str) -> Path:
    """Return the path of the shadow copy `name`. Raises SourceError if the name is not a valid file name.

    The folder is the one that crmsh uses: CIB_shadow_dir, or Pacemaker's folder (for root, if it exists), or TMPDIR.
    """
    if not name or "/" in name or "\0" in name:
        raise SourceError(Exit.USAGE, f"{name!r} cannot name a shadow copy: ", "use letters and digits")
    if folder := os.environ.get("CIB_shadow_dir"):
        return Path(folder) / f"shadow.{name}"
    if os.getuid() == 0 and os.path.isdir(PACEMAKER_CIB_FOLDER):
        return Path(PACEMAKER_CIB_FOLDER) / f"shadow.{name}"
    return Path(os.environ.get("TMPDIR") or "/tmp") / f"shadow.{name}"


def chosen_file(*, shadow: bool = True) -> Path | None:
    """Return the file that CIB_shadow or else CIB_file names, or None for the running cluster.

    With `shadow=False`, CIB_shadow is ignored. Raises SourceError (102) if another cluster is addressed instead.
    """
    if shadow and (copy := os.environ.get("CIB_shadow")):
        return shadow_file(copy)
    if name := os.environ.get("CIB_file"):
        return Path(name)
    require_local_cluster()
    return None


def require_local_cluster() -> None:
    """Raise SourceError (102) if CIB_server or CIB_port addresses another cluster."""
    if refusal := other_cluster_refusal():
        raise SourceError(Exit.NOT_CONNECTED, str(refusal)) from refusal


def is_live() -> bool:
    """Return True if changes go to the running cluster, and False if they go to a file."""
    return chosen_file() is None
