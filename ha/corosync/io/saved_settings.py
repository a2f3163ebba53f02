# SPDX-License-Identifier: GPL-2.0-or-later
"""A copy of the settings that corosync last ran with on this node, with the names that it has learned.

It keeps the name of an absent node that corosync's node list does not name. It also lets a worker restart while
corosync.conf is unusable. Without the copy, the node only knows less.
"""

from __future__ import annotations

import sys
from pathlib import Path

import msgspec

from ha.corosync.model.settings import Settings
from ha.lib import whole_file
from ha.root import Root


def load(root: Root) -> Settings | None:
    """Return the copy, or None if there is none that this user can read. The next `store` replaces a damaged one."""
    try:
        return msgspec.json.decode(_path(root).read_bytes(), type=Settings)
    except (OSError, msgspec.DecodeError):
        return None


def store(root: Root, settings: Settings) -> None:
    """Replace the copy if it differs. A failure is reported on stderr, because the node can run without it."""
    if settings == load(root):
        return
    try:
        whole_file.replace(_path(root), msgspec.json.encode(settings), mode=0o644)
    except OSError as error:
        print(f"cannot save corosync's settings in {_path(root)}: {error.strerror}", file=sys.stderr)


def _path(root: Root) -> Path:
    return root.state_dir / "corosync-settings.json"
