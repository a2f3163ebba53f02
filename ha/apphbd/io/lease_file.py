# SPDX-License-Identifier: GPL-2.0-or-later
"""Saves the watchdog lease in the run directory. rmd writes it at every renewal.

Without the file, a restarted rmd and apphbd would feed the watchdog of a node that must self-fence.
"""

from __future__ import annotations

import errno
from pathlib import Path

from ha.lib import whole_file
from ha.lib.machine import Instant
from ha.root import Root, kernel_boot_id

MAX_BYTES = 256


class LeaseFileError(ValueError):
    """The saved lease cannot be read."""


def path(root: Root) -> Path:
    return root.run_dir / "watchdog-lease"


def keep(root: Root, until: Instant | None) -> None:
    """Save the lease, or remove the file if `until` is None. Raises OSError.

    If /run is full, the file is overwritten in place. A new apphbd would take an old lease for lapsed, and reset the
    node.
    """
    if until is None:
        path(root).unlink(missing_ok=True)
        return
    data = f"{kernel_boot_id()} {until}\n".encode()
    try:
        whole_file.replace(path(root), data, durable=False)
    except OSError as error:
        if error.errno != errno.ENOSPC or not path(root).exists():
            raise
        with path(root).open("r+b", buffering=0) as file:
            file.write(data.ljust(MAX_BYTES))


def load(root: Root) -> Instant | None:
    """Return the end of the saved lease, or None if there is none from this boot. Raises LeaseFileError."""
    try:
        with path(root).open("rb") as file:
            words = file.read(MAX_BYTES).decode("ascii", "replace").split()
    except FileNotFoundError:
        return None
    except OSError as error:
        raise LeaseFileError(f"{path(root)}: {error.strerror}") from error
    if len(words) != 2 or not words[1].isdigit() or len(words[1]) > 18:
        raise LeaseFileError(f"{path(root)}: invalid watchdog lease file")
    return int(words[1]) if words[0] == kernel_boot_id() else None
