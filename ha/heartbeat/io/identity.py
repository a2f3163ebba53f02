# SPDX-License-Identifier: GPL-2.0-or-later
"""Sharing the node's generation and UUID files with a Heartbeat 3.0.6 that ran here before, or will after a downgrade.

3.0.6 keeps them in /var/lib/heartbeat, and this worker in its own subfolder. Peers reject a lower generation as a
replay. So the higher one is kept, and the old path becomes a symbolic link to it.
"""

from __future__ import annotations

import os
from pathlib import Path

from ha.root import Root

NAMES = ("hb_generation", "hb_uuid")
MAX_BYTES = 100


def share(root: Root) -> None:
    """Move Heartbeat 3.0.6's files into the worker's folder, and leave links. Call it before the worker reads its
    state.

    Repeating it is harmless. Raises OSError.
    """
    folder = root.state("heartbeat")
    for name in NAMES:
        theirs, ours = root.state_dir / name, folder / name
        if theirs.is_symlink() or not theirs.is_file():
            continue
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        if name != "hb_generation" or _generation(theirs) > _generation(ours):
            os.replace(theirs, ours)
        else:
            theirs.unlink()
        theirs.symlink_to(ours.relative_to(root.state_dir))


def _generation(path: Path) -> int:
    """Return the generation in the file, or -1 if the file is missing or invalid."""
    try:
        with path.open("rb") as file:
            text = file.read(MAX_BYTES).strip()
    except FileNotFoundError:
        return -1
    return int(text) if text.isdigit() else -1
