# SPDX-License-Identifier: GPL-2.0-or-later
"""Earlier configurations: one file for each epoch, named ADMIN_EPOCH.EPOCH.xml, holding a CIB without its status.

The cib-N.raw backups are not enough for a history, because changes in quick succession share one backup. These files
are not synced and never loaded by the cluster; after a power cut the newest may be damaged.
"""

from __future__ import annotations

import os
import re
from collections.abc import Sequence
from pathlib import Path

from ha.cib.msg import Version
from ha.lib.whole_file import write_all

FOLDER = "history"
"""Below the CIB's folder."""
MAX_CONFIGURATIONS = 100
_NAME = re.compile(r"(\d{1,20})\.(\d{1,20})\.xml", re.ASCII)
_END = b"</configuration>"


def stored(folder: Path) -> dict[tuple[int, int], Path]:
    """Return the files of a history by admin_epoch and epoch. Raises OSError."""
    try:
        names = os.listdir(folder)
    except FileNotFoundError:
        return {}
    return {(int(match[1]), int(match[2])): folder / match[0] for match in map(_NAME.fullmatch, names) if match}


def keep(folder: Path, version: Version, parts: Sequence[bytes]) -> None:
    """Store a configuration, given as the parts of a `Snapshot`, and drop the oldest ones. Raises OSError.

    Files with a higher version belong to a CIB that has been replaced, and are dropped too.
    """
    folder.mkdir(mode=0o700, exist_ok=True)
    xml = b"".join((*parts[: parts.index(_END) + 1], b"<status/></cib>") if _END in parts else parts)
    newest = (version.admin_epoch, version.epoch)
    temporary = folder / "new"
    descriptor = os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC | os.O_CLOEXEC, 0o600)
    try:
        write_all(descriptor, xml + b"\n")
    finally:
        os.close(descriptor)
    os.replace(temporary, folder / f"{version.admin_epoch}.{version.epoch}.xml")
    files = stored(folder)
    wanted = set(sorted(number for number in files if number <= newest)[-MAX_CONFIGURATIONS:])
    for number in files.keys() - wanted:
        files[number].unlink()
