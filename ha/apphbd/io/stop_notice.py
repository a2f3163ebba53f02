# SPDX-License-Identifier: GPL-2.0-or-later
"""The announcement that the watchdog outlives apphbd, kept in the run directory for rmd and `rmd --stop`."""

from __future__ import annotations

import msgspec

from ha.apphbd.io.stderr import to_stderr
from ha.apphbd.model.driver import StopNotice
from ha.lib import whole_file
from ha.root import Root

FILE = "watchdog-stop-notice.json"


def keep(root: Root, notice: StopNotice | None) -> None:
    """Store the notice, or remove the stored one. A full /run must not end apphbd, so a failure is only logged."""
    path = root.run_dir / FILE
    try:
        if notice is None:
            path.unlink(missing_ok=True)
        else:
            whole_file.replace(path, msgspec.json.encode(notice), durable=False)
    except OSError as error:
        to_stderr(f"error: cannot update {path}: {error.strerror}\n")


def load(root: Root) -> StopNotice | None:
    """Return the stored notice, or None if there is none. Raises OSError."""
    try:
        return msgspec.json.decode((root.run_dir / FILE).read_bytes(), type=StopNotice)
    except FileNotFoundError:
        return None
